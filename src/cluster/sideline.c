/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/sideline.h"

#include "cluster/burst.h"
#include "cluster/heal/heal_daemon.h"
#include "cluster/held_locks.h"
#include "cluster/relock.h"
#include "graph/gate.h"

#define NEEDED_NS (30 * NS_PER_S) /* glusterd reconsiders meanwhile */
#define FULL_NS (3600 * NS_PER_S) /* a full disk stays full */
#define LOCK_AGE_NS NS_PER_S      /* most locks are gone by then */
#define LOCK_ROUND_NS (30 * NS_PER_S)

static bool others_suffice(const struct cluster *cluster, brick_set wanted)
{
    const brick_set others = cluster->all & ~wanted;

    return cluster->enforces_quorum && !cluster->unfilled &&
           bricks_count(others & cluster->data_bricks) >= 2 && cluster_is_enough(cluster, others) &&
           bricks_within(others, cluster_reachable(cluster) & cluster->usable);
}

/* Returns whether anything has changed. */
static bool choose(struct cluster *cluster)
{
    struct sideline *sideline = &cluster->sideline;

    HOLD(&cluster->mutex);
    const brick_set wanted = sideline->wanted, before = sideline->omitted;
    const bool suffice = wanted && others_suffice(cluster, wanted);
    assert(bricks_count(wanted) <= 1);
    if (wanted && before && !suffice)
        sideline->needed_until_ns = env_now_ns() + NEEDED_NS;
    if (!wanted || env_now_ns() >= sideline->needed_until_ns)
        sideline->needed_until_ns = 0;
    sideline->omitted = suffice && !sideline->needed_until_ns && !sideline->is_restoring ? wanted
                                                                                         : 0;
    if (sideline->omitted == before)
        return false;
    log_info(cluster->xl, 0, "%s %s", cluster->xl->children[bricks_first(before ?: wanted)]->name,
             before ? "takes part again" : "is sidelined: continuing without it");
    cluster->epoch++;
    fcond_wake_all(&cluster->changed);
    return true;
}

void sideline_update(struct cluster *cluster)
{
    if (!choose(cluster))
        return;
    bursts_yield_all(cluster); /* the next ones have the new members */
    healer_wake(cluster->heal);
}

static void use_for(struct cluster *cluster, uint64_t ns)
{
    {
        HOLD(&cluster->mutex);
        cluster->sideline.needed_until_ns = MAX(cluster->sideline.needed_until_ns,
                                                env_now_ns() + ns);
    }
    sideline_update(cluster);
}

bool sideline_lift(struct cluster *cluster)
{
    if (!cluster->sideline.omitted)
        return false;
    use_for(cluster, NEEDED_NS);
    return true;
}

void sideline_check_legs(struct cluster *cluster, const struct fanout *fan)
{
    const brick_set wanted = cluster->sideline.wanted;

    if (!wanted)
        return;
    const brick_set broken = legs_failed_with(fan, -EIO) | legs_failed_with(fan, -EUCLEAN);
    const brick_set closed = legs_failed_with(fan, -ENOSPC) | legs_failed_with(fan, -EROFS);
    if ((closed & ~wanted) && legs_succeeded(fan))
        use_for(cluster, FULL_NS);
    else if (broken & ~wanted)
        sideline_lift(cluster);
}

/* --- locked files that the brick lacks -------------------------------------------------------- */

void sideline_note_missed_lock(struct cluster *cluster)
{
    struct sideline *sideline = &cluster->sideline;

    HOLD(&cluster->mutex);
    if (sideline->locks_due_ns)
        return;
    sideline->locks_due_ns = MAX(env_now_ns() + LOCK_AGE_NS, sideline->locks_rest_until_ns);
    fcond_wake_all(&cluster->changed);
}

static void locked_file_restore(struct fd *fd, void *arg)
{
    struct cluster *cluster = arg;
    AUTO(fanout) lists = fd->anonymous || fd->is_dir ? NULL : held_locks_list(cluster, fd, NULL);
    const brick_set holders = held_locks_bricks(lists);

    if (!holders || (holders & cluster->sideline.wanted))
        return;
    cluster->sideline.is_restoring = true;
    sideline_update(cluster);
    cluster->ops->restore(cluster, fd->inode);
}

static void inode_visit(struct inode *inode, void *cluster)
{
    if (inode->was_locked)
        inode_fds_each(inode, locked_file_restore, cluster);
}

/* Gives the brick their names, without data. Other operations wait for it too meanwhile. */
static void locked_files_restore(struct cluster *cluster)
{
    graph_enter(cluster->xl->graph);
    inode_table_each(cluster->xl->graph->inodes, inode_visit, cluster);
    graph_leave(cluster->xl->graph);
    if (!atomic_exchange(&cluster->sideline.is_restoring, false))
        return;
    relock_request(cluster);
    HOLD(&cluster->mutex);
    cluster->sideline.locks_rest_until_ns = env_now_ns() + LOCK_ROUND_NS;
    if (cluster->sideline.locks_due_ns)
        cluster->sideline.locks_due_ns = cluster->sideline.locks_rest_until_ns;
}

/* --- deadlines -------------------------------------------------------------------------------- */

/* false: the cluster is stopping. */
static bool deadline_await(struct cluster *cluster, bool *ret_is_for_locks)
{
    struct sideline *sideline = &cluster->sideline;

    HOLD(&cluster->mutex);
    while (!cluster->is_stopping) {
        const uint64_t due_ns = MIN(sideline->needed_until_ns ?: UINT64_MAX,
                                    sideline->locks_due_ns ?: UINT64_MAX);
        if (due_ns == UINT64_MAX) {
            fcond_wait(&cluster->changed, &cluster->mutex, "a sidelined brick");
        } else if (env_now_ns() < due_ns) {
            (void)!fcond_wait_until(&cluster->changed, &cluster->mutex, "a sidelined brick",
                                    due_ns);
        } else {
            *ret_is_for_locks = due_ns == sideline->locks_due_ns;
            if (*ret_is_for_locks)
                sideline->locks_due_ns = 0;
            return true;
        }
    }
    return false;
}

void sideline_watch(void *arg)
{
    struct cluster *cluster = arg;

    for (bool is_for_locks; deadline_await(cluster, &is_for_locks); sideline_update(cluster))
        if (is_for_locks)
            locked_files_restore(cluster);
}
