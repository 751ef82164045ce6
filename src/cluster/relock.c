/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/relock.h"

#include "cluster/burst.h"
#include "cluster/held_locks.h"
#include "fop/lock_keys.h"
#include "graph/gate.h"

#define RETRY_MIN_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (5 * NS_PER_S)
#define RETRY_FILLING_NS (500 * NS_PER_MS) /* well within the wait before a brick gets its vote */

struct pass {
    struct cluster_view view;
    bool is_incomplete;
};

static int renew(const struct cluster_view *view, unsigned child, struct fd *fd)
{
    AUTO(dict) xdata = dict_new();
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR, .xdata = xdata };
    struct fgetxattr_reply reply = { 0 };

    if (!xdata || dict_set_int(xdata, RENEW_KEY, 1) < 0)
        return -ENOMEM;
    int ret = view_send(view, child, FOP_FGETXATTR, &args, &reply);
    fgetxattr_reply_fini(&reply);
    return ret;
}

static int set_lock(struct cluster_view view, unsigned child, struct fd *fd,
                    const struct migration_lock *listed, bool is_unlock)
{
    AUTO(dict) xdata = dict_new();
    struct lk_args args = {
        .fd = fd, .cmd = LOCK_CMD_TRY, .lock = migration_lock_decode(listed), .xdata = xdata
    };
    struct lk_reply reply = { 0 };

    if (!xdata || (listed->is_flock && dict_set_int(xdata, FLOCK_KEY, 1) < 0))
        return -ENOMEM;
    args.type = args.lock.type = is_unlock ? RANGE_UNLOCK : args.lock.type;
    view.call.owner = args.lock.owner;
    view.call.pid = 0; /* a copy that is being migrated refuses this one */
    int ret = view_send(&view, child, FOP_LK, &args, &reply);
    lk_reply_fini(&reply);
    return ret;
}

/* The application may unlock meanwhile, so what the donor no longer has is taken back. That happens
 * at once: a lock that only one brick lists looks like a lost one. */
static void copy_locks(struct pass *pass, struct fd *fd, const struct fanout *lists, unsigned donor,
                       unsigned child)
{
    const struct cluster_view *view = &pass->view;
    const struct dict *list = held_locks_of(lists, donor), *own = held_locks_of(lists, child);
    char gfid[UUID_TEXT_SIZE];
    struct migration_lock lock;
    bool is_complete = true, has_sent = false;

    for (size_t at = 0; migration_lock_at(list, at, &lock); at++) {
        if (migration_locks_covering(own, &lock) > 0)
            continue;
        is_complete &= set_lock(*view, child, fd, &lock, false) >= 0;
        has_sent = true;
        AUTO(fanout) now = held_locks_list(view->cluster, fd, NULL);
        if (held_locks_holders(now, &lock) & BRICK_BIT(donor))
            continue;
        set_lock(*view, child, fd, &lock, true);
        is_complete = false;
    }
    pass->is_incomplete |= !is_complete;
    if (has_sent && is_complete)
        log_info(view->cluster->xl, 0, "%s now has the locks of gfid %s",
                 view->cluster->xl->children[child]->name, gfid_format(fd_gfid(fd), gfid));
}

static void relock_descriptor(struct fd *fd, void *arg)
{
    struct pass *pass = arg;
    const struct cluster_view *view = &pass->view;

    if (fd->anonymous || fd->is_dir)
        return;
    AUTO(fanout) lists = held_locks_list(view->cluster, fd, NULL);
    if (lists && !held_locks_bricks(lists) && !legs_failed_with(lists, -EBADFD))
        return;
    /* A copy must not overtake a lock or unlock that is in flight. */
    AUTO(lock_snapshot) snapshot = lists ? lock_snapshot_new(view->cluster, fd, NULL) : NULL;
    if (!snapshot || gate_is_shut(view->cluster->xl->graph) || snapshot->change_count > 0) {
        pass->is_incomplete = true;
        return;
    }
    const struct lock_survey survey = held_locks_survey(view, fd);
    if (!held_locks_stand(view->cluster, fd, snapshot, &survey))
        return; /* lost, or a brick must return first */
    brick_set targets = survey.serving;
    for_each_brick(i, survey.refusing)
        targets |= renew(view, i, fd) >= 0 ? BRICK_BIT(i) : 0;
    /* A new brick gets the file from self-heal. */
    pass->is_incomplete |= held_locks_bricks(lists) && targets != view->members;
    for_each_brick(donor, held_locks_bricks(lists) & survey.serving) {
        fanout_free(lists);
        lists = held_locks_list(view->cluster, fd, NULL);
        pass->is_incomplete |= !lists;
        for_each_brick(i, lists ? targets & ~BRICK_BIT(donor) : 0)
            copy_locks(pass, fd, lists, donor, i);
    }
}

/* Also those that this translator has not seen: it may have been added after they were locked. */
static void relock_inode(struct inode *inode, void *arg)
{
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
                                          : xlator_link(cluster->xl->children[i]).connection);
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
