/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/link.h"

#include <errno.h>
#include <fcntl.h>

#include "fop/caller.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "graph/locks/watch.h"
#include "xlators/protocol/client/connection/exchange.h"

enum {
    SET_LK_VER = 4
};
#define LOOK_NS (250 * NS_PER_MS)   /* a caller that waits is looked at so often: it may leave */
#define HEARTBEAT_NS (2 * NS_PER_S) /* a brick that keeps sessions hears from us so often */
#define SILENCE_NS (4 * NS_PER_S)   /* and is tried anew when it says nothing: that is cheap */
#define CLOSE_HEARTBEAT_NS (800 * NS_PER_MS) /* the same two after remote_watch_closely */
#define CLOSE_SILENCE_NS (2500 * NS_PER_MS)
#define MOMENT_NS (10 * NS_PER_MS) /* doubled each time, up to LOOK_NS */

void remote_set_heartbeat(struct remote *remote)
{
    HOLD(&remote->mutex);
    if (remote->is_watched_closely)
        rpc_client_set_heartbeat(remote->rpc, CLOSE_HEARTBEAT_NS, CLOSE_SILENCE_NS);
    else
        rpc_client_set_heartbeat(remote->rpc, remote->has_session ? HEARTBEAT_NS : 0, SILENCE_NS);
}

void remote_watch_closely(struct remote *remote)
{
    if (remote->is_watched_closely || atomic_exchange(&remote->is_watched_closely, true))
        return;
    remote_set_heartbeat(remote);
    rpc_client_stay_heard(remote->rpc);
}

void remote_rest(struct remote *remote)
{
    if (!remote->uses_locks)
        rpc_client_rest(remote->rpc);
    remote->is_watched_closely = false;
    remote->brick.watched = 0;
}

void remote_disconnect(struct xlator *xl, uint32_t connection)
{
    struct remote *remote = xl->state;
    HOLD(&remote->mutex);
    if (connection && rpc_client_generation(remote->rpc) == connection)
        rpc_client_disconnect(remote->rpc);
}

/* -EAGAIN: it cannot hear it just now. */
int remote_set_lock_version(struct remote *remote, uint32_t version, uint64_t until_ns,
                            uint32_t generation)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3, .pid = (int32_t)env_pid() };
    AUTO(rpc_call) call = NULL;

    assert(generation != 0);
    call = rpc_call_new(remote->rpc, RPC_HANDSHAKE_PROGRAM, RPC_HANDSHAKE_VERSION, SET_LK_VER,
                        &cred);
    if (!call)
        return -ENOMEM;
    call->until_ns = until_ns;
    call->generation = generation;
    writer_str(rpc_call_writer(call), remote->identity);
    writer_u32(rpc_call_writer(call), version);
    int ret = rpc_call_run(call);
    return ret == -EREMOTEIO && call->accept == RPC_SYSTEM_ERR ? -EAGAIN : ret;
}

/* --- changes under locks -------------------------------------------------------------------------
 * A brick gives a lock away only after the holder's connection has ended. The changes under that
 * lock may go to other sets, so their bricks must end their connections too, and earlier. */

static struct lock_watch *watch_of(const struct remote *remote)
{
    const struct graph *graph = remote->xl->graph;

    return graph ? lock_watch_of(graph->inodes) : NULL;
}

void remote_doubt_locks(struct remote *remote)
{
    struct lock_watch *watch = watch_of(remote);

    if (watch && remote->uses_locks)
        watch->doubts++;
}

/* Not marks, syncs and unlocks, which must complete a change that has begun. */
static bool is_programs_change(const struct call *call, enum fop op, const void *args)
{
    if (op == FOP_OPEN)
        return call->pid >= 0 && (((const struct open_args *)args)->flags & O_TRUNC);
    return call->pid >= 0 && fop_info[op].modifies != MODIFIES_NOTHING && op != FOP_XATTROP &&
           op != FOP_FXATTROP;
}

static bool has_other_sets(const struct xlator *xl)
{
    for (; xl->parent_count > 0; xl = xl->parents[0])
        if (xl->parents[0]->type->spreads_files && xl->parents[0]->child_count > 1)
            return true;
    return false;
}

/* A brick ends a silent connection after 3.5 s once it has carried a request for an internal lock.
 * This one changes nothing. Any pause before it has gone unnoticed. */
static int ask_to_be_watched(struct remote *remote, struct lock_watch *watch, uint32_t generation)
{
    AUTO(inode) root = inode_get(remote->xl->graph->inodes, &gfid_root);
    const struct inodelk_args args = { .inode = root,
                                       .cmd = LK_SETLK,
                                       .type = RANGE_UNLOCK,
                                       .lock.type = RANGE_UNLOCK,
                                       .domain = CHECK_LOCKS_KEY };
    struct inodelk_reply reply = { 0 };
    struct call call = { .pid = PID_NO_ROOT_SQUASH };
    enum fate fate;

    if (!root)
        return -ENOMEM;
    remote_watch_closely(remote);
    const int ret = remote_exchange(remote, &call, FOP_INODELK, &args, NULL, generation, &reply,
                                    &fate);
    inodelk_reply_fini(&reply);
    if (fate != ANSWERED) /* the connection has ended, so the change cannot be sent either */
        return remote_was_refused(remote, generation, ret) ? ret : 0;
    if (ret == -ENOMEM || ret == -FOP_OUTDATED)
        return ret;
    watch->doubts++;
    remote->brick.watched = generation;
    return 0;
}

int remote_admit_change(struct remote *remote, const struct call *call, enum fop op,
                        const void *args, uint32_t generation)
{
    struct lock_watch *watch = watch_of(remote);

    if (!watch || !is_programs_change(call, op, args))
        return 0;
    if (remote->brick.watched != generation && remote->has_session && has_other_sets(remote->xl)) {
        const int ret = ask_to_be_watched(remote, watch, generation);
        if (ret < 0)
            return ret;
    }
    return watch->admit(watch->arg, call,
                        op == FOP_COPY_FILE_RANGE ? ((const struct copy_file_range_args *)args)->out
                                                  : fop_subject_fd(op, args));
}

/* --- callers ---------------------------------------------------------------------------------- */

static bool is_leaving(const struct call *call, bool can_interrupt)
{
    if (can_interrupt && call->cancel) {
        HOLD(&call->cancel->guard);
        if (call->cancel->cancelled || call->cancel->taken_back)
            return true;
    }
    return caller_is_dying(call);
}

/* The generation comes first: the rest was there before it. */
struct visit remote_visit(const struct remote *remote)
{
    struct visit visit = { .generation = remote->generation };
    visit.era = remote->era;
    visit.boot = remote->boot;
    return visit;
}

/* One look at the state, and a little wait. 1: not yet. */
static int wait_once(struct remote *remote, const struct call *call, struct visit *ret_visit)
{
    HOLD(&remote->mutex);
    uint64_t now = env_now_ns(), until_ns = remote->patience_ns;
    *ret_visit = remote_visit(remote);
    if (ret_visit->generation)
        return 0;
    if (call->deadline_ns)
        until_ns = MIN(until_ns, call->deadline_ns);
    if (remote->is_stopping || now >= until_ns)
        return -ENOTCONN;
    int ret = fcond_wait_until(&remote->changed, &remote->mutex, "reconnect",
                               MIN(until_ns, now + LOOK_NS));
    (void)ret; /* woken or late: both mean, look again */
    return 1;
}

int remote_wait_serving(struct remote *remote, const struct call *call, bool can_interrupt,
                        struct visit *ret_visit)
{
    *ret_visit = remote_visit(remote);
    if (ret_visit->generation)
        return 0;
    int ret;
    while ((ret = wait_once(remote, call, ret_visit)) > 0)
        if (is_leaving(call, can_interrupt))
            return -EINTR;
    return ret;
}

int remote_wait_moment(const struct call *call, bool can_interrupt, struct moments *moments)
{
    uint64_t now_ns = env_now_ns(), until_ns;

    if (!moments->until_ns)
        *moments = (struct moments){ now_ns + PATIENCE_NS, MOMENT_NS };
    until_ns = call->deadline_ns ? MIN(moments->until_ns, call->deadline_ns) : moments->until_ns;
    if (now_ns >= until_ns)
        return -ENOTCONN;
    if (is_leaving(call, can_interrupt))
        return -EINTR;
    env_sleep(moments->next_ns);
    moments->next_ns = MIN(2 * moments->next_ns, LOOK_NS);
    return 0;
}
