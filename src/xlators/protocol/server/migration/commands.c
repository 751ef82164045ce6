/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The migration commands (fop/migration.h). What they change on disk is done by storage/posix. */
#include <errno.h>
#include <stdlib.h>

#include "graph/gate.h"
#include "graph/upcall.h"
#include "xlators/protocol/server/session.h"

static int export_call(struct session *session, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    return graph_call(session->server->graph, &session->export_, call, op, args, reply);
}

/* After a restart, a test waits until the clients have reclaimed their locks. */
static int await_reclaims(struct session *session, struct call *call, struct inode *inode)
{
    AUTO(fd) fd = fd_anonymous(inode);
    const struct lk_args test = { .fd = fd, .type = RANGE_WRITE, .lock = { .type = RANGE_WRITE } };
    struct lk_reply reply = { 0 };

    int ret = fd ? export_call(session, call, FOP_LK, &test, &reply) : -ENOMEM;
    lk_reply_fini(&reply);
    return ret == -EOPNOTSUPP || ret == -ENOSYS ? 0 : ret;
}

static bool has_void_descriptor(struct inode *inode)
{
    HOLD(&inode->slots.mutex);
    for (const struct fd *fd = LIST_FIRST(&inode->fds); fd; fd = LIST_NEXT(fd, of_inode))
        if (fd->is_void)
            return true;
    return false;
}

/* A dead client's descriptor would otherwise keep the file here for as long as its session. */
static void void_holder_end(struct fd *fd, void *server)
{
    if (fd->is_void)
        sessions_end_silent(server, fd->client);
}

/* Leases do not move, and a descriptor that has lost its lock must not work again elsewhere.
 * features/locks decides about the locks. */
static int check_movable(struct session *session, struct call *call, struct inode *inode,
                         const struct ipc_args *in)
{
    const struct lease_args get = { .inode = inode, .lease = { .cmd = LEASE_GET } };
    struct lease_reply lease = { 0 };
    struct ipc_reply locks = { 0 };

    int ret = export_call(session, call, FOP_IPC, in, &locks);
    ret = ret == -EOPNOTSUPP ? 0 : ret;
    if (ret == 0 && export_call(session, call, FOP_LEASE, &get, &lease) >= 0 && lease.lease.type)
        ret = -EBUSY;
    lease_reply_fini(&lease);
    ipc_reply_fini(&locks);
    if (ret != 0 || !has_void_descriptor(inode))
        return ret;
    inode_fds_each(inode, void_holder_end, session->server);
    return -EBUSY;
}

/* The other clients that have the file open; *ret_clients is to be freed. */
static int list_users(struct inode *inode, const struct client *owner,
                      const struct client ***ret_clients)
{
    int count = 0;

    HOLD(&inode->slots.mutex);
    for (struct fd *fd = LIST_FIRST(&inode->fds); fd; fd = LIST_NEXT(fd, of_inode)) {
        bool is_new = fd->client && fd->client != owner;
        for (int i = 0; i < count && is_new; i++)
            is_new = (*ret_clients)[i] != fd->client;
        if (!is_new)
            continue;
        const struct client **longer = reallocarray(*ret_clients, (size_t)count + 1,
                                                    sizeof(*longer));
        if (!longer)
            return -ENOMEM;
        longer[count++] = fd->client;
        *ret_clients = longer;
    }
    return count;
}

/* With no flags it only counts them. */
static int notify_users(struct session *session, const struct tracker *tracker, uint32_t flags,
                        struct dict *reply)
{
    AUTO_FREE const struct client **clients = NULL;
    int count = list_users(tracker->inode, tracker->owner, &clients);
    const struct upcall upcall = { .gfid = tracker->inode->gfid,
                                   .flags = flags,
                                   .clients = clients,
                                   .client_count = (unsigned)count };

    if (count <= 0)
        return count;
    if (flags)
        tidings_add(session->server, &upcall);
    return dict_set_int(reply, MIGRATION_USERS_KEY, count);
}

static int set_target(struct trackers *trackers, struct tracker *tracker, const char *name)
{
    if (!tracker->is_frozen || !name || strlen(name) >= sizeof(tracker->target))
        return -EINVAL;
    HOLD(&trackers->mutex);
    memcpy(tracker->target, name, strlen(name) + 1);
    return 0;
}

static void mark_sealed(struct trackers *trackers, struct tracker *tracker)
{
    HOLD(&trackers->mutex);
    tracker->is_sealed = true;
    tracker->inode->tracking &= ~(uint32_t)TRACKER_IS_DATA;
}

static int take_changes(struct trackers *trackers, struct tracker *tracker,
                        const struct dict *request, struct dict *reply)
{
    int64_t limit;

    if (dict_get_int(request, MIGRATION_LIMIT_KEY, &limit) < 0)
        limit = 0;
    HOLD(&trackers->mutex);
    fcond_wake_all(&trackers->changed);
    return tracker->is_frozen ? passes_take_rest(&tracker->passes, reply)
                              : passes_take(&tracker->passes, (uint64_t)limit, env_now_ns(), reply);
}

static int64_t connected_clients(struct server *server)
{
    int64_t count = 0;

    HOLD(&server->kept.mutex);
    for (const struct session *one = LIST_FIRST(&server->kept.every); one;
         one = LIST_NEXT(one, of_server))
        count += !one->client->gone && !one->client->is_away;
    return count;
}

static int run_pinned(struct session *session, struct call *call, struct tracker *tracker,
                      const struct ipc_args *in, struct ipc_reply *out)
{
    struct trackers *trackers = trackers_of(session);
    int ret = 0;

    if (in->op == MIGRATION_END)
        return tracker->is_frozen ? notify_users(session, tracker, UPCALL_MIGRATED, out->xdata) : 0;
    if (in->op == MIGRATION_COPY_LOCKS) {
        ret = set_target(trackers, tracker, dict_get_str(in->xdata, MIGRATION_LINKTO_KEY));
        return ret < 0 ? ret : notify_users(session, tracker, UPCALL_COPY_LOCKS, out->xdata);
    }
    if (in->op == MIGRATION_SEAL) {
        if (!tracker->is_frozen)
            return -EINVAL;
        mark_sealed(trackers, tracker);
        return export_call(session, call, FOP_IPC, in, out);
    }
    if (in->op == MIGRATION_FREEZE) {
        ret = tracker_freeze(trackers, tracker);
        ret = ret < 0 ? ret : check_movable(session, call, tracker->inode, in);
        ret = ret < 0 ? ret : notify_users(session, tracker, 0, out->xdata);
        if (ret == 0 && ((struct server *)session->server->state)->glusterfs_sessions > 0)
            ret = dict_set_int(out->xdata, MIGRATION_FOREIGN_KEY, 1);
    }
    return ret < 0 ? ret : take_changes(trackers, tracker, in->xdata, out->xdata);
}

static int track(struct session *session, struct call *call, struct inode *inode,
                 const struct ipc_args *in)
{
    trackers_of(session)->is_distributed = true;
    int ret = tracker_check_data(session, inode, false);
    if (ret == 0)
        ret = await_reclaims(session, call, inode);
    if (ret == 0)
        ret = check_movable(session, call, inode, in);
    return ret < 0 ? ret : tracker_add(trackers_of(session), inode, call->client);
}

static int count_clients(struct server *server, struct ipc_reply *out)
{
    out->xdata = dict_new();
    if (!out->xdata)
        return -ENOMEM;
    return dict_set_int(out->xdata, MIGRATION_USERS_KEY, connected_clients(server))
               ?: dict_set_int(out->xdata, MIGRATION_FOREIGN_KEY, server->glusterfs_sessions);
}

int tracker_command(struct session *session, struct call *call, const struct ipc_args *in,
                    struct ipc_reply *out)
{
    struct trackers *trackers = trackers_of(session);
    gfid_t gfid;

    if (in->op == MIGRATION_CLIENTS && call->pid == PID_REBALANCE &&
        dict_get(in->xdata, MIGRATION_INODES_KEY))
        return export_call(session, call, FOP_IPC, in, out);
    if (in->op == MIGRATION_CLIENTS)
        return count_clients(session->server->state, out);
    if (dict_get_gfid(in->xdata, MIGRATION_GFID_KEY, &gfid) < 0)
        return -EINVAL;
    if (in->op == MIGRATION_UNSEAL || in->op == MIGRATION_CANCEL) /* any client may recover */
        return export_call(session, call, FOP_IPC, in, out);
    if (call->pid != PID_REBALANCE || call->uid != 0)
        return -EPERM;
    if (in->op == MIGRATION_SEAL && !dict_get(in->xdata, MIGRATION_SOURCE_KEY))
        return export_call(session, call, FOP_IPC, in, out);
    AUTO(inode) inode = inode_get(session->server->graph->inodes, &gfid);
    out->xdata = dict_new();
    if (!inode || !out->xdata)
        return -ENOMEM;
    if (in->op == MIGRATION_TRACK)
        return track(session, call, inode, in);
    struct tracker *tracker = tracker_pin(trackers, inode, call->client);
    if (!tracker)
        return -ETIMEDOUT;
    int ret = run_pinned(session, call, tracker, in, out);
    tracker_unpin(trackers, tracker, ret < 0 || in->op == MIGRATION_END);
    return ret;
}
