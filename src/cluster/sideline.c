/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/sideline.h"

#include "cluster/burst.h"
#include "cluster/heal/heal_daemon.h"
#include "cluster/lock_fence.h"
#include "cluster/relock.h"
#include "fop/standing.h"
#include "graph/gate.h"

#define NEEDED_NS (30 * NS_PER_S) /* glusterd reconsiders meanwhile */
#define FULL_NS (3600 * NS_PER_S) /* a full disk stays full */
#define LOCK_AGE_NS NS_PER_S      /* most locks are gone by then */
#define LOCK_ROUND_NS (30 * NS_PER_S)
#define ASK_AGAIN_NS (5 * NS_PER_S)

enum sideline_task {
    TASK_NONE,
    TASK_CONSENT,
    TASK_LOCKS,
};

static struct sideline_consent consent_of(const struct cluster *cluster, brick_set brick)
{
    const uint32_t connection = brick ? xlator_link(cluster->xl->children[bricks_first(brick)])
                                            .connection
                                      : 0;

    return (struct sideline_consent){ connection ? brick : 0, connection };
}

static bool consent_equal(struct sideline_consent a, struct sideline_consent b)
{
    return a.brick == b.brick && a.connection == b.connection;
}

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
    const struct sideline_consent sought = consent_of(cluster, suffice && !sideline->needed_until_ns
                                                                   ? wanted
                                                                   : 0);
    if (!consent_equal(sought, sideline->sought)) {
        sideline->sought = sought;
        sideline->ask_ns = 0;
        fcond_wake_all(&cluster->changed);
    }
    sideline->omitted = consent_equal(sought, sideline->given) && !sideline->is_restoring
                            ? sought.brick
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

/* --- the brick's consent ---------------------------------------------------------------------- */

bool sideline_has_consent(struct cluster *cluster, brick_set brick)
{
    HOLD(&cluster->mutex);

    return cluster->sideline.given.brick == brick &&
           consent_equal(cluster->sideline.given, consent_of(cluster, brick));
}

/* -EOPNOTSUPP: the brick runs GlusterFS. */
static int consent_send(struct cluster *cluster, struct sideline_consent consent, bool omits)
{
    struct call call = { .fail_fast = true, .connection = consent.connection };
    AUTO(dict) xdata = dict_new();
    struct ipc_reply out = { 0 };

    if (!xdata || dict_set_int(xdata, OMIT_KEY, omits) < 0)
        return -ENOMEM;
    int ret = bricks_within(consent.brick, cluster->all)
                  ? fop_ipc(cluster->xl->children[bricks_first(consent.brick)], &call,
                            &(struct ipc_args){ .op = STANDING_GET, .xdata = xdata }, &out)
                  : -ENOTCONN;
    ipc_reply_fini(&out);
    return MIN(ret, 0);
}

/* Returns the consent that is no longer needed, or else asks for the one that is. */
static void consent_renew(struct cluster *cluster)
{
    struct sideline *sideline = &cluster->sideline;
    struct sideline_consent given, sought;
    {
        HOLD(&cluster->mutex);
        given = sideline->given;
        sought = sideline->sought;
        if (consent_equal(given, sought))
            return;
        assert(!sideline->omitted);
        sideline->given = (struct sideline_consent){ 0 };
    }
    if (given.brick) { /* if it fails, the consent ends with the connection */
        (void)consent_send(cluster, given, false);
        return;
    }
    const int ret = consent_send(cluster, sought, true);
    HOLD(&cluster->mutex);
    if (ret == 0) {
        sideline->given = sought;
        return;
    }
    if (!sideline->ask_ns && (ret == -EBUSY || ret == -EOPNOTSUPP))
        log_info(cluster->xl, 0, "%s is not sidelined, because it %s",
                 cluster->xl->children[bricks_first(sought.brick)]->name,
                 ret == -EBUSY ? "has clients of GlusterFS" : "runs GlusterFS");
    if (consent_equal(sought, sideline->sought))
        sideline->ask_ns = env_now_ns() + ASK_AGAIN_NS;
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
    const brick_set holders = fd->is_dir ? 0
                                         : bricks_granting(cluster, fd->inode,
                                                           (struct lock_filter){ .fd = fd });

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
static bool deadline_await(struct cluster *cluster, enum sideline_task *ret_task)
{
    struct sideline *sideline = &cluster->sideline;

    HOLD(&cluster->mutex);
    while (!cluster->is_stopping) {
        const uint64_t ask_ns = consent_equal(sideline->given, sideline->sought) ? UINT64_MAX
                                                                                 : sideline->ask_ns;
        const uint64_t due_ns = MIN(MIN(sideline->needed_until_ns ?: UINT64_MAX, ask_ns),
                                    sideline->locks_due_ns ?: UINT64_MAX);
        if (due_ns == UINT64_MAX) {
            fcond_wait(&cluster->changed, &cluster->mutex, "a sidelined brick");
        } else if (env_now_ns() < due_ns) {
            (void)fcond_wait_until(&cluster->changed, &cluster->mutex, "a sidelined brick", due_ns);
        } else {
            *ret_task = due_ns == ask_ns                   ? TASK_CONSENT
                        : due_ns == sideline->locks_due_ns ? TASK_LOCKS
                                                           : TASK_NONE;
            if (*ret_task == TASK_LOCKS)
                sideline->locks_due_ns = 0;
            return true;
        }
    }
    return false;
}

void sideline_watch(void *arg)
{
    struct cluster *cluster = arg;

    for (enum sideline_task task; deadline_await(cluster, &task); sideline_update(cluster)) {
        if (task == TASK_LOCKS)
            locked_files_restore(cluster);
        if (task != TASK_CONSENT)
            continue;
        graph_enter(cluster->xl->graph);
        consent_renew(cluster);
        graph_leave(cluster->xl->graph);
    }
}
