/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/relock.h"

#include "fop/lock_keys.h"
#include "fop/migration.h"
#include "graph/gate.h"
#include "xlators/cluster/replicate/replicate.h"

#define RETRY_MIN_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (5 * NS_PER_S)

struct pass {
    struct replica_view view;
    bool is_incomplete;
};

static const struct dict *list_of(const struct fanout *lists, unsigned child)
{
    return lists->leg[child].reply.fgetxattr.dict;
}

static struct fanout *list_locks(const struct replica_view *view, struct fd *fd)
{
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR };

    return replica_fanout(view, view->members, FOP_FGETXATTR, &args);
}

static replica_set holders_of(const struct fanout *lists, const struct migration_lock *lock)
{
    replica_set holders = 0;

    for_each_replica(i, replica_succeeded(lists))
        holders |= migration_locks_covering(list_of(lists, i), lock) > 0 ? REPLICA(i) : 0;
    return holders;
}

/* Returns the bricks on which the descriptor has locks. */
static replica_set survey(const struct replicate *rep, const struct fanout *lists,
                          bool *ret_has_quorum)
{
    struct migration_lock lock;
    replica_set locked = 0;

    *ret_has_quorum = replica_is_quorum(rep, replica_succeeded(lists));
    for_each_replica(i, replica_succeeded(lists)) {
        for (size_t at = 0; migration_lock_at(list_of(lists, i), at, &lock); at++) {
            locked |= REPLICA(i);
            *ret_has_quorum &= replica_is_quorum(rep, holders_of(lists, &lock));
        }
    }
    return locked;
}

static int renew(const struct replica_view *view, unsigned child, struct fd *fd)
{
    AUTO(dict) xdata = dict_new();
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR, .xdata = xdata };
    struct fgetxattr_reply reply = { 0 };

    if (!xdata || dict_set_int(xdata, RENEW_KEY, 1) < 0)
        return -ENOMEM;
    int ret = replica_call(view, child, FOP_FGETXATTR, &args, &reply);
    fgetxattr_reply_fini(&reply);
    return ret;
}

static int set_lock(struct replica_view view, unsigned child, struct fd *fd,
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
    int ret = replica_call(&view, child, FOP_LK, &args, &reply);
    lk_reply_fini(&reply);
    return ret;
}

/* The application may unlock meanwhile, so what the quorum no longer has is taken back. */
static void copy_locks(struct pass *pass, struct fd *fd, const struct dict *list, unsigned child)
{
    const struct replica_view *view = &pass->view;
    char gfid[UUID_TEXT_SIZE];
    struct migration_lock lock;
    bool is_complete = true;

    for (size_t at = 0; migration_lock_at(list, at, &lock); at++)
        is_complete &= set_lock(*view, child, fd, &lock, false) >= 0;
    AUTO(fanout) now = list_locks(view, fd);
    for (size_t at = 0; migration_lock_at(list, at, &lock); at++) {
        if (replica_is_quorum(view->rep, holders_of(now, &lock) & ~REPLICA(child)))
            continue;
        set_lock(*view, child, fd, &lock, true);
        is_complete = false;
    }
    pass->is_incomplete |= !is_complete;
    if (is_complete)
        log_info(view->rep->xl, 0, "%s now has the locks of gfid %s",
                 view->rep->xl->children[child]->name, gfid_format(fd_gfid(fd), gfid));
}

static void relock_descriptor(struct fd *fd, void *arg)
{
    struct pass *pass = arg;
    const struct replica_view *view = &pass->view;
    bool has_quorum;

    if (fd->anonymous || fd->is_dir || gate_is_shut(view->rep->xl->graph)) {
        pass->is_incomplete |= !fd->anonymous && !fd->is_dir;
        return;
    }
    AUTO(fanout) lists = list_locks(view, fd);
    replica_set locked = survey(view->rep, lists, &has_quorum);
    replica_set refusing = replica_failed_with(lists, -EBADFD);

    if (!has_quorum) /* a lock is lost for good, or is just being taken or released */
        return;
    for_each_replica(i, refusing)
        if (renew(view, i, fd) >= 0)
            refusing &= ~REPLICA(i);
    if (!locked)
        return;
    /* A new brick gets the file from self-heal. */
    replica_set absent = refusing | replica_absent(lists);
    pass->is_incomplete |= absent != 0;
    for_each_replica(i, view->members & ~locked & ~absent)
        copy_locks(pass, fd, list_of(lists, replica_first(locked)), i);
}

static void relock_inode(struct inode *inode, void *arg)
{
    const struct pass *pass = arg;

    if (slot_get(&inode->slots, pass->view.rep->xl))
        inode_fds_each(inode, relock_descriptor, arg);
}

/* Returns whether something is left to do. GlusterFS bricks cannot list a descriptor's locks. */
static bool relock_all(struct replicate *rep)
{
    graph_enter(rep->xl->graph);
    struct pass pass = { .view = replica_view_internal(rep, PID_REBALANCE) };
    for_each_replica(i, pass.view.members)
        if (!pass.view.link[i].is_mortar)
            pass.view.members &= ~REPLICA(i);
    if (replica_count(pass.view.members) > 1)
        inode_table_each(rep->xl->graph->inodes, relock_inode, &pass);
    graph_leave(rep->xl->graph);
    return pass.is_incomplete;
}

static uint64_t connections_of(const struct replicate *rep)
{
    uint64_t digest = 0;

    for_each_replica(i, replica_connected(rep))
        digest = digest * 65599 + xlator_link(rep->xl->children[i]).connection + i;
    return digest;
}

/* Waits until a brick has come or gone, or the time has come (0: never). false: stop. */
static bool await_pass(struct replicate *rep, uint64_t *seen, uint64_t until_ns)
{
    HOLD(&rep->mutex);
    while (!rep->is_stopping && *seen == connections_of(rep)) {
        if (!until_ns)
            fcond_wait(&rep->changed, &rep->mutex, "a brick");
        else if (fcond_wait_until(&rep->changed, &rep->mutex, "a brick's files", until_ns) < 0)
            break;
    }
    *seen = connections_of(rep);
    return !rep->is_stopping;
}

void relock_run(void *arg)
{
    struct replicate *rep = arg;
    uint64_t seen = 0, pause_ns = 0;

    while (await_pass(rep, &seen, pause_ns ? env_now_ns() + pause_ns : 0))
        pause_ns = relock_all(rep) ? MIN(2 * pause_ns + RETRY_MIN_NS, RETRY_MAX_NS) : 0;
}
