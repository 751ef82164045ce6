/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/session.h"

#include <stdlib.h>
#include <string.h>

#include "xlators/protocol/server/auth.h"
#include "xlators/protocol/server/internal_work.h"

static struct sessions *sessions_of(const struct session *session)
{
    return &((struct server *)session->server->state)->kept;
}

struct session *session_new(struct xlator *server, struct xlator *export_, struct client *client,
                            struct inode *subdir)
{
    struct session *session = calloc(1, sizeof(*session));
    if (session)
        session->brick = strdup(export_->name);
    if (!session || !session->brick) {
        free(session);
        return NULL;
    }
    session->refs = 1;
    block_cuts_init(&session->cuts);
    session->server = server;
    session->export_ = export_;
    session->client = client;
    session->subdir = subdir;
    fdtable_init(&session->fds);
    fdtable_set_host(&session->fds, client->address);
    struct sessions *all = sessions_of(session);
    HOLD(&all->mutex);
    LIST_INSERT_HEAD(&all->every, session, of_server);
    return session;
}

struct session *session_ref(struct session *session)
{
    session->refs++;
    return session;
}

/* Whoever takes the session over waits for its last request. */
static void tell_drained(struct sessions *all)
{
    if (all->drains == 0)
        return;
    HOLD(&all->mutex);
    fcond_wake_all(&all->changed);
}

void session_unref(struct session *session)
{
    if (!session)
        return;
    struct sessions *all = sessions_of(session);
    uint32_t left = --session->refs;
    if (left > 0) {
        if (left == 1)
            tell_drained(all);
        return;
    }
    placement_leave(session);
    {
        HOLD(&all->mutex);
        LIST_REMOVE(session, of_server);
        sessions_ended_locked(all, session);
    }
    fdtable_close(&session->fds);
    fdtable_fini(&session->fds);
    answers_fini(&session->answers);
    inode_unref(session->subdir);
    free(session->subdir_path);
    free(session->confinement);
    free(session->login.user);
    free(session->login.password);
    free(session->brick);
    block_cuts_fini(&session->cuts);
    client_unref(session->client);
    free(session);
}

void session_end(struct session *session)
{
    session->client->gone = true;
    xlator_client_gone(session->export_, session->client); /* waiters for locks are answered */
    fdtable_close(&session->fds);
}

/* --- on whose behalf -------------------------------------------------------------------------- */
bool session_squashes(const struct session *session)
{
    const struct server *server = session->server->state;

    return server->root_squash || server->all_squash || session->rights.squashes_root;
}

static bool is_squashed(const struct server *server, const struct session *session,
                        const struct call *call)
{
    if (!session_squashes(session))
        return false;
    switch (call->pid) { /* spec/wire.md 1.5: internal callers that know the volume's password */
    case PID_GSYNCD: case PID_REBALANCE: case PID_NO_ROOT_SQUASH: case PID_QUOTA_MOUNT:
    case PID_SELF_HEAL:
        if (session->client->trusted)
            return false;
        break;
    default:
        break;
    }
    return server->all_squash || call->uid == 0 || call->gid == 0;
}

static void squash(const struct server *server, struct call *call)
{
    if (server->all_squash || call->uid == 0)
        call->uid = (uint32_t)server->anonuid;
    if (server->all_squash || call->gid == 0)
        call->gid = (uint32_t)server->anongid;
    call->group_count = 0; /* root's groups would let in what squashing keeps out */
}

static void login_recheck(struct session *session)
{
    const uint32_t rules = ((const struct server *)session->server->state)->rules;
    struct session_login *login = &session->login;

    if (!login->user || login->rules == rules)
        return;
    const struct auth_request request = { .brick = session->brick, .user = login->user,
                                          .password = login->password };
    bool is_valid = auth_login_is_valid(session->server, &request);
    login->is_revoked |= session->client->trusted && !is_valid;
    login->rules = rules;
    session->client->trusted = is_valid;
}

bool session_honours_vouching(const struct session *session)
{
    const struct server *server = session->server->state;

    return !session_squashes(session) && !server->manage_gids;
}

bool session_call(struct session *session, const struct rpc_request *req, struct call *call)
{
    const struct server *server = session->server->state;
    const struct rpc_cred *cred = &req->cred;

    login_recheck(session);
    *call = (struct call){
        .client = session->client, .pid = cred->pid, .uid = cred->uid, .gid = cred->gid,
        .group_count = cred->group_count, .groups = cred->groups,
        .times = cred->flags & ~(uint32_t)VOUCHED_ALL,
        .vouched = session_honours_vouching(session) ? cred->flags & VOUCHED_ALL : 0,
        .ctime_sec = cred->ctime_sec, .ctime_nsec = cred->ctime_nsec, .unique = req->xid,
        .owner = { .bytes = cred->lk_owner_bytes },
    };
    memcpy(call->owner.data, cred->lk_owner, cred->lk_owner_bytes);
    if (session_squashes(session) && !session->client->trusted)
        call->pid &= INT32_MAX; /* an internal caller's lets in whoever he says that he is */
    internal_work_identify(call);
    bool squashed = is_squashed(server, session, call);
    if (squashed)
        squash(server, call);
    return squashed;
}
