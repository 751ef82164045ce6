/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/times.h"

#include "xlators/cluster/replicate/operations.h"

void times_note(const struct txn *txn, struct fanout *fan, brick_set survivors)
{
    if (!txn->view.call.times)
        return; /* each brick uses its own clock */
    HOLD(&txn->rep->cluster.mutex);
    for (unsigned claim = 0; claim < txn->count; claim++) {
        struct replica_burst *burst = claim_burst(&txn->claim[claim]);
        for_each_brick(i, survivors)
            times_note_reply(&burst->times[i], &burst->inode->gfid, &fan->leg[i]);
        if (burst->kind == MARK_DATA && survivors && survivors != txn->rep->cluster.all)
            burst->state->missed_ctime_ns = MAX(burst->state->missed_ctime_ns,
                                                burst->times[bricks_first(survivors)].ctime_ns);
    }
}

/* A failure costs only the agreement. */
static void align_one(struct replica_burst *burst, unsigned brick, struct burst_times own,
                      struct burst_times wanted)
{
    AUTO(dict) nothing = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = burst->inode, .dict = nothing, .xdata = xdata };

    if (nothing && xdata && times_request_alignment(xdata, own, wanted) == 0)
        fanout_free(view_fanout(&burst->view, BRICK_BIT(brick), FOP_XATTROP, &in));
}

static void times_take(struct replica_burst *burst, struct burst_times times[REPLICAS_MAX])
{
    HOLD(&burst->rep->cluster.mutex);
    memcpy(times, burst->times, sizeof(burst->times));
    memset(burst->times, 0, sizeof(burst->times));
}

void times_align(struct replica_burst *burst)
{
    const brick_set current = burst->active & burst->sources;
    struct burst_times times[REPLICAS_MAX];

    if (burst->has_glusterfs_brick || !current)
        return;
    const unsigned chosen = sources_choose(burst->rep, &burst->inode->gfid, current);
    times_take(burst, times);
    for_each_brick(i, current)
        if (times_need_alignment(times[i], times[chosen]))
            align_one(burst, i, times[i], times[chosen]);
}

/* A running change would set the times again. */
static bool is_idle_and_unaligned(struct replicate *rep, const struct claim *claim)
{
    const struct cluster_inode *state = slot_get(&claim->inode->slots, rep->cluster.xl);
    HOLD(&rep->cluster.mutex);
    const struct replica_burst *burst = state ? (void *)state->burst[claim->kind] : NULL;

    if (!burst || !burst_has_opened(&burst->base) || !TAILQ_EMPTY(&burst->base.claims) ||
        burst->has_glusterfs_brick)
        return false;
    const brick_set copies = burst->active & burst->sources & rep->cluster.data_bricks;
    for_each_brick(i, copies)
        if (times_need_alignment(burst->times[i], burst->times[bricks_first(copies)]))
            return true;
    return false;
}

void times_settle(struct replicate *rep, const struct fd *fd)
{
    struct claim claim = { .inode = fd->inode, .kind = fd->is_dir ? MARK_ENTRY : MARK_DATA };

    if (is_idle_and_unaligned(rep, &claim) && burst_is_open(&rep->cluster, fd->inode, claim.kind) &&
        burst_join(&rep->cluster, &claim) == 0)
        times_align(claim_burst(&claim));
    burst_leave(&claim);
}
