/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/standing.h"

#include <errno.h>

#include "core/env.h"
#include "fop/peer_release.h"
#include "graph/gate.h"
#include "xlators/protocol/server/compat/omission.h"
#include "xlators/protocol/server/session.h"

/* Every heal daemon of the set asks, and the stamp need not rise for each. */
#define STAMP_PAUSE_NS (1500 * NS_PER_MS)
/* Long enough for every resting daemon to learn of a change. */
#define NO_REST_NS (30 * NS_PER_S)

int standing_admit(struct xlator *export_, const struct dict *handshake)
{
    const struct ipc_args in = { .op = STANDING_GET };
    struct standing standing = { 0 };
    struct ipc_reply out = { 0 };

    if (peer_is_mortar(handshake))
        return 0;
    int ret = fop_ipc(export_, &(struct call){ .pid = PID_SELF_HEAL }, &in, &out);
    bool is_known = ret >= 0 && standing_from_dict(out.xdata, &standing) == 0;
    ipc_reply_fini(&out);
    return ret == -ENOMEM || (is_known && standing.state != STANDING_FILLED) ? -EAGAIN : 0;
}

int standing_announce_mount(struct xlator *export_, struct dict *answer)
{
    const struct ipc_args in = { .op = STANDING_GET };
    struct ipc_reply out = { 0 };
    int64_t mount = 0;
    int ret = fop_ipc(export_, &(struct call){ .pid = PID_SELF_HEAL }, &in, &out);

    if (ret >= 0 && dict_get_int(out.xdata, STANDING_MOUNT_KEY, &mount) == 0)
        ret = dict_set_int(answer, STANDING_MOUNT_KEY, mount);
    ipc_reply_fini(&out);
    return ret == -ENOMEM ? ret : 0;
}

static void disconnect_other(struct rpc_conn *conn, void *arg)
{
    if (rpc_conn_user(conn) != arg)
        rpc_conn_close(conn);
}

static int set(struct session *session, struct call *call, const struct ipc_args *in,
               const struct standing *before)
{
    struct server *server = session->server->state;
    struct ipc_reply out = { 0 };
    struct standing next;

    if (standing_from_dict(in->xdata, &next) < 0)
        return -EINVAL;
    server->stamp.set_ns = env_now_ns();
    bool had_changed = next.stamp > before->stamp &&
                       atomic_exchange(&server->stamp.has_changed, false);
    int ret = graph_call(session->server->graph, &session->export_, call, FOP_IPC, in, &out);
    ipc_reply_fini(&out);
    if (had_changed && ret < 0)
        server->stamp.has_changed = true;
    else if (had_changed)
        server->stamp.raised_ns = env_now_ns();
    if (ret < 0 || next.state == before->state)
        return ret;
    log_warn(session->server, 0, "brick %s was %s and is %s now", session->brick,
             standing_state_name(before->state), standing_state_name(next.state));
    if (next.state == STANDING_SUSPECT) /* clients read the standing when they connect */
        rpc_server_each(server->rpc, disconnect_other, session);
    return 0;
}

static int serve_command(struct session *session, struct call *call, const struct ipc_args *in,
                         struct ipc_reply *out)
{
    const struct stamp_clock *clock = &((struct server *)session->server->state)->stamp;
    const struct ipc_args get = { .op = STANDING_GET };
    struct standing now;

    if (in->op == STANDING_SET && call->pid != PID_SELF_HEAL)
        return -EPERM;
    int ret = graph_call(session->server->graph, &session->export_, call, FOP_IPC, &get, out);
    if (ret < 0 || standing_from_dict(out->xdata, &now) < 0)
        return ret < 0 ? ret : -EOPNOTSUPP;
    if (in->op == STANDING_SET)
        return set(session, call, in, &now);
    if (clock->has_changed && env_now_ns() >= clock->raised_ns + STAMP_PAUSE_NS)
        return dict_set_int(out->xdata, STANDING_STAMP_DUE_KEY, 1);
    return 0;
}

/* A translator that has work for the heal daemon objects with EBUSY. */
static int serve_rest(struct session *session, struct call *call, const struct ipc_args *in,
                      struct ipc_reply *out)
{
    const struct stamp_clock *clock = &((struct server *)session->server->state)->stamp;

    if (call->pid != PID_SELF_HEAL)
        return -EPERM;
    if (clock->has_changed || env_now_ns() < clock->set_ns + NO_REST_NS)
        return -EBUSY;
    session->is_resting = true; /* before a lock request can overtake this one */
    const int ret = graph_call(session->server->graph, &session->export_, call, FOP_IPC, in, out);
    return ret == -EBUSY ? ret : 0;
}

static int serve_timed_sync(struct session *session, const struct ipc_args *in)
{
    int64_t is_timed;
    const int ret = dict_get_int(in->xdata, TIMED_SYNC_KEY, &is_timed);

    if (ret == 0)
        session->has_timed_sync = is_timed != 0;
    return ret;
}

int standing_stage(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct stamp_clock *clock = &((struct server *)session->server->state)->stamp;
    const struct ipc_args *ipc = args;

    if (op == FOP_IPC && ipc->op == STANDING_GET && dict_get(ipc->xdata, OMIT_KEY))
        return omission_serve(session, ipc, reply);
    if (op == FOP_IPC && ipc->op == STANDING_GET && dict_get(ipc->xdata, TIMED_SYNC_KEY))
        return serve_timed_sync(session, ipc);
    if (op == FOP_IPC && (ipc->op == STANDING_GET || ipc->op == STANDING_SET))
        return serve_command(session, call, ipc, reply);
    if (op == FOP_IPC && ipc->op == STANDING_REST)
        return serve_rest(session, call, ipc, reply);
    if (fop_info[op].modifies != MODIFIES_NOTHING && !clock->has_changed)
        clock->has_changed = true;
    return stage_next(STAGE_STANDING, session, call, op, args, reply);
}
