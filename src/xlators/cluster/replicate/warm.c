/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bursts of an image's blocks, which begin before their first change and stay open after their
 * last (docs/spec/mortar-warm-bursts.md). */
#include "fop/warm.h"

#include "xlators/cluster/replicate/compound.h"

#define GATHER_NS (50 * NS_PER_MS) /* that a commit waits for the other marks of a stream */
#define GATHER_POLL_NS NS_PER_MS

/* Only where bricks record changed ranges, so that a mark that is left behind is cheap to heal.
 * With an arbiter, the blame for a lost brick would leave idle blocks with a single copy. */
static bool can_keep_bursts(const struct replicate *rep)
{
    return rep->ensure_durability && replicate_has_one_history(rep) && rep->cluster.eager_lock &&
           rep->cluster.post_op_delay_s > 0 && !rep->cluster.unfilled &&
           rep->cluster.data_bricks == rep->cluster.all;
}

bool warm_may_stay(const struct burst *base)
{
    const struct replica_burst *burst = (const struct replica_burst *)base;

    return burst->kind == MARK_DATA && can_keep_bursts(burst->rep) &&
           compound_reaches_all(&burst->view) && burst_has_equal_copies(burst);
}

static bool is_committed(const struct replica_burst *burst)
{
    return burst->covering_commit && burst->rep->committed >= burst->covering_commit;
}

/* Any commit that has begun after the mark was set will do. If a brick has lost power in between,
 * the burst has lost its connection and changes nothing there. */
static bool commit_shared(struct replica_burst *burst)
{
    struct replicate *rep = burst->rep;
    const uint64_t earlier = rep->commits_begun, until_ns = env_now_ns() + GATHER_NS;
    const struct ipc_args in = { .op = COMMIT_MARKS };

    FLOCK(&rep->committing);
    if (is_committed(burst)) /* by the one that was under way */
        return true;
    if (rep->commits_begun != earlier)
        return rep->committed > earlier;
    while (rep->marks_ahead > 0 && env_now_ns() < until_ns)
        env_sleep(GATHER_POLL_NS);
    rep->commits_begun++;
    AUTO(fanout) fan = view_fanout(&burst->view, rep->cluster.all, FOP_IPC, &in);
    if (legs_succeeded(fan) == rep->cluster.all)
        rep->committed = rep->commits_begun;
    return rep->committed > earlier;
}

/* Returns whether the burst's mark is on the disk of every brick. */
static bool mark_sync(struct replica_burst *burst)
{
    const struct mark_delta none = { .is_durable = true };
    struct marks marks;

    assert(burst->marked == burst->rep->cluster.all);
    if (is_committed(burst))
        burst->has_durable_mark = true;
    if (!burst->has_durable_mark)
        burst->has_durable_mark = commit_shared(burst) ||
                                  marks_add(&burst->view, burst->marked, burst->inode, &none,
                                            &marks) == 0;
    return burst->has_durable_mark;
}

/* A block that has grown without a record of ranges gets one with its next burst. */
bool warm_settle(struct burst *base)
{
    struct replica_burst *burst = (struct replica_burst *)base;

    post_op_sync(burst);
    if (!warm_may_stay(base) || (!burst->began_large && burst->state->is_large))
        return false;
    return burst->covering_commit ? mark_sync(burst) : burst->has_durable_mark;
}

static bool has_only_our_mark(const struct marks *marks)
{
    for_each_brick(i, marks->known)
        if (marks->dirty[i][MARK_DATA] != 1)
            return false;
    return !marks_blamed(marks, MARK_DATA);
}

int warm_lock_and_mark(struct replica_burst *burst, struct marks *ret_marks)
{
    const struct mark_delta delta = { .dirty[MARK_DATA] = 1, .ranges = RANGES_BEGIN };

    if (!compound_reaches_all(&burst->view) || burst->state->unsynced[MARK_DATA].holders)
        return -EAGAIN;
    range_cuts_open(burst);
    burst->rep->marks_ahead++;
    const bool is_locked = compound_lock_and_mark(burst, &delta, ret_marks);
    burst->rep->marks_ahead--;
    return is_locked && has_only_our_mark(ret_marks) && mark_sync(burst) ? 0 : -EAGAIN;
}

void warm_open_ahead(struct replicate *rep, struct inode *inode)
{
    struct claim claim = { .inode = inode, .kind = MARK_DATA, .is_advance = true };

    if (!rep->cluster.keeper.is_refused && can_keep_bursts(rep) &&
        bursts_have_room(&rep->cluster) && burst_join(&rep->cluster, &claim) == 0)
        burst_leave(&claim);
}
