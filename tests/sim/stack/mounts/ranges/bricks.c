/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares what features/locks has granted on each brick with the promises, and with the mounts'
 * tables of locks. */
#include <endian.h>

#include "graph/locks/parts.h"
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

static void census_add(struct census *census, const struct lkowner *lkowner,
                       struct lock_range range, uint32_t type)
{
    const int owner = owner_index(lkowner);
    const bool is_whole_bytes = range.start < LOCK_BYTES &&
                                (range.end < LOCK_BYTES - 1 || range.end >= INT64_MAX);

    census->strays += owner < 0 || !is_whole_bytes;
    for (uint64_t at = range.start; owner >= 0 && at <= range.end && at < LOCK_BYTES; at++)
        census->levels[owner][at] = MAX(census->levels[owner][at],
                                        (enum level)(type == RANGE_WRITE ? EXCLUSIVE : SHARED));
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
            census_add(census, &held->owner, held_range(held), held->type);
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

/* The grants of census->xl, or without that the rows. */
static void table_count(struct inode *inode, void *arg)
{
    struct census *census = arg;
    struct lock_walk walk = lock_walk_of((struct lock_filter){ 0 });
    const struct lock_table *table = inode->locks;

    if (!table)
        return;
    const struct lock_rows *rows = census->xl ? lock_grants_below_locked(table, census->xl)
                                              : &table->rows;
    for (const struct lock_row *row; (row = lock_rows_next(rows, &walk));)
        census_add(census, &row->owner, row->range, row->type);
}

struct table_census {
    struct census census;
    const struct graph *graph;
    int brick; /* -1: the rows */
};

static void table_census_main(void *arg)
{
    struct table_census *job = arg;

    job->census.xl = NULL;
    for (uint32_t i = 0, brick = 0; i < job->graph->count; i++)
        if (job->graph->xlators[i]->type->link && (int)brick++ == job->brick)
            job->census.xl = job->graph->xlators[i];
    assert(job->census.xl || job->brick < 0);
    inode_table_each(job->graph->inodes, table_count, &job->census);
}

static struct census tables_census_take(int brick)
{
    struct table_census job = { .brick = brick };

    for (unsigned i = 0; i < machine_count; i++) {
        job.graph = machines[i].graph;
        host_call(machines[i].host, table_census_main, &job);
    }
    return job.census;
}

/* A brick does not say which lock it has taken from a silent client. */
static const char *table_difference(unsigned brick, const struct census *census, bool is_exact)
{
    const struct census grants = tables_census_take((int)brick);
    static char text[128];

    for (unsigned i = 0; i < owner_count * LOCK_BYTES; i++) {
        const unsigned owner = i / LOCK_BYTES, at = i % LOCK_BYTES;
        const enum level level = census->levels[owner][at], noted = grants.levels[owner][at];
        if (level == noted || (level < noted && !is_exact))
            continue;
        snprintf(text, sizeof(text), "brick %u has level %d of byte %u for owner %u, its table %d",
                 brick, level, at, owner, noted);
        return text;
    }
    return NULL;
}

static const char *difference(int brick, const struct census *census, bool is_exact)
{
    static char text[128];
    char who[32] = "the table";

    if (brick >= 0)
        snprintf(who, sizeof(who), "brick %d", brick);
    snprintf(text, sizeof(text), "%s has a lock that nobody asked for", who);
    if (census->strays)
        return text;
    for (unsigned i = 0; i < owner_count * LOCK_BYTES; i++) {
        const unsigned owner = i / LOCK_BYTES, at = i % LOCK_BYTES;
        const struct promise *promise = &owners[owner].bytes[at];
        const enum level level = census->levels[owner][at];
        if (level <= promise->possible && (level >= promise->held || !is_exact))
            continue;
        snprintf(text, sizeof(text), "%s has level %d of byte %u for owner %u, not %d", who, level,
                 at, owner, promise->held);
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
        const char *text = difference((int)brick, &census, is_exact && brick - first < size)
                               ?: table_difference(brick, &census, is_exact);
        if (text)
            return text;
    }
    const struct census rows = tables_census_take(-1);
    return difference(-1, &rows, is_exact);
}

unsigned bricks_count_locks(void)
{
    unsigned count = 0;

    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        count += census_take(brick).count;
    return count;
}
