/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/leases/lease_grant.h"

#include <errno.h>
#include <poll.h>

#include "core/env_local.h"
#include "fop/fop_codec.h"
#include "graph/gate.h"
#include "graph/leases/lease_ops.h"

#define REVIEW_INTERVAL_NS (100 * NS_PER_MS)
#define IDLE_INTERVAL_NS NS_PER_S
#define MIGRATION_RECALL_NS (3 * NS_PER_S)

struct holder {
    struct xlator *xl;
    int socket;
    struct rpc_conn *conn;
    struct env_creds creds;
};

static _Atomic uint64_t set_ids_begun, set_ids_ended;

/* --- policy ----------------------------------------------------------------------------------- */

static bool is_being_migrated(struct inode *inode)
{
    const struct fd *fd;

    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
    {
        if (fd->pid == PID_REBALANCE)
            return true;
    }
    return false;
}

static unsigned allowed_by_server(const struct server *server, const struct session *session)
{
    unsigned allowed = server->kernel_passthrough ? BYPASS_ALL : BYPASS_READ | BYPASS_WRITE;

    /* On a descriptor the kernel checks the holder's real identity, not the squashed one. */
    if (!server->direct_lease || server->root_squash || server->all_squash)
        return 0;
    if (rights_are_restricted(&session->rights))
        return 0;
    /* After a change of the access rules, the client's next request authorises it again. */
    if (server->dynamic_auth && session->rules != server->rules)
        return 0;
    if (env_now_ns() < server->suspended_until_ns)
        allowed &= ~server->suspended_rights;
    return allowed;
}

static unsigned allowed_now(const struct holder *holder, struct inode *inode)
{
    const struct session *session = rpc_conn_user(holder->conn);
    struct xlator *leaf;

    if (!session || !rpc_conn_is_open(holder->conn) || is_being_migrated(inode) ||
        !epoch_is_latest(session))
        return 0;
    return allowed_by_server(holder->xl->state, session) &
           bypass_allowed(session->export_, inode, &leaf);
}

static unsigned rights_to_grant(const struct holder *holder, const struct fd *fd, unsigned wanted)
{
    const struct lease_filter pinned = { .inode = fd->inode, .is_pinned = true };
    unsigned opened = bypass_of_open(fd->flags);
    unsigned allowed = fd->flags & O_APPEND ? 0 : allowed_now(holder, fd->inode);

    if (wanted == RIGHTS_LOCK_FILE) /* it gives no access */
        return holder->creds.uid == 0 ? wanted : 0;
    if (fd->is_void || !(wanted & opened))
        return 0;
    if (!(wanted & BYPASS_PINNED))
        return wanted & opened & allowed;
    if (holder->creds.uid != 0) /* passthrough needs CAP_SYS_ADMIN anyway */
        return 0;
    const struct session *session = rpc_conn_user(holder->conn);
    if (session && session->rights.is_client) /* its removal must end its access */
        return 0;
    /* The brick cannot prevent such a mapping, so it has to keep track of it. */
    if ((wanted & RIGHT_MAPPED) && lease_table_count(&pinned) > 0)
        allowed = RIGHTS_KNOWN;
    return wanted & ~(allowed & (opened | BYPASS_PINNED | RIGHT_MAPPED)) ? 0 : wanted;
}

/* Through /proc a plain read-only descriptor can be reopened for writing. */
static bool must_confine(const struct holder *holder, const struct lease_entry *lease)
{
    return !(lease->rights & (BYPASS_WRITE | BYPASS_PINNED)) &&
           (holder->creds.uid != 0 || !(allowed_now(holder, lease->inode) & BYPASS_WRITE));
}

/* The translator that checks what is read, or NULL. */
static struct xlator *checker_of(const struct session *session)
{
    for (struct xlator *xl = session->export_; xl->child_count == 1; xl = first_child(xl))
        if (xl->type->lease_ops && xl->type->lease_ops->lend_sums && !xl->type->passes_through(xl))
            return xl;
    return NULL;
}

/* --- granting --------------------------------------------------------------------------------- */

/* It lasts through a hand-over, unlike the process ID. Null: the client has none. */
static gfid_t session_id(const struct session *session)
{
    gfid_t id;

    return session->client->session && gfid_parse(session->client->session, &id) == 0 ? id
                                                                                      : gfid_null;
}

static int table_lend(const struct holder *holder, struct xlator *checker,
                      const struct lease_entry *lease, int *ret_table)
{
    if (!checker || lease->rights != BYPASS_READ)
        return 0;
    return checker->type->lease_ops->lend_sums(checker, lease->inode, must_confine(holder, lease),
                                               ret_table);
}

/* Returns the descriptor and completes the grant. */
static int lend(struct holder *holder, const struct session *session, struct fd *fd,
                const struct lease_message *request, struct lease_message *grant, int *ret_table)
{
    struct xlator *checker = checker_of(session);
    const struct lease_entry lease = {
        .inode = fd->inode,
        .rights = rights_to_grant(holder, fd, request->rights & RIGHTS_KNOWN),
        .session = session_id(session),
        .token = request->rights & BYPASS_PINNED ? request->token : 0,
        .holder_pid = holder->creds.pid,
        .opener_pid = fd->pid,
        .is_for_user = fd->is_for_user,
        .is_checked = checker != NULL,
        .id = grant->id,
        .holder = holder,
    };
    const uint64_t ended = set_ids_ended;
    const bool writes_unseen = (lease.rights & ~BYPASS_READ) == (BYPASS_WRITE | BYPASS_PINNED);
    struct xlator *leaf;

    bypass_allowed(session->export_, fd->inode, &leaf);
    const struct lease_ops *ops = leaf->type->lease_ops;
    if (!lease.rights || !ops || !ops->lend || table_lend(holder, checker, &lease, ret_table) < 0)
        return -EPERM;
    AUTO_FD lent = ops->lend(leaf, fd, &lease, must_confine(holder, &lease), &grant->times);
    if (lent < 0)
        return lent;
    /* A recall or chmod that began before the lease was in the table has not waited for it. */
    if (rights_to_grant(holder, fd, lease.rights) != lease.rights ||
        (writes_unseen && set_ids_begun != ended)) {
        lease_table_return(holder, lease.id);
        return -EPERM;
    }
    if (request->rights == RIGHTS_INHERITED_LOCK_FILE)
        lease_table_note_inherited(&lease.session, lease.token, &fd->inode->gfid);
    grant->rights = lease.rights;
    return TAKE_FD(lent);
}

static void session_note_local(const struct holder *holder)
{
    struct session *session = rpc_conn_user(holder->conn);

    if (session) {
        const gfid_t id = session_id(session);
        if (session->local_pid != holder->creds.pid && !gfid_is_null(&id))
            lease_table_note_process(&id, holder->creds.pid);
        session->local_pid = holder->creds.pid;
        session->is_local = true;
    }
}

/* Any client may read any file through an anonymous descriptor, so this grants nothing new. */
static struct fd *requested_fd(struct session *session, const struct lease_message *request)
{
    if (request->fd_number != LEASE_ANONYMOUS && request->fd_number != LEASE_ANONYMOUS_DIRECT)
        return fdtable_get(&session->fds, request->fd_number);
    if (request->rights != BYPASS_READ || gfid_is_null(&request->uuid))
        return NULL;
    AUTO(inode) inode = inode_get(session->server->graph->inodes, &request->uuid);
    struct fd *fd = inode ? fd_anonymous(inode) : NULL;
    if (fd) {
        fd->client = session->client;
        fd->flags = request->fd_number == LEASE_ANONYMOUS_DIRECT ? O_RDONLY | O_DIRECT : O_RDONLY;
    }
    return fd;
}

static int lend_requested(struct holder *holder, const struct lease_message *request,
                          struct lease_message *grant, int *ret_table)
{
    if (!rpc_conn_user(holder->conn))
        return -EACCES;
    AUTO(session) session = session_ref(rpc_conn_user(holder->conn));
    AUTO(fd) fd = requested_fd(session, request);
    if (!fd || fd->is_dir || !fd->inode || !gfid_equal(&fd->inode->gfid, &request->uuid))
        return -EBADF;
    session_note_local(holder);
    graph_enter(holder->xl->graph);
    int lent = lend(holder, session, fd, request, grant, ret_table);
    graph_leave(holder->xl->graph);
    if (lent >= 0 && (grant->rights & BYPASS_WRITE)) {
        content_note_rewrite(session, NULL, &fd->inode->gfid);
        cache_holders_recall_inode(session, NULL, &fd->inode->gfid);
    }
    return lent;
}

static void unlocked_note(const struct holder *holder, const struct lease_message *message)
{
    const struct session *session = rpc_conn_user(holder->conn);

    if (!session || holder->creds.uid != 0) /* only root gets pinned leases */
        return;
    const gfid_t id = session_id(session);
    lease_table_note_unlocked(&id, message->token, &message->uuid);
}

static int serve_message(struct holder *holder)
{
    struct lease_message message;
    int ret = lease_message_receive(holder->socket, &message, NULL);

    if (ret < 0)
        return ret == -EAGAIN ? 0 : ret;
    if (message.type == MESSAGE_RETURN) {
        if (message.id == LEASE_ID_UNLOCKED && message.token)
            unlocked_note(holder, &message);
        else
            lease_table_return(holder, message.id);
        return 0;
    }
    if (message.type != MESSAGE_REQUEST)
        return -EBADMSG;
    struct lease_message grant = { .type = MESSAGE_GRANT, .id = message.id };
    AUTO_FD table = -1;
    AUTO_FD lent = lend_requested(holder, &message, &grant, &table);
    if (lent >= 0 && table >= 0)
        ret = lease_message_send(holder->socket,
                                 &(struct lease_message){ .type = MESSAGE_TABLE, .id = grant.id },
                                 table);
    return ret ?: lease_message_send(holder->socket, &grant, lent);
}

/* --- recalling -------------------------------------------------------------------------------- */

static bool is_allowed(void *arg, const struct lease_entry *entry)
{
    const struct holder *holder = arg;
    const struct session *session = rpc_conn_user(holder->conn);

    return session && !(entry->rights & ~allowed_now(holder, entry->inode)) &&
           entry->is_checked == (checker_of(session) != NULL);
}

static bool send_recall(void *arg, uint64_t id)
{
    const struct holder *holder = arg;
    const struct lease_message recall = { .type = MESSAGE_RECALL, .id = id };

    return env_local_send(holder->socket, &recall, sizeof(recall), -1, 0) == 0;
}

/* Returns when the next review is due. It never waits, so the graph cannot be edited under it. */
static uint64_t review(struct holder *holder)
{
    static const struct lease_review callbacks = { is_allowed, send_recall };

    session_note_local(holder);
    bool has_leases = lease_table_review(holder, &callbacks) > 0;
    return env_now_ns() + (has_leases ? REVIEW_INTERVAL_NS : IDLE_INTERVAL_NS);
}

void lease_grant_serve(struct xlator *xl, int socket, struct rpc_conn *conn)
{
    struct holder holder = { .xl = xl, .socket = socket, .conn = conn };
    uint64_t review_ns = 0;
    int ret = env_peer_creds(socket, &holder.creds);

    while ((ret == 0 || ret == -ETIMEDOUT) && rpc_conn_is_open(conn)) {
        if (env_now_ns() >= review_ns)
            review_ns = review(&holder);
        ret = env_poll(socket, POLLIN, review_ns);
        if (ret >= 0) {
            uint64_t soon_ns = env_now_ns() + REVIEW_INTERVAL_NS;
            review_ns = MIN(review_ns, soon_ns);
            ret = serve_message(&holder);
        }
    }
    lease_table_abandon(&holder);
}

/* Rebalance opens a file that it is about to move. -EBUSY: a lease is still out. */
static int recall_for_open(const struct call *call, const struct inode *inode)
{
    const struct lease_filter of_file = { .inode = inode };

    if (call->pid != PID_REBALANCE)
        return 0;
    return lease_table_recall(&of_file, env_now_ns() + MIGRATION_RECALL_NS);
}

/* The kernel of a mount that writes in passthrough would not learn of new set-ID bits, and so would
 * not clear them. -ETXTBSY: another client has the file open that way. */
static int recall_for_set_id(const struct session *session, const struct inode *inode)
{
    const int32_t pid = session->local_pid;
    const gfid_t id = session_id(session);
    const struct lease_filter others = { .inode = inode,
                                         .except_session = gfid_is_null(&id) ? NULL : &id,
                                         .except_pid = session->is_local ? &pid : NULL,
                                         .rights = BYPASS_WRITE,
                                         .is_pinned = true,
                                         .is_for_root = true };

    assert(inode);
    return lease_table_recall(&others, UINT64_MAX) < 0 ? -ETXTBSY : 0;
}

/* Without group execute, the set-group-ID bit gives no privilege. */
static bool sets_id(enum fop op, const union fop_args *args)
{
    uint32_t mode = 0;

    if (op == FOP_SETATTR && (args->setattr.valid & VALID_MODE))
        mode = args->setattr.stat.mode;
    else if (op == FOP_FSETATTR && (args->fsetattr.valid & VALID_MODE))
        mode = args->fsetattr.stat.mode;
    return (mode & S_ISUID) || ((mode & S_ISGID) && (mode & S_IXGRP));
}

int lease_recall_stage(struct session *session, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    if (op == FOP_OPEN) {
        const int ret = recall_for_open(call, fop_subject(op, args));
        return ret < 0 ? ret : stage_next(STAGE_LEASE_RECALL, session, call, op, args, reply);
    }
    if (!sets_id(op, args))
        return stage_next(STAGE_LEASE_RECALL, session, call, op, args, reply);
    set_ids_begun++;
    const int ret = recall_for_set_id(session, fop_subject(op, args))
                        ?: stage_next(STAGE_LEASE_RECALL, session, call, op, args, reply);
    set_ids_ended++;
    return ret;
}

bool lease_grant_has_writer(const struct session *session)
{
    const int32_t pid = session->local_pid;
    const gfid_t id = session_id(session);
    const struct lease_filter of_process = { .holder_pid = &pid, .rights = BYPASS_WRITE },
                              of_session = { .session = &id, .rights = BYPASS_WRITE };

    return session->is_local && (lease_table_count(&of_process) > 0 ||
                                 (!gfid_is_null(&id) && lease_table_count(&of_session) > 0));
}

bool lease_grant_has_own_writer(const struct session *session)
{
    const gfid_t id = session_id(session);
    struct lease_filter filter = { .session = &id, .rights = BYPASS_WRITE };
    const unsigned all = session->is_local ? lease_table_count(&filter) : 0;

    filter.is_pinned = true;
    return all > lease_table_count(&filter);
}
