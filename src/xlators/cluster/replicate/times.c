/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/times.h"

#include <endian.h>

#include "fop/cluster_keys.h"
#include "xlators/cluster/replicate/operations.h"

struct sighting {
    const gfid_t *gfid;
    struct burst_times times;
};

/* The attributes after the change come last. Those before it may have a later ctime, which the
 * first stored times of an inode have replaced. */
static void note_stat(struct iatt *stat, void *arg)
{
    struct sighting *sighting = arg;

    if (gfid_equal(&stat->gfid, sighting->gfid))
        sighting->times = (struct burst_times){ ns_of(stat->mtime), ns_of(stat->ctime) };
}

/* Among replies, the latest state is the one with the latest ctime. */
static void note_reply(struct replica_burst *burst, unsigned brick, struct fanout_leg *leg)
{
    struct sighting sighting = { .gfid = &burst->inode->gfid };

    fop_reply_each_iatt(leg->op, &leg->reply, note_stat, &sighting);
    if (sighting.times.ctime_ns > burst->times[brick].ctime_ns)
        burst->times[brick] = sighting.times;
}

void times_note(const struct txn *txn, struct fanout *fan, brick_set survivors)
{
    if (!txn->view.call.times)
        return; /* each brick uses its own clock */
    HOLD(&txn->rep->cluster.mutex);
    for (unsigned claim = 0; claim < txn->count; claim++) {
        struct replica_burst *burst = claim_burst(&txn->claim[claim]);
        for_each_brick(i, survivors)
            note_reply(burst, i, &fan->leg[i]);
        if (burst->kind == MARK_DATA && survivors && survivors != txn->rep->cluster.all)
            burst->state->missed_ctime_ns = MAX(burst->state->missed_ctime_ns,
                                                burst->times[bricks_first(survivors)].ctime_ns);
    }
}

/* A failure costs only the agreement. */
static void align_one(struct replica_burst *burst, unsigned brick, struct burst_times own,
                      struct burst_times wanted)
{
    const uint64_t words[] = { htobe64(own.mtime_ns), htobe64(wanted.mtime_ns),
                               htobe64(own.ctime_ns), htobe64(wanted.ctime_ns) };
    AUTO(dict) nothing = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = burst->inode, .dict = nothing, .xdata = xdata };

    if (nothing && xdata && dict_set_bytes(xdata, ALIGN_TIMES_KEY, words, sizeof(words)) == 0)
        fanout_free(view_fanout(&burst->view, BRICK_BIT(brick), FOP_XATTROP, &in));
}

static bool need_alignment(struct burst_times a, struct burst_times b)
{
    return MAX(a.ctime_ns, b.ctime_ns) - MIN(a.ctime_ns, b.ctime_ns) <= ALIGN_TIMES_MAX_NS &&
           memcmp(&a, &b, sizeof(a)) != 0;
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
        if (need_alignment(times[i], times[chosen]))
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
        if (need_alignment(burst->times[i], burst->times[bricks_first(copies)]))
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
