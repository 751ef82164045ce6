/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/range_cuts.h"

#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/glusterfs_writers.h"
#include "fop/range_record.h"
#include "xlators/cluster/replicate/burst.h"

#define CUT_INTERVAL_NS NS_PER_S
#define UNCUT_NS_MAX (60 * NS_PER_S)

uint64_t range_cuts_enter(struct range_cuts *cuts)
{
    for (;;) {
        const uint64_t era = cuts->era;
        cuts->running[era % 2]++;
        if (cuts->era == era)
            return era;
        cuts->running[era % 2]--;
    }
}

void range_cuts_leave(struct range_cuts *cuts, uint64_t era)
{
    cuts->running[era % 2]--;
}

void range_cuts_open(struct replica_burst *burst)
{
    burst->began_large = burst->state->is_large;
    burst->cuts.renew_ns = burst->began_large ? env_now_ns() + UNCUT_NS_MAX : 0;
}

/* Ending a burst costs a sync. A file that is not sharded pays it only once, when it is given a
 * length, so that no stream has to wait. */
void range_cuts_note_change(struct replica_burst *burst, enum fop op, const void *args, void *reply)
{
    const struct iatt *before = fop_reply_prestat(op, reply);
    const struct iatt *after = fop_reply_poststat(op, reply);
    const bool sets_length = op == FOP_TRUNCATE || op == FOP_FTRUNCATE || op == FOP_FALLOCATE;

    if (!before || !after || after->size <= RANGES_REGION_BYTES)
        return;
    const bool is_first_length = sets_length && !burst->began_large;
    burst->state->is_large = true;
    if (after->size < before->size)
        burst->cuts.renew_ns = 0;
    if (is_first_length || (dict_get(*fop_args_xdata(op, args), SHARD_WRITE_KEY) &&
                            env_now_ns() >= burst->cuts.renew_ns))
        burst_retire(&burst->base);
}

bool burst_has_equal_copies(const struct replica_burst *burst)
{
    const struct cluster *cluster = &burst->rep->cluster;
    const brick_set current = burst->sources | ~cluster->data_bricks;

    return (current & burst->active & burst->marked & view_alive(&burst->view) &
            ~cluster->unfilled) == cluster->all &&
           !burst->was_dirty && !burst->may_differ && !burst->is_ahead &&
           !burst->has_glusterfs_brick;
}

static bool is_cut_due(const struct replica_burst *burst)
{
    return env_now_ns() >= MAX(burst->cuts.cut_ns, burst->base.opened_ns) + CUT_INTERVAL_NS;
}

bool range_cuts_want_sync(struct replica_burst *burst)
{
    if (atomic_exchange(&burst->cuts.is_taken, true))
        return false;
    const bool is_wanted = burst->began_large && (burst->cuts.open || is_cut_due(burst));
    burst->cuts.is_taken = false;
    return is_wanted;
}

static bool cut_prepare(const struct replica_burst *burst, const struct dict *xdata,
                        struct cut_step *step)
{
    struct ranges_cut cut = { .settled = burst->cuts.settled };

    if (!is_cut_due(burst))
        return false;
    AUTO(dict) request = dict_copy(xdata);
    env_random(&cut.id, sizeof(cut.id));
    if (!cut.id || !request || words_put(&request, RANGES_CUT_KEY, &cut, sizeof(cut)) < 0)
        return false;
    step->id = cut.id;
    step->xdata = TAKE(request);
    return true;
}

struct cut_step range_cuts_begin(struct replica_burst *burst, const struct dict *xdata)
{
    struct range_cuts *cuts = &burst->cuts;
    struct cut_step step = { 0 };

    if (atomic_exchange(&cuts->is_taken, true))
        return step;
    if (burst_has_equal_copies(burst))
        step.is_taken = cuts->open ? cuts->running[(cuts->era - 1) % 2] == 0
                                   : cut_prepare(burst, xdata, &step);
    cuts->is_taken = step.is_taken;
    return step;
}

void range_cuts_end(struct replica_burst *burst, struct cut_step *step, brick_set done)
{
    struct range_cuts *cuts = &burst->cuts;

    if (!step->is_taken)
        return;
    dict_unref(TAKE(step->xdata));
    if (done == burst->rep->cluster.all && burst_has_equal_copies(burst)) {
        cuts->settled = cuts->open;
        cuts->open = step->id;
    }
    if (step->id && cuts->open) {
        cuts->era++;
        cuts->cut_ns = env_now_ns();
        if (cuts->renew_ns)
            cuts->renew_ns = cuts->cut_ns + UNCUT_NS_MAX;
    }
    cuts->is_taken = false;
}
