/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/relock.h"

#include "cluster/burst.h"
#include "cluster/lock_fence.h"
#include "fop/keys.h"
#include "graph/gate.h"
#include "graph/locks/reconcile.h"

#define RETRY_MIN_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (5 * NS_PER_S)
#define RETRY_FILLING_NS (500 * NS_PER_MS) /* well within the wait before a brick gets its vote */

struct pass {
    struct cluster_view view;
    bool is_incomplete;
};

struct target {
    const struct cluster_view *view;
    unsigned child;
};

static int step_send(void *arg, const struct lk_args *in)
{
    const struct target *target = arg;

    if (gate_is_shut(target->view->cluster->xl->graph))
        return -ECANCELED;
    if (dict_set_int(in->xdata, CATCH_UP_KEY, 1) < 0)
        return -ENOMEM;
    const int ret = view_send_lock(*target->view, target->child, in);
    return ret == -ENOTCONN || error_is_absent(ret) ? -ECANCELED : ret;
}

static void copy_locks(struct pass *pass, struct fd *fd, unsigned child)
{
    struct xlator *xl = pass->view.cluster->xl;
    struct cluster_view view = pass->view;
    struct lock_plan plan = { .inode = fd->inode,
                              .brick = xl->children[child],
                              .filter.fd = fd,
                              .goal = GOAL_ROWS,
                              .spares_requests = true };
    char gfid[UUID_TEXT_SIZE];

    view.call.pid = 0; /* a copy that is being migrated refuses this one */
    if (lock_reconcile(&plan, step_send, &(struct target){ &view, child }) && !plan.is_incomplete)
        log_info(xl, 0, "%s now has the locks of gfid %s", plan.brick->name,
                 gfid_format(fd_gfid(fd), gfid));
    pass->is_incomplete |= plan.is_incomplete;
}

static void relock_descriptor(struct fd *fd, void *arg)
{
    struct pass *pass = arg;
    const struct cluster_view *view = &pass->view;
    const struct cluster *cluster = view->cluster;
    const struct lock_filter own = { .fd = fd };
    struct lock_survey survey;

    if (fd->is_dir || fd->is_void ||
        (!bricks_granting(cluster, fd->inode, own) && !bricks_refusing(cluster, fd)))
        return;
    if (gate_is_shut(cluster->xl->graph)) {
        pass->is_incomplete = true;
        return;
    }
    if (locks_examine(view, fd, own, &survey) < 0)
        return; /* lost, or a brick must return first */
    for_each_brick(i, survey.refusing)
        xlator_renew(cluster->xl->children[i], fd);
    if (!bricks_granting(cluster, fd->inode, own))
        return;
    /* A new brick gets the file from self-heal. */
    pass->is_incomplete |= (survey.serving | survey.refusing) != view->members;
    for_each_brick(i, survey.serving | survey.refusing)
        copy_locks(pass, fd, i);
}

/* Also those that this translator has not seen: it may have been added after they were locked. */
static void relock_inode(struct inode *inode, void *arg)
{
    if (inode->was_locked)
        inode_fds_each(inode, relock_descriptor, arg);
}

/* Returns whether something is left to do. GlusterFS bricks cannot list a descriptor's locks. */
static bool relock_all(struct cluster *cluster)
{
    graph_enter(cluster->xl->graph);
    cluster_update_standings(cluster);
    struct pass pass = { .view = view_internal(cluster, PID_REBALANCE) };
    view_add_sidelined(&pass.view);
    for_each_brick(i, pass.view.members)
        if (!pass.view.link[i].is_mortar)
            pass.view.members &= ~BRICK_BIT(i);
    /* The edit that adds this translator may still fail, and must then leave the files alone. */
    pass.is_incomplete = cluster->xl->is_apart;
    if (bricks_count(pass.view.members) > 1 && !pass.is_incomplete)
        inode_table_each(cluster->xl->graph->inodes, relock_inode, &pass);
    graph_leave(cluster->xl->graph);
    return pass.is_incomplete;
}

static uint64_t connections_of(const struct cluster *cluster)
{
    uint64_t digest = cluster->relocks_wanted;

    for_each_brick(i, cluster_connected(cluster) | cluster->sideline.omitted)
        digest = digest * 65599 + i +
                 (cluster->ops->standings ? cluster->checked[i]
                                          : xlator_connection(cluster->xl->children[i]));
    return digest;
}

/* Waits until a brick has come or gone, or the time has come (0: never). false: stop. */
static bool await_pass(struct cluster *cluster, uint64_t *seen, uint64_t until_ns)
{
    HOLD(&cluster->mutex);
    while (!cluster->is_stopping && *seen == connections_of(cluster)) {
        if (!until_ns)
            fcond_wait(&cluster->changed, &cluster->mutex, "a brick");
        else if (fcond_wait_until(&cluster->changed, &cluster->mutex, "a brick's files", until_ns) <
                 0)
            break;
    }
    *seen = connections_of(cluster);
    return !cluster->is_stopping;
}

void relock_run(void *arg)
{
    struct cluster *cluster = arg;
    uint64_t seen = 0, pause_ns = 0;

    while (await_pass(cluster, &seen, pause_ns ? env_now_ns() + pause_ns : 0)) {
        uint64_t most_ns = cluster->dispensable ? RETRY_FILLING_NS : RETRY_MAX_NS;
        pause_ns = relock_all(cluster) ? MIN(2 * pause_ns + RETRY_MIN_NS, most_ns) : 0;
    }
}

void relock_request(struct cluster *cluster)
{
    cluster->relocks_wanted++;
    HOLD(&cluster->mutex);
    fcond_wake_all(&cluster->changed);
}

int view_send_lock(struct cluster_view view, unsigned child, const struct lk_args *in)
{
    struct lk_reply reply = { 0 };

    view.call.owner = in->lock.owner;
    view.call.is_lock_noted = true;
    view.call.lock_change = NULL;
    view.call.cancel = NULL;
    const int ret = view_send(&view, child, FOP_LK, in, &reply);
    lk_reply_fini(&reply);
    return ret;
}
