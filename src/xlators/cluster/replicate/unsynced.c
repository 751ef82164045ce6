/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Acknowledged changes that outlive their burst unsynced. The next burst judges and syncs them. */
#include "core/guards.h"
#include "graph/gate.h"
#include "xlators/cluster/replicate/txn.h"

enum {
    LATE_HOLDER_ROUNDS = 4,
};

void unsynced_report_loss(struct replica_burst *burst, int error)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_UNSYNCED_LOST);
    log_error(burst->rep->cluster.xl, error,
              "unsynced changes to gfid %s may be lost: its next fsync fails",
              gfid_format(&burst->inode->gfid, gfid));
    inode_note_loss(burst->inode, error);
}

/* A brick that was away when the burst began has none of its changes, and no known boot. */
void unsynced_hand_on(struct replica_burst *burst, brick_set holders)
{
    struct unsynced_changes *unsynced = &burst->state->unsynced[burst->kind];

    HOLD(&burst->rep->cluster.mutex);
    unsynced->holders = holders;
    for_each_brick(i, holders) {
        unsynced->boot[i] = burst->view.link[i].boot;
        if (!burst->view.link[i].connection)
            unsynced->holders &= ~BRICK_BIT(i);
    }
    const brick_set away = unsynced->holders & ~view_alive(&burst->view);
    burst->rep->awaited_holders |= away;
    if (away)
        fcond_wake_all(&burst->rep->cluster.changed);
}

static brick_set holders_of(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    const struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);

    HOLD(&rep->cluster.mutex);
    return state && !rep->cluster.is_stopping ? state->unsynced[kind].holders : 0;
}

static void settle(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    const brick_set holders = holders_of(rep, inode, kind);
    const brick_set away = holders ? holders & ~cluster_connected(&rep->cluster) : 0;
    struct txn txn = { .rep = rep };

    rep->awaited_holders |= away;
    if (!holders || away)
        return;
    txn_claim(&txn, inode, kind, 0, 0);
    if (txn_begin(&txn, &(struct call){ 0 }) == 0) /* else the next operation does it */
        burst_retire(txn.claim[0].burst);
    txn_end(&txn);
}

static void settle_inode(struct inode *inode, void *arg)
{
    struct replicate *rep = arg;

    graph_enter(rep->cluster.xl->graph);
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        settle(rep, inode, kind);
    graph_leave(rep->cluster.xl->graph);
}

/* false: the translator is stopping. */
static bool await_holder(struct replicate *rep)
{
    HOLD(&rep->cluster.mutex);
    while (!rep->cluster.is_stopping) {
        const brick_set connected = rep->awaited_holders ? cluster_connected(&rep->cluster) : 0;
        if ((rep->awaited_holders & connected) && cluster_is_quorum(&rep->cluster, connected))
            break;
        fcond_wait(&rep->cluster.changed, &rep->cluster.mutex, "a brick with unsynced changes");
    }
    rep->awaited_holders = 0;
    return !rep->cluster.is_stopping;
}

void unsynced_watch(void *cluster)
{
    struct replicate *rep = replicate_of(cluster);

    while (await_holder(rep))
        inode_table_each(rep->cluster.xl->graph->inodes, settle_inode, rep);
}

/* Waits for holders that the burst lacks, because the alternative is to report a loss. */
static bool return_without_reboot(struct replica_burst *burst, brick_set absent)
{
    struct cluster *cluster = &burst->rep->cluster;

    for (unsigned round = 0; round < LATE_HOLDER_ROUNDS; round++)
        cluster_await_bricks(cluster, absent);
    const struct cluster_view now = view_reachable(cluster);
    for_each_brick(i, absent)
        if (!(now.members & BRICK_BIT(i)) ||
            now.link[i].boot != burst->state->unsynced[burst->kind].boot[i])
            return false;
    return true;
}

/* A holder that is back after a reboot has lost the changes, and self-heal may have copied the loss
 * to the others, even if their dirty marks are still set: an unfinished heal leaves them. For one
 * that is disconnected, blame is enough while another holder has the old dirty mark. */
int unsynced_adopt(struct replica_burst *burst, brick_set dirty)
{
    const struct unsynced_changes *unsynced = &burst->state->unsynced[burst->kind];
    brick_set suspects = unsynced->holders;

    for_each_brick(i, unsynced->holders & burst->active)
        if (burst->view.link[i].boot == unsynced->boot[i])
            suspects &= ~BRICK_BIT(i);
    brick_set intact = unsynced->holders & ~suspects & burst->sources & dirty;
    if ((suspects & burst->active) ||
        (suspects && !(intact && blame_has_quorum(burst, ~suspects)) &&
         !return_without_reboot(burst, suspects))) {
        unsynced_report_loss(burst, -EIO);
    } else if (suspects) {
        int ret = blame_all_but(burst, burst->active & ~suspects);
        if (ret < 0)
            return ret;
    }
    burst->changes++;
    unsynced_hand_on(burst, 0);
    return 0;
}

bool burst_has_unsynced(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);

    if (!state)
        return false;
    HOLD(&rep->cluster.mutex);
    const struct replica_burst *burst = (void *)burst_await_closed_locked(&rep->cluster,
                                                                          &state->base, kind);
    return state->unsynced[kind].holders || (burst && burst->changes != burst->synced);
}
