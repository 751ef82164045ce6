/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/cluster.h"

#include <stdlib.h>

#include "cluster/burst.h"
#include "cluster/heal/heal_daemon.h"
#include "cluster/listing.h"
#include "graph/dump.h"

int cluster_init(struct cluster *cluster, struct xlator *xl, const struct cluster_ops *ops)
{
    uint64_t first_owner;

    env_random(&first_owner, sizeof(first_owner)); /* unlike those of other translators */
    cluster->next_owner = first_owner;
    cluster->xl = xl;
    cluster->ops = ops;
    cluster->epoch = 1;
    cluster->bursts_idle_max = CLUSTER_BURSTS_IDLE_MAX;
    pthread_mutex_init(&cluster->mutex, NULL);
    fcond_init(&cluster->changed);
    fcond_init(&cluster->burst_ended);
    fcond_init(&cluster->sweep);
    fcond_init(&cluster->keeper.wake);
    TAILQ_INIT(&cluster->bursts);
    TAILQ_INIT(&cluster->parked);
    return healer_new(cluster, &cluster->heal);
}

void cluster_fini(struct cluster *cluster)
{
    assert(cluster->burst_count == 0);
    cluster_free_listings(cluster);
    healer_free(cluster->heal);
    pthread_mutex_destroy(&cluster->mutex);
}

int cluster_start(struct cluster *cluster)
{
    int ret = cluster_start_announcer(cluster);

    return ret < 0 ? ret : healer_start(cluster->heal);
}

void cluster_stop(struct cluster *cluster)
{
    healer_stop(cluster->heal);
    cluster_stop_announcer(cluster);
    bursts_drain(cluster);
}

static void losses_note(struct cluster *cluster)
{
    for_each_brick(i, cluster->all) {
        if (cluster_child_is_up(cluster, i))
            cluster->lost_ns[i] = 0;
        else if (!cluster->lost_ns[i])
            cluster->lost_ns[i] = env_now_ns();
    }
}

void cluster_event(struct cluster *cluster, enum xlator_event event, void *data)
{
    if (event == EVENT_CHILD_UP || event == EVENT_CHILD_DOWN)
        losses_note(cluster);
    if (event == EVENT_CHILD_UP) {
        cluster->joined_ns = env_now_ns();
        bursts_yield_all(cluster); /* the next ones include the brick */
        healer_wake(cluster->heal);
    }
    if (event == EVENT_CHILD_UP || event == EVENT_CHILD_DOWN)
        cluster_update_quorum(cluster);
    else
        xlator_notify(cluster->xl, event, data);
}

void cluster_release(struct cluster *cluster, struct fd *fd, void *state)
{
    if (fd->is_dir)
        cluster_release_listing(cluster, state);
    else
        free(state); /* lock_fence.c */
}

void cluster_dump(struct cluster *cluster, struct dump *dump)
{
    const brick_set connected = cluster_connected(cluster);
    char key[32];

    dump_value(dump, "child_count", "%u", cluster->count);
    for_each_brick(i, cluster->all) {
        snprintf(key, sizeof(key), "child_up[%u]", i);
        dump_value(dump, key, "%d", (connected & BRICK_BIT(i)) != 0);
    }
    dump_value(dump, "up", "%d", cluster_is_quorum(cluster, connected));
    dump_value(dump, "sidelined-bricks", "%u", bricks_count(cluster->sideline.omitted));
    dump_value(dump, "bursts-opened", "%lu", (unsigned long)cluster->bursts_opened);
    dump_value(dump, "slow-brick-disconnects", "%lu", (unsigned long)cluster->slow_disconnects);
    HOLD(&cluster->mutex);
    dump_value(dump, "bursts", "%u", cluster->burst_count);
}

bool cluster_standings_are_current(const struct cluster *cluster)
{
    return !cluster->ops->standings || cluster->ops->standings->are_current(cluster);
}

void cluster_update_standings(struct cluster *cluster)
{
    if (cluster->ops->standings)
        cluster->ops->standings->update(cluster);
}

void cluster_refresh_standings(struct cluster *cluster)
{
    if (cluster->ops->standings)
        cluster->ops->standings->refresh(cluster);
}
