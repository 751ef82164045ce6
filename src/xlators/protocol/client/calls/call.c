/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An operation's way to the brick and back: one function for all of them, the table does the rest.
 * */
#include "xlators/protocol/client/calls/call.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/first_try.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "fop/proxied_locks.h"
#include "fop/write_flags.h"
#include "xlators/protocol/client/calls/bulk.h"
#include "xlators/protocol/client/calls/judge.h"
#include "xlators/protocol/client/files/unsynced.h"
#include "xlators/protocol/client/locks/left_lock.h"
#include "xlators/protocol/client/locks/locks.h"

enum { LOSSES_MAX = 8 }; /* of one request that is no wait: it may be what ends the brick */
enum { APPEND_ID_BYTES = 32 }; /* session, number, lowest number without an answer */
enum { MOVING_FLAGS = 8 | 32 }; /* FALLOC_FL_COLLAPSE_RANGE, FALLOC_FL_INSERT_RANGE */
#define APPEND_KEY "mortar.append"
#define FLUSH_NS (NS_PER_S)

static bool is_append(const struct writev_args *args)
{
    return write_appends(args->fd->flags, args->flags);
}

/* --- when the answer is lost ------------------------------------------------------------------ */

static bool overlaps(const struct copy_file_range_args *in)
{
    return gfid_equal(fd_gfid(in->in), fd_gfid(in->out)) &&
           in->in_offset < in->out_offset + in->size && in->out_offset < in->in_offset + in->size;
}

/* Whether a request without an answer may be sent again on the next connection: where doing it
 * twice is doing it once, or where it can be told whether it was done. */
static bool may_replay(const struct remote *remote, enum fop op, const void *args)
{
    switch (op) {
    case FOP_WRITEV: /* one of our bricks knows an append by its id */
        return !is_append(args) ||
               (remote->has_session &&
                dict_get(((const struct writev_args *)args)->xdata, APPEND_KEY));
    case FOP_FALLOCATE:
        return !(((const struct fallocate_args *)args)->flags & MOVING_FLAGS);
    case FOP_COPY_FILE_RANGE:
        return !overlaps(args);
    case FOP_LK: /* its owner has it already, if it was granted */
        return true;
    case FOP_FSETXATTR:
        return ((const struct fsetxattr_args *)args)->flags == 0;
    default:
        return fop_info[op].replay == REPLAY_AGAIN || judge_can(op, args);
    }
}

/* The second time there may be nothing left to remove; the first time there was. */
static bool is_removed(enum fop op, int ret)
{
    return ret == -ENODATA && (op == FOP_REMOVEXATTR || op == FOP_FREMOVEXATTR);
}

/* Doing a change twice is doing it once, unless somebody else changed the same in between. So our
 * bricks are told which request it was the first time, and answer again what they did then. args
 * move into copy; *ret_xdata is the caller's, and in it. Without memory it is done again. */
static void name_first_try(enum fop op, const void **args, uint32_t xid, union fop_args *copy,
                           struct dict **ret_xdata)
{
    if (*ret_xdata || !is_remembered(op, *args))
        return;
    struct dict *xdata = dict_copy(*fop_args_xdata(op, *args));
    if (!xdata || dict_set_uint(xdata, FIRST_TRY_KEY, xid) < 0) {
        dict_unref(xdata);
        return;
    }
    memcpy(copy, *args, fop_info[op].args_size);
    *args = copy;
    *ret_xdata = *fop_args_xdata(op, copy) = xdata;
}

/* The brick's memory of appends does not outlive its host's: nobody knows whether it was done. */
static bool is_forgotten(enum fop op, const void *args, uint32_t boot, const struct visit *visit)
{
    return op == FOP_WRITEV && is_append(args) && boot != visit->boot;
}

/* Whether a request that was lost, and then refused for an outdated graph, may run under the next
 * graph. If the first try had changed the file, the brick would have given its result. */
static bool may_start_over(enum fop op, const void *args, bool is_same_session)
{
    if (op == FOP_WRITEV && is_append(args))
        return is_same_session;
    return fop_info[op].modifies == MODIFIES_NOTHING || fop_info[op].replay == REPLAY_AGAIN;
}

/* A fail-fast call. The connection ends whenever the outcome is unknown, so that the brick releases
 * any internal lock that the request may have taken or failed to release. */
static int run_once(struct remote *remote, struct call *call, enum fop op, const void *args,
                    void *reply, struct visit *visit)
{
    enum fate fate;
    int ret;
    *visit = remote_visit(remote);
    if (!visit->generation || (call->connection && call->connection != visit->generation))
        return -ENOTCONN;
    do /* the descriptor was reopened, which happens once per connection */
        ret = remote_attempt(remote, call, op, args, reply, visit, &fate);
    while (ret == -EBADFD && fate == UNSENT);
    if (fate == ANSWERED && ret != -ENOTCONN)
        return ret;
    remote_disconnect(remote->xl, visit->generation);
    return -ENOTCONN;
}

/* *visit: the latest connection that it was tried on; its generation is 0 where there is none. */
static int run_on(struct remote *remote, struct call *call, enum fop op, const void *args,
                  void *reply, struct visit *visit)
{
    uint32_t boot = 0, era = 0; /* at which it was lost */
    struct moments moments = { 0 };
    union fop_args again;
    AUTO(dict) xdata = NULL;
    if (call->fail_fast)
        return run_once(remote, call, op, args, reply, visit);
    for (unsigned losses = 0;;) {
        enum fate fate;
        int ret = remote_wait_serving(remote, call, lock_may_wait(op, args), visit);
        if (ret == 0 && losses && !may_replay(remote, op, args)) /* it is another brick now */
            ret = -ENOTCONN;
        if (ret == 0 && losses && is_forgotten(op, args, boot, visit))
            ret = -EIO;
        if (ret < 0)
            return ret;
        if (losses && judge_can(op, args))
            ret = judge_again(remote, call, op, args, reply, visit, &fate);
        else
            ret = remote_attempt(remote, call, op, args, reply, visit, &fate);
        if (ret == -FOP_OUTDATED && losses && !may_start_over(op, args, era == visit->era))
            return -ENOTCONN;
        if (fate == ANSWERED)
            return losses && is_removed(op, ret) ? 0 : ret;
        bool was_refused = remote_was_refused(remote, visit->generation, ret);
        if (fate == LOST && (!may_replay(remote, op, args) ||
                             (++losses >= LOSSES_MAX && !lock_may_wait(op, args))))
            return ret;
        if (fate == LOST) {
            boot = visit->boot;
            era = era ? era : visit->era;
            name_first_try(op, &args, visit->xid, &again, &xdata);
        }
        if (was_refused) {
            losses -= losses > 1; /* that does not end it */
            ret = remote_wait_moment(call, lock_may_wait(op, args), &moments);
            if (ret < 0)
                return ret;
        } else
            moments = (struct moments){ 0 };
        count_add(&remote->replays, 1);
        fiber_yield(); /* to who has to notice the connection's end */
    }
}

static int run(struct remote *remote, struct call *call, enum fop op, const void *args, void *reply)
{
    struct visit visit;
    return run_on(remote, call, op, args, reply, &visit);
}

/* --- appends ---------------------------------------------------------------------------------- */

/* An append that is sent again would append again: our bricks are told which one it is, and from
 * which one on there may be questions. */
struct append {
    TAILQ_ENTRY(append) link;
    uint64_t number;
};

static void begin_append(struct remote *remote, struct append *append, uint8_t id[APPEND_ID_BYTES])
{
    HOLD(&remote->mutex);
    append->number = ++remote->append_count;
    TAILQ_INSERT_TAIL(&remote->appends, append, link);
    const uint64_t numbers[2] = { htobe64(append->number),
                                  htobe64(TAILQ_FIRST(&remote->appends)->number) };
    memcpy(id, &remote->session, sizeof(remote->session));
    memcpy(id + sizeof(remote->session), numbers, sizeof(numbers));
}

static void end_append(struct remote *remote, struct append *append)
{
    HOLD(&remote->mutex);
    TAILQ_REMOVE(&remote->appends, append, link);
}

static int run_append(struct remote *remote, struct call *call, const struct writev_args *args,
                      struct writev_reply *reply)
{
    struct writev_args in = *args;
    struct append append;
    uint8_t id[APPEND_ID_BYTES];
    AUTO(dict) xdata = dict_copy(args->xdata);
    if (!xdata)
        return -ENOMEM;
    begin_append(remote, &append, id);
    int ret = dict_set_bytes(xdata, APPEND_KEY, id, sizeof(id));
    in.xdata = xdata;
    if (ret == 0)
        ret = run(remote, call, FOP_WRITEV, &in, reply);
    end_append(remote, &append);
    return ret;
}

/* --- removed attributes ----------------------------------------------------------------------- */

/* -ENODATA: there is none. Asked before a user's attribute is removed, because a second try could
 * not tell whether there had ever been one. */
static int look_for_attribute(struct remote *remote, struct call *call, enum fop op,
                              const void *args)
{
    const struct removexattr_args *remove = args;
    const struct fremovexattr_args *fremove = args;
    const char *name = op == FOP_REMOVEXATTR ? remove->name : fremove->name;
    struct getxattr_reply found = { 0 };
    struct fgetxattr_reply ffound = { 0 };
    int ret;
    if (!name || strncmp(name, "user.", 5) != 0)
        return 0;
    if (op == FOP_REMOVEXATTR) {
        const struct getxattr_args get = { .inode = remove->inode, .name = name };
        ret = run(remote, call, FOP_GETXATTR, &get, &found);
    } else {
        const struct fgetxattr_args get = { .fd = fremove->fd, .name = name };
        ret = run(remote, call, FOP_FGETXATTR, &get, &ffound);
    }
    getxattr_reply_fini(&found);
    fgetxattr_reply_fini(&ffound);
    return ret == -ENODATA ? ret : 0;
}

/* --- syncs ------------------------------------------------------------------------------------ */

/* FSYNC and FSYNCDIR. */
static int run_fsync(struct remote *remote, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct fd *fd = fop_subject_fd(op, args);
    unsynced_begin(remote, fd);
    int ret = run(remote, call, op, args, reply);
    unsynced_end(remote, fd, ret >= 0);
    /* With fail_fast, changes from before the brick became a replica: the set reports it. */
    const int loss = ret < 0 || call->fail_fast ? 0 : fd_take_loss(fd);
    if (!loss)
        return ret;
    fop_reply_fini(op, reply);
    return loss;
}

/* --- locks and the end of files --------------------------------------------------------------- */

/* With what has to be made good when it fails. */
static int run_lock(struct remote *remote, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct lock_request request;
    struct visit visit;
    remote_lock_begin(remote, &request, call, fop_subject_fd(op, args), args);
    int ret = run_on(remote, call, op, args, reply, &visit);
    return remote_lock_end(remote, &request, op, visit.generation, ret);
}

/* On a Mortar brick a FLUSH only releases the caller's locks, and it has none that we know of; or
 * it announces the end of the open file's own (features/locks/closing.c). */
static bool is_flush_needless(struct remote *remote, const struct flush_args *args)
{
    const struct remote_fd *rfd = slot_get(&args->fd->slots, remote->xl);

    HOLD(&remote->mutex);
    return remote->has_session && !args->xdata &&
           !(rfd && remote_locks_use_locked(remote, rfd)) &&
           remote->doubt_count == 0 && LIST_EMPTY(&remote->lock_requests) &&
           LIST_EMPTY(&remote->left_locks);
}

/* Who has no locks has nothing to tell the brick that could not wait: where that is away or does
 * not answer, close(2) succeeds, and with it every fork that closes files. */
static int run_flush(struct remote *remote, const struct call *caller,
                     const struct flush_args *args, struct flush_reply *reply, bool ends_wide_lock)
{
    struct call call = *caller;
    struct visit visit = remote_visit(remote);
    enum fate fate = UNSENT;
    int ret = 0;
    if (remote_locks_flushed(remote, &call, args->fd) || ends_wide_lock)
        return run_lock(remote, &call, FOP_FLUSH, args, reply);
    if (is_flush_needless(remote, args))
        return 0;
    if (call.fail_fast)
        return run(remote, &call, FOP_FLUSH, args, reply);
    uint64_t until_ns = env_now_ns() + FLUSH_NS;
    call.deadline_ns = call.deadline_ns ? MIN(call.deadline_ns, until_ns) : until_ns;
    if (visit.generation)
        ret = remote_attempt(remote, &call, FOP_FLUSH, args, reply, &visit, &fate);
    return fate == ANSWERED && ret != -ETIMEDOUT ? ret : 0;
}

/* GlusterFS's brick keeps no proof for an NFS client's reclaim. It grants it as a new lock, which
 * stays until the client unlocks it. */
static int end_lock(const struct remote *remote, const struct lk_args *args, int ret)
{
    const bool is_unproved = ret >= 0 && !remote->has_session;

    return is_unproved && dict_get(args->xdata, PROXIED_RECLAIM_KEY) ? -EBUSY : ret;
}

/* A brick that does not hear from us lets others have our locks. */
static void watch_locks(struct remote *remote)
{
    if (!atomic_exchange(&remote->uses_locks, true))
        rpc_client_stay_heard(remote->rpc);
}

int remote_send_lock(struct remote *remote, struct call *call, enum fop op, const void *args,
                     void *reply, bool ends_wide_lock)
{
    if (op == FOP_FLUSH)
        return run_flush(remote, call, args, reply, ends_wide_lock);
    if (!is_giving_up(op, args))
        watch_locks(remote);
    else if (remote_lock_dropped(remote, call, args) < 0)
        return -ENOLCK;
    return end_lock(remote, args, run_lock(remote, call, op, args, reply));
}

int remote_call(struct remote *remote, struct call *call, enum fop op, const void *args,
                void *reply)
{
    if (op == FOP_NAMELINK) /* kills genuine bricks, and nobody needs it */
        return -EOPNOTSUPP;
    if ((op == FOP_FSYNC || op == FOP_FSYNCDIR) &&
        dict_get(*fop_args_xdata(op, args), IF_UNSYNCED_KEY))
        return unsynced_is_pending(remote, fop_subject(op, args)) ? -ENOTCONN : 0;
    if (op == FOP_IPC && ((const struct ipc_args *)args)->op == STANDING_REST)
        remote_rest(remote);
    else if (call->fail_fast)
        remote_watch_closely(remote);
    if (op == FOP_WRITEV && is_append(args) && remote->has_session && !call->fail_fast)
        return run_append(remote, call, args, reply);
    if ((op == FOP_REMOVEXATTR || op == FOP_FREMOVEXATTR) && !call->fail_fast &&
        look_for_attribute(remote, call, op, args) < 0)
        return -ENODATA;
    if ((op == FOP_FSYNC || op == FOP_FSYNCDIR) &&
        (!call->fail_fast || slot_get(&fop_subject_fd(op, args)->inode->slots, remote->xl)) &&
        !dict_get(*fop_args_xdata(op, args), ORDERING_KEY))
        return run_fsync(remote, call, op, args, reply);
    if (fop_info[op].class_ == CLASS_LOCK)
        remote_watch_closely(remote);
    return run(remote, call, op, args, reply);
}
