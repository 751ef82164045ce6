/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Acknowledged changes that outlive their burst unsynced. The next burst judges and syncs them. */
#include "core/guards.h"
#include "xlators/cluster/replicate/burst.h"

void unsynced_report_loss(struct replica_burst *burst, int error)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_UNSYNCED_LOST);
    log_error(burst->rep->cluster.xl, error,
              "unsynced changes to gfid %s may be lost: its next fsync fails",
              gfid_format(&burst->inode->gfid, gfid));
    burst->state->sync_error = error;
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
        (suspects && !(intact && blame_has_quorum(burst, ~suspects)))) {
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
