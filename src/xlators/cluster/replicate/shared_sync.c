/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One sync of each brick's file system in place of one for each burst. It counts for a burst as an
 * application's fsync does: for the changes that were complete before it was sent, and only if it
 * succeeded on the burst's connection to each brick that it has not blamed. */
#include "fop/keys.h"
#include "xlators/cluster/replicate/burst.h"

static void note_changes(struct cluster *cluster)
{
    struct burst *base;

    HOLD(&cluster->mutex);
    TAILQ_FOREACH(base, &cluster->bursts, link)
    {
        struct replica_burst *burst = (struct replica_burst *)base;
        burst->being_synced = burst->changes;
    }
}

bool shared_sync_covers(const struct replica_burst *burst, const struct cluster_view *view,
                        brick_set done)
{
    /* Not just the active bricks: one leaves those before its blame is on disk. */
    for_each_brick(i, burst->rep->cluster.all & ~burst->blamed)
        if (!(done & BRICK_BIT(i)) || burst->view.link[i].connection != view->link[i].connection)
            return false;
    return true;
}

static void note_synced(const struct cluster_view *view, brick_set done)
{
    struct burst *base;

    HOLD(&view->cluster->mutex);
    TAILQ_FOREACH(base, &view->cluster->bursts, link)
    {
        struct replica_burst *burst = (struct replica_burst *)base;
        assert(burst->being_synced <= burst->changes);
        if (burst_has_opened(base) && burst->being_synced > burst->synced &&
            shared_sync_covers(burst, view, done))
            burst->synced = burst->being_synced;
    }
}

/* Not through view_fanout: a brick that has much else to write is not to be disconnected. */
int shared_sync_run(struct cluster *cluster)
{
    const struct cluster_view view = view_internal(cluster, 0);
    const struct ipc_args in = { .op = SYNC_ALL };

    for_each_brick(i, view.members)
        if (!view.link[i].is_mortar)
            return -EOPNOTSUPP;
    AUTO(fanout) fan = fanout_new(&view.call, cluster->count);
    if (!fan)
        return -ENOMEM;
    note_changes(cluster);
    for_each_brick(i, view.members) {
        fan->leg[i].call.connection = view.link[i].connection;
        fanout_start(fan, i, cluster->xl->children[i], FOP_IPC, &in);
    }
    fanout_wait(fan);
    const brick_set done = legs_succeeded(fan) & view.members;
    note_synced(&view, done);
    return done && done == view.members ? 0 : legs_error(fan, view.members);
}
