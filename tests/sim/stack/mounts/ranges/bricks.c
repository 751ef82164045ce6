/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares what features/locks has granted on each brick with the promises. */
#include <endian.h>

#include "promises.h"
#include "xlators/features/locks/locks.h"

struct census {
    const struct xlator *xl;
    unsigned count, strays;
    enum level levels[OWNERS_MAX][LOCK_BYTES];
};

static int owner_index(const struct lkowner *lkowner)
{
    uint64_t id;

    memcpy(&id, lkowner->data, sizeof(id));
    for (unsigned i = 0; i < owner_count; i++)
        if (owners[i].id == le64toh(id))
            return (int)i;
    return -1;
}

static void census_add(struct census *census, const struct held *held)
{
    const int owner = owner_index(&held->owner);
    const bool is_whole_bytes = held->start < LOCK_BYTES &&
                                (held->end < LOCK_BYTES - 1 || held->end >= INT64_MAX);

    census->strays += owner < 0 || !is_whole_bytes;
    for (uint64_t at = held->start; owner >= 0 && at <= held->end && at < LOCK_BYTES; at++)
        census->levels[owner][at] = MAX(census->levels[owner][at],
                                        (enum level)(held->type == RANGE_WRITE ? EXCLUSIVE
                                                                               : SHARED));
}

static void inode_count(struct inode *inode, void *arg)
{
    struct census *census = arg;
    const struct locks_inode *locks = slot_get(&inode->slots, census->xl);
    const struct held *held;

    if (!locks)
        return;
    TAILQ_FOREACH(held, &locks->waiting, in_inode)
    census->count += held_is_range(held);
    TAILQ_FOREACH(held, &locks->granted, in_inode)
    {
        census->count += held_is_range(held);
        if (held_is_range(held))
            census_add(census, held);
    }
}

static void census_main(void *arg)
{
    struct census *census = arg;
    const struct graph *graph = program_graph(server_brick(sim_self()));

    for (uint32_t i = 0; graph && i < graph->count; i++) {
        census->xl = graph->xlators[i];
        if (strcmp(census->xl->type->name, "features/locks") == 0)
            inode_table_each(graph->inodes, inode_count, census);
    }
}

static struct census census_take(unsigned brick)
{
    struct census census = { 0 };

    host_call(admin_server(brick), census_main, &census);
    return census;
}

static const char *difference(unsigned brick, const struct census *census, bool is_exact)
{
    static char text[128];

    snprintf(text, sizeof(text), "brick %u has a lock that nobody asked for", brick);
    if (census->strays)
        return text;
    for (unsigned i = 0; i < owner_count * LOCK_BYTES; i++) {
        const unsigned owner = i / LOCK_BYTES, at = i % LOCK_BYTES;
        const struct promise *promise = &owners[owner].bytes[at];
        const enum level level = census->levels[owner][at];
        if (level <= promise->possible && (level >= promise->held || !is_exact))
            continue;
        snprintf(text, sizeof(text), "brick %u has level %d of byte %u for owner %u, not %d", brick,
                 level, at, owner, promise->held);
        return text;
    }
    return NULL;
}

/* A file is on one set, and that is the one with locks. */
const char *bricks_compare_locks(bool is_exact)
{
    const unsigned bricks = pool_volume()->brick_count, size = volume_set_size(pool_volume());
    unsigned first = 0;

    for (unsigned brick = 0; brick < bricks; brick++)
        if (census_take(brick).count > 0)
            first = brick - brick % size;
    for (unsigned brick = 0; brick < bricks; brick++) {
        const struct census census = census_take(brick);
        const char *text = difference(brick, &census, is_exact && brick - first < size);
        if (text)
            return text;
    }
    return NULL;
}

unsigned bricks_count_locks(void)
{
    unsigned count = 0;

    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        count += census_take(brick).count;
    return count;
}
