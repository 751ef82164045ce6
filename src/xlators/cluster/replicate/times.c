/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/times.h"

#include <endian.h>

#include "fop/cluster_keys.h"
#include "xlators/cluster/replicate/operations.h"

struct sighting {
    const gfid_t *gfid;
    struct burst_times *times;
};

/* The latest state is the one with the latest ctime. */
static void note_stat(struct iatt *stat, void *arg)
{
    const struct sighting *sighting = arg;

    if (gfid_equal(&stat->gfid, sighting->gfid) && ns_of(stat->ctime) > sighting->times->ctime_ns)
        *sighting->times = (struct burst_times){ ns_of(stat->mtime), ns_of(stat->ctime) };
}

void times_note(const struct txn *txn, struct fanout *fan, brick_set survivors)
{
    if (!txn->view.call.times)
        return; /* each brick uses its own clock */
    HOLD(&txn->rep->cluster.mutex);
    for (unsigned claim = 0; claim < txn->count; claim++) {
        struct replica_burst *burst = claim_burst(&txn->claim[claim]);
        for_each_brick(i, survivors)
            fop_reply_each_iatt(fan->leg[i].op, &fan->leg[i].reply, note_stat,
                                &(struct sighting){ &burst->inode->gfid, &burst->times[i] });
        if (burst->kind == MARK_DATA && survivors && survivors != txn->rep->cluster.all)
            burst->state->missed_ctime_ns = MAX(burst->state->missed_ctime_ns,
                                                burst->times[bricks_first(survivors)].ctime_ns);
    }
}

/* A failure costs only the agreement. */
static void align_one(struct replica_burst *burst, unsigned brick, struct burst_times wanted)
{
    const uint64_t words[] = { htobe64(burst->times[brick].mtime_ns), htobe64(wanted.mtime_ns),
                               htobe64(burst->times[brick].ctime_ns), htobe64(wanted.ctime_ns) };
    AUTO(dict) nothing = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = burst->inode, .dict = nothing, .xdata = xdata };

    if (nothing && xdata && dict_set_bytes(xdata, ALIGN_TIMES_KEY, words, sizeof(words)) == 0)
        fanout_free(view_fanout(&burst->view, BRICK_BIT(brick), FOP_XATTROP, &in));
}

void times_align(struct replica_burst *burst)
{
    const brick_set current = burst->active & burst->sources;

    if (burst->has_glusterfs_brick || !current)
        return;
    const struct burst_times wanted =
        burst->times[sources_choose(burst->rep, &burst->inode->gfid, current)];
    for_each_brick(i, current) {
        const struct burst_times *own = &burst->times[i];
        uint64_t distance_ns = MAX(own->ctime_ns, wanted.ctime_ns) -
                               MIN(own->ctime_ns, wanted.ctime_ns);
        if (distance_ns <= ALIGN_TIMES_MAX_NS && memcmp(own, &wanted, sizeof(wanted)) != 0)
            align_one(burst, i, wanted);
    }
    HOLD(&burst->rep->cluster.mutex);
    memset(burst->times, 0, sizeof(burst->times));
}
