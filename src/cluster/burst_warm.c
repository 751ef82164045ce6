/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides which bursts are warm (docs/spec/mortar-warm-bursts.md). One fiber for the set, the
 * keeper, runs while blocks of images have bursts. It renews an allowance with the bricks, and
 * spends it on the most recently used. The sweeper in burst.c acts on the result. */
#include <string.h>

#include "cluster/burst.h"
#include "fop/warm.h"

#define RENEW_NS (NS_PER_S / 2)     /* so a new burst is covered before it is due */
#define COOLING_NS (20 * NS_PER_MS) /* while a brick may be waiting for bursts to end */

struct demand {
    unsigned wanted, held; /* weights: of the bursts that may stay, and of those that have */
    bool has_blocks;
};

static bool may_stay_locked(const struct burst *burst)
{
    return (burst->phase == BURST_OPEN || burst->phase == BURST_SETTLING) && !burst->is_shared &&
           burst->cluster->ops->burst_may_stay(burst);
}

static struct demand demand_count_locked(struct cluster *cluster)
{
    struct demand demand = { 0 };
    struct burst *burst;

    TAILQ_FOREACH(burst, &cluster->bursts, link)
    {
        const unsigned weight = MIN((unsigned)burst->inode->warm_weight, (unsigned)WARM_BLOCK_MAX);
        burst->warm_weight = weight && may_stay_locked(burst) ? weight : 0;
        demand.wanted += burst->warm_weight;
        demand.held += burst->is_settled ? MAX(weight, 1u) : 0;
        demand.has_blocks |= weight || burst->is_warm || burst->is_settled;
    }
    demand.wanted = MIN(demand.wanted, (unsigned)WARM_CLIENT_MAX);
    return demand;
}

static void allowance_spend_locked(struct cluster *cluster, unsigned granted)
{
    struct burst *burst;
    unsigned rest = 0;

    TAILQ_FOREACH(burst, &cluster->bursts, link)
    {
        rest += burst->warm_weight;
    }
    TAILQ_FOREACH(burst, &cluster->bursts, link)
    {
        const bool is_warm = burst->warm_weight && rest <= granted && !burst->is_shared;
        if (burst->is_warm && !is_warm)
            fcond_wake_all(&cluster->sweep);
        burst->is_warm = is_warm;
        rest -= burst->warm_weight;
    }
}

/* Contention notices can be lost or turned off. */
static void contended_note(struct cluster *cluster, const struct dict_value *gfids)
{
    gfid_t gfid;

    for (size_t i = 0; gfids && gfids->data && i < gfids->bytes / sizeof(gfid); i++) {
        memcpy(&gfid, (const char *)gfids->data + i * sizeof(gfid), sizeof(gfid));
        AUTO(inode) inode = inode_find(cluster->xl->graph->inodes, &gfid);
        const struct cluster_inode *state = inode ? slot_get(&inode->slots, cluster->xl) : NULL;
        HOLD(&cluster->mutex);
        for (unsigned kind = 0; state && kind < BURST_KINDS; kind++)
            if (state->burst[kind])
                state->burst[kind]->is_shared = true;
    }
}

/* Returns the weight that every brick of the set has granted. */
static unsigned renew(struct cluster *cluster, struct demand demand)
{
    const struct cluster_view view = view_internal(cluster, 0);
    AUTO(dict) xdata = dict_new();
    const struct ipc_args in = { .op = WARM_RENEW, .xdata = xdata };
    int64_t least = demand.wanted;

    if (!xdata || dict_set_int(xdata, WARM_KEY, demand.wanted) < 0 ||
        dict_set_int(xdata, WARM_HELD_KEY, demand.held) < 0)
        return 0;
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_IPC, &in);
    if (legs_succeeded(fan) != cluster->all)
        return 0;
    for_each_brick(i, cluster->all) {
        const struct dict *reply = fan->leg[i].reply.ipc.xdata;
        int64_t granted;
        if (dict_get_int(reply, WARM_KEY, &granted) < 0 || granted < 0)
            return 0;
        least = MIN(least, granted);
        contended_note(cluster, dict_get(reply, WARM_CONTENDED_KEY));
    }
    return (unsigned)least;
}

/* false: the keeper ends, and must not touch the cluster again. */
static bool round_begin(struct cluster *cluster, bool is_charged, struct demand *ret_demand)
{
    HOLD(&cluster->mutex);
    *ret_demand = demand_count_locked(cluster);
    cluster->keeper.is_recalled = false;
    cluster->keeper.is_running = ret_demand->has_blocks || is_charged;
    if (!cluster->keeper.is_running)
        fcond_wake_all(&cluster->burst_ended);
    return cluster->keeper.is_running;
}

static void round_end(struct cluster *cluster, struct demand demand, unsigned granted)
{
    const uint64_t next_ns = env_now_ns() + RENEW_NS;
    const bool is_cooling = demand.held && !granted;

    HOLD(&cluster->mutex);
    allowance_spend_locked(cluster, granted);
    cluster->keeper.is_refused = granted < demand.wanted;
    while (cluster->burst_count > 0 && !cluster->keeper.is_recalled && env_now_ns() < next_ns &&
           (!is_cooling || demand_count_locked(cluster).held))
        (void)fcond_wait_until(&cluster->keeper.wake, &cluster->mutex, "warm bursts",
                               is_cooling ? env_now_ns() + COOLING_NS : next_ns);
}

static void keep(void *cluster)
{
    struct demand demand;

    for (bool is_charged = false; round_begin(cluster, is_charged, &demand);) {
        const bool has_demand = demand.wanted || demand.held;
        round_end(cluster, demand, has_demand || is_charged ? renew(cluster, demand) : 0);
        is_charged = has_demand;
    }
}

/* Without memory for the keeper, no burst is warm. */
void burst_warm_touch_locked(struct burst *burst)
{
    struct cluster *cluster = burst->cluster;

    burst->is_settled = false;
    if (!burst->inode->warm_weight || !cluster->ops->burst_may_stay)
        return;
    TAILQ_REMOVE(&cluster->bursts, burst, link);
    TAILQ_INSERT_TAIL(&cluster->bursts, burst, link);
    if (!cluster->keeper.is_running && may_stay_locked(burst))
        cluster->keeper.is_running = fiber_start("burst keeper", keep, cluster) == 0;
}

void bursts_warm_recall(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    cluster->keeper.is_recalled = true;
    fcond_wake_all(&cluster->keeper.wake);
}
