/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/calls/request.h"

#include <errno.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "fop/rename_flags.h"
#include "xlators/protocol/client/calls/expiry.h"
#include "xlators/protocol/client/calls/names.h"
#include "xlators/protocol/client/connection/lineage.h"
#include "xlators/protocol/client/files/unsynced.h"
#include "xlators/protocol/client/locks/left_lock.h"
#include "xlators/protocol/client/locks/locks.h"

static int fd_numbers(struct remote *remote, const struct call *call, enum fop op, const void *args,
                      uint32_t generation, int64_t numbers[2])
{
    if (op == FOP_COPY_FILE_RANGE) {
        const struct copy_file_range_args *in = args;
        int ret = remote_fd_number(remote, call, op, in->in, generation, &numbers[0]);
        return ret < 0 ? ret : remote_fd_number(remote, call, op, in->out, generation, &numbers[1]);
    }
    struct fd *fd = fop_subject_fd(op, args);
    if (!fd || fop_new_fd(op, (void *)(uintptr_t)args))
        return 0;
    return remote_fd_number(remote, call, op, fd, generation, &numbers[0]);
}

/* A file was opened: remembers its number. Failing here leaves nothing open at the brick. */
static int keep_fd(struct remote *remote, const struct call *call, struct fd *fd, bool is_dir,
                   int64_t number, uint32_t generation)
{
    int ret = remote_fd_add(remote, call, fd, is_dir, number, generation);
    if (ret < 0)
        remote_send_release(remote, fd_gfid(fd), number, is_dir, generation);
    return ret;
}

static int keep_created(struct remote *remote, const struct call *call,
                        const struct create_args *in, const struct create_reply *out,
                        uint32_t generation)
{
    AUTO(inode) inode = inode_get(remote->xl->graph->inodes, &out->stat.gfid);
    if (!inode) {
        remote_send_release(remote, &out->stat.gfid, out->fd, false, generation);
        return -ENOMEM;
    }
    fd_bind(in->fd, inode);
    return keep_fd(remote, call, in->fd, false, out->fd, generation);
}

/* What has to be remembered of a success. */
static int keep_answer(struct remote *remote, struct call *call, enum fop op, const void *args,
                       const void *reply, const struct visit *visit, enum fate *ret_fate)
{
    const struct lk_args *lk = args;
    switch (op) {
    case FOP_OPEN:
        return keep_fd(remote, call, ((const struct open_args *)args)->fd, false,
                       ((const struct open_reply *)reply)->fd, visit->generation);
    case FOP_OPENDIR:
        return keep_fd(remote, call, ((const struct opendir_args *)args)->fd, true,
                       ((const struct opendir_reply *)reply)->fd, visit->generation);
    case FOP_CREATE:
        return keep_created(remote, call, args, reply, visit->generation);
    case FOP_LK:
        if (lk->cmd == LK_GETLK || lk->lock.type == RANGE_UNLOCK)
            return 0;
        const int ret = remote_lock_granted(remote, call, lk, visit);
        if (ret == -EAGAIN)
            *ret_fate = LOST;
        return ret < 0 ? -ENOLCK : 0; /* not as if the brick had refused it: that takes a moment */
    default:
        return 0;
    }
}

static int exchange(struct remote *remote, struct call *call, enum fop op, const void *args,
                    const int64_t numbers[2], struct visit *visit, void *reply, enum fate *ret_fate)
{
    struct exchange sent;

    if (lock_may_wait(op, args))
        return left_lock_exchange(remote, call, op, args, numbers, visit, reply, ret_fate);
    *ret_fate = ANSWERED;
    const int ret = exchange_begin(remote, call, op, args, numbers, visit->generation, &sent);
    if (ret < 0)
        return ret;
    return exchange_end(remote, call, op, &sent, rpc_call_run(sent.rpc_call), visit, reply,
                        ret_fate);
}

static int send_request(struct remote *remote, struct call *call, enum fop op, const void *args,
                        void *reply, struct visit *visit, enum fate *ret_fate)
{
    union fop_args stamped;
    AUTO(dict) stamp = NULL;
    int64_t numbers[2] = { FD_NONE, FD_NONE };
    *ret_fate = ANSWERED;
    if (op == FOP_RENAME && !remote->has_session && rename_flags(args))
        return -EINVAL; /* a brick of others would not see them */
    if (op == FOP_LK && remote_lineage_refuses(remote, args))
        return -ENOLCK;
    int ret = fd_numbers(remote, call, op, args, visit->generation, numbers);
    if (ret == 0)
        ret = remote_expiry_check(remote, call, op, args, visit->generation, &stamp);
    if (stamp) {
        args = memcpy(&stamped, args, fop_info[op].args_size);
        *fop_args_xdata(op, &stamped) = stamp;
    }
    *ret_fate = ret == -ENOTCONN ? UNSENT : ANSWERED;
    if (ret == -EBADFD && is_giving_up(op, args)) { /* the brick may have kept other locks */
        numbers[0] = remote_fd_number_to_unlock(remote, fop_subject_fd(op, args),
                                                visit->generation);
        if (numbers[0] == FD_NONE)
            return 0;
        ret = 0;
    }
    if (ret < 0)
        return ret;
    int result = exchange(remote, call, op, args, numbers, visit, reply, ret_fate);
    if (result == -ETIME && stamp)
        remote_expiry_missed(remote);
    if (result == -EBADFD && numbers[0] >= 0 && remote->has_session &&
        remote_fd_renew(remote, fop_subject_fd(op, args), numbers[0], visit->generation))
        *ret_fate = UNSENT; /* as good as */
    if (result < 0)
        return result;
    remote_note_names(remote, op, args, reply);
    if (!call->fail_fast)
        unsynced_note(remote, op, args, visit->boot);
    ret = keep_answer(remote, call, op, args, reply, visit, ret_fate);
    if (ret < 0)
        fop_reply_fini(op, reply);
    return ret < 0 ? ret : result;
}

int attempt_send(const struct attempt *attempt, const void *args)
{
    return send_request(attempt->remote, attempt->call, attempt->op, args, attempt->reply,
                        attempt->visit, attempt->fate);
}
