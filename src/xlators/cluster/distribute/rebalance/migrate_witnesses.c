/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A migration reads the first brick, and writes every copy on the target. So another brick of the
 * source must confirm each page. Copies also differ while a write is on its way, so a page that
 * none confirms is only noted at first. Once the file is frozen, the majority decides.
 * What no brick can return after a crash, the set settles as for a client. */
#include "cluster/witnesses.h"
#include "xlators/cluster/distribute/rebalance/migrate.h"

static struct xlator *source_brick_at(const struct migration *migration, unsigned brick)
{
    return subvol_replicas(migration->source)->children[brick];
}

static int child_read(const struct migration *migration, struct xlator *child,
                      const struct readv_args *in, struct readv_reply *out)
{
    struct call call = migration->call;

    readv_reply_fini(out);
    *out = (struct readv_reply){ 0 };
    return fop_readv(child, &call, in, out);
}

static int brick_read(const struct migration *migration, unsigned brick,
                      const struct readv_args *in, struct readv_reply *out)
{
    return child_read(migration, source_brick_at(migration, brick), in, out);
}

static int set_read(const struct migration *migration, const struct readv_args *in,
                    struct readv_reply *out)
{
    return child_read(migration, subvol_replicas(migration->source), in, out);
}

static void doubt(struct migration *migration, uint64_t start, uint64_t bytes)
{
    range_map_add(&migration->doubted, start, start + bytes, RANGE_SLOTS_MAX);
}

/* Reads from one brick, for as long as it is with the majority. */
static int majority_read(const struct migration *migration, const struct witnesses *witnesses,
                         struct readv_args in, struct readv_reply *out)
{
    const brick_set majority = witnesses_majority(witnesses, 0);
    uint32_t pages = 1;

    if (!majority)
        return witnesses_holding(witnesses, 0) ? -ENOTUNIQ : set_read(migration, &in, out);
    const unsigned brick = bricks_first(majority);
    while (witnesses_majority(witnesses, pages) & BRICK_BIT(brick))
        pages++;
    in.size = MIN(in.size, pages * WITNESS_PAGE);
    return brick_read(migration, brick, &in, out);
}

/* After the second brick has not confirmed what the first one has returned as `result`. */
static int dispute_settle(struct migration *migration, struct witnesses *witnesses,
                          const struct readv_args *in, struct readv_reply *out, int result)
{
    const brick_set all = BRICK_BIT(subvol_brick_count(migration->source)) - 1;

    for_each_brick(i, all & ~witnesses->asked & ~(migration->is_frozen ? 0 : BRICK_BIT(0)))
        witnesses_ask(witnesses, i, source_brick_at(migration, i), 0);
    const int ret = witnesses_wait(witnesses);
    if (ret < 0)
        return ret;
    if (migration->is_frozen)
        return majority_read(migration, witnesses, *in, out);
    if (result < 0) {
        doubt(migration, in->offset, in->size);
        result = brick_read(migration, 1, in, out);
        return result == -EIO ? set_read(migration, in, out) : result;
    }
    for (int page = 0;
         (page = witnesses_find_dispute(witnesses, (uint32_t)page, &out->payload, 1)) >= 0; page++)
        doubt(migration, in->offset + (uint64_t)page * WITNESS_PAGE, WITNESS_PAGE);
    return result;
}

int migration_read_confirmed(struct migration *migration, const struct readv_args *in,
                             struct readv_reply *out)
{
    WITNESSES witnesses = { 0 };
    int ret = witnesses_init(&witnesses, &migration->call, subvol_brick_count(migration->source),
                             in->fd, in->offset, in->size);

    if (ret < 0)
        return ret;
    witnesses_ask(&witnesses, 1, source_brick_at(migration, 1), 0);
    const int result = brick_read(migration, 0, in, out);
    ret = witnesses_wait(&witnesses);
    if (ret < 0 || (result < 0 && result != -EIO))
        return ret ?: result;
    if (result >= 0 && witnesses_find_dispute(&witnesses, 0, &out->payload, 1) < 0)
        return result;
    return dispute_settle(migration, &witnesses, in, out, result);
}
