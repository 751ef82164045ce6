/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An operation's way to the brick and back: one function for all of them, the table does the rest.
 * */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "core/env.h"
#include "core/guards.h"
#include "fop/caller.h"
#include "fop/cluster_keys.h"
#include "fop/compressed.h"
#include "fop/first_try.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "fop/proxied_locks.h"
#include "fop/rename_flags.h"
#include "fop/write_flags.h"
#include "rpc/dict_wire.h"
#include "xlators/protocol/client/calls/expiry.h"
#include "xlators/protocol/client/cache/leased_io.h"
#include "xlators/protocol/client/connection/lineage.h"
#include "xlators/protocol/client/state/remote.h"

enum { PROC_RELEASE = 41, PROC_RELEASEDIR = 42 };
enum { READ_REPLY_FIXED = 172, READ_REPLY_SIZE_AT = 160 }; /* spec/wire.md 1.4 */
enum { LOSSES_MAX = 8 }; /* of one request that is no wait: it may be what ends the brick */
enum { APPEND_ID_BYTES = 32 }; /* session, number, lowest number without an answer */
enum { MOVING_FLAGS = 8 | 32 }; /* FALLOC_FL_COLLAPSE_RANGE, FALLOC_FL_INSERT_RANGE */
#define APPEND_KEY "mortar.append"
#define FLUSH_NS (NS_PER_S)

/* --- credentials ------------------------------------------------------------------------------ */

static void fill_cred(const struct remote *remote, const struct call *call, struct rpc_cred *cred)
{
    cred->flavor = RPC_AUTH_V3;
    cred->pid = caller_process_of(call->pid);
    cred->uid = call->uid;
    cred->gid = call->gid;
    cred->flags = call->times | call->vouched;
    cred->ctime_nsec = call->ctime_nsec;
    cred->ctime_sec = call->ctime_sec;
    cred->group_count = MIN(call->group_count, (uint32_t)RPC_GROUPS_MAX);
    if (cred->group_count)
        memcpy(cred->groups, call->groups, cred->group_count * sizeof(cred->groups[0]));
    if (!remote->send_gids) { /* the brick looks the groups up by itself */
        cred->group_count = 1;
        cred->groups[0] = call->gid;
    }
    cred->lk_owner_bytes = call->owner.bytes;
    memcpy(cred->lk_owner, call->owner.data, MIN(call->owner.bytes, (uint32_t)RPC_LK_OWNER_MAX));
}

/* --- what the wire does not carry as it is ---------------------------------------------------- */

static uint32_t filter_flags(const struct remote *remote, uint32_t flags)
{
    return remote->filter_o_direct ? flags & ~(uint32_t)O_DIRECT : flags;
}

/* Arguments as they are sent: O_DIRECT filtered, a READ no larger than we can take. Returns args,
 * or copy filled in. */
static const void *sent_args(const struct remote *remote, enum fop op, const void *args,
                             union fop_args *copy)
{
    if (!remote->filter_o_direct && op != FOP_READV)
        return args;
    switch (op) {
    case FOP_OPEN:
        copy->open = *(const struct open_args *)args;
        copy->open.flags = filter_flags(remote, copy->open.flags);
        return &copy->open;
    case FOP_CREATE:
        copy->create = *(const struct create_args *)args;
        copy->create.flags = filter_flags(remote, copy->create.flags);
        return &copy->create;
    case FOP_WRITEV:
        copy->writev = *(const struct writev_args *)args;
        copy->writev.flags = filter_flags(remote, copy->writev.flags);
        return &copy->writev;
    case FOP_READV:
        copy->readv = *(const struct readv_args *)args;
        copy->readv.flags = filter_flags(remote, copy->readv.flags);
        copy->readv.size = MIN(copy->readv.size, (uint32_t)PAYLOAD_BYTES_MAX);
        return &copy->readv;
    default:
        return args;
    }
}

/* Whose lease the caller stands under goes among the extra data. args as above; *ret_xdata is the
 * caller's, and in them. */
static int add_lease_id(const struct call *call, enum fop op, const void **args,
                        union fop_args *copy, struct dict **ret_xdata)
{
    static const uint8_t none[LEASE_ID_BYTES];
    struct dict **xdata = fop_args_xdata(op, *args);

    if (memcmp(call->lease_id, none, sizeof(none)) == 0 || !xdata)
        return 0;
    *ret_xdata = dict_copy(*xdata);
    if (!*ret_xdata)
        return -ENOMEM;
    if (*args != copy)
        memcpy(copy, *args, fop_info[op].args_size);
    *args = copy;
    *fop_args_xdata(op, copy) = *ret_xdata;
    return dict_set_bytes(*ret_xdata, "lease-id", call->lease_id, LEASE_ID_BYTES);
}

static bool is_append(const struct writev_args *args)
{
    return write_appends(args->fd->flags, args->flags);
}

/* --- answers ---------------------------------------------------------------------------------- */

/* The inode that an answer brings along, where every success must bring one (spec/wire.md 9). */
static const struct iatt *answer_stat(enum fop op, const void *reply)
{
    switch (op) {
    case FOP_LOOKUP:
        return &((const struct lookup_reply *)reply)->stat;
    case FOP_CREATE:
        return &((const struct create_reply *)reply)->stat;
    case FOP_MKDIR:
        return &((const struct mkdir_reply *)reply)->stat;
    case FOP_MKNOD:
        return &((const struct mknod_reply *)reply)->stat;
    case FOP_SYMLINK:
        return &((const struct symlink_reply *)reply)->stat;
    default:
        return NULL;
    }
}

static bool payload_is_owned(const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->segs; i++)
        if (!payload->buf[i])
            return false;
    return true;
}

/* What no honest brick answers. */
static bool is_answer_sane(const struct call *call, enum fop op, const void *args,
                           const void *reply, int result)
{
    if (op == FOP_READV) {
        const struct readv_reply *read = reply;
        return (uint32_t)result == read->payload.bytes &&
               (call->landing || payload_is_owned(&read->payload));
    }
    if (op == FOP_WRITEV)
        return (uint32_t)result <= ((const struct writev_args *)args)->payload.bytes;
    if (op == FOP_OPEN)
        return ((const struct open_reply *)reply)->fd >= 0;
    if (op == FOP_OPENDIR)
        return ((const struct opendir_reply *)reply)->fd >= 0;
    if (op == FOP_CREATE)
        return ((const struct create_reply *)reply)->fd >= 0;
    return true;
}

static int check_answer(struct remote *remote, const struct call *call, enum fop op,
                        const void *args, void *reply, int result)
{
    if (result < 0)
        return result;
    if (!is_answer_sane(call, op, args, reply, result)) {
        guards_count(GUARD_INVALID_REPLY);
        log_error(remote->xl, 0, "%s sent an invalid %s reply: disconnecting",
                  rpc_client_peer(remote->rpc), fop_info[op].title);
        rpc_client_disconnect(remote->rpc);
        fop_reply_fini(op, reply);
        return -EIO;
    }
    const struct iatt *stat = answer_stat(op, reply);
    if (stat && (gfid_is_null(&stat->gfid) || (stat->mode & S_IFMT) == 0)) {
        guards_count(GUARD_INVALID_REPLY);
        log_warn(remote->xl, 0, "%s sent a %s reply without a gfid or type: the call fails",
                 rpc_client_peer(remote->rpc), fop_info[op].title);
        fop_reply_fini(op, reply);
        return -EINVAL;
    }
    return result;
}

/* --- one exchange ----------------------------------------------------------------------------- */

/* The peer's RPC layer refused the call: as if the connection had failed, says the protocol; except
 * that a procedure the brick does not have is no accident. A system error is want of memory, for
 * the call or for its answer (RFC 5531, 9): perhaps it was done. */
static int refused(struct remote *remote, enum fop op, int accept, enum fate *ret_fate)
{
    if (accept == RPC_PROC_UNAVAIL)
        return -EOPNOTSUPP;
    log_warn(remote->xl, 0, "%s refuses %s (%s %d)", rpc_client_peer(remote->rpc),
             fop_info[op].title, accept < 0 ? "denied" : "accept_stat", accept);
    if (accept == RPC_SYSTEM_ERR)
        *ret_fate = LOST;
    return -ENOTCONN;
}

static int decode_answer(struct remote *remote, const struct call *call, enum fop op,
                         const void *args, struct rpc_call *rpc_call, void *reply)
{
    int result = -EIO;
    int ret = fop_decode_reply(op, &rpc_call->body, &rpc_call->bulk, reply, &result);
    if (ret < 0) {
        guards_count(GUARD_INVALID_REPLY);
        log_error(remote->xl, ret, "cannot decode the reply of %s to %s: disconnecting",
                  rpc_client_peer(remote->rpc), fop_info[op].title);
        rpc_client_disconnect(remote->rpc);
        return -EIO;
    }
    if (op == FOP_READV && payload_is_compressed(((struct readv_reply *)reply)->xdata)) {
        log_error(remote->xl, 0, "%s sends compressed data: turn network.compression off",
                  rpc_client_peer(remote->rpc));
        fop_reply_fini(op, reply);
        return -EIO;
    }
    if (result == -FOP_OUTDATED && remote->xl->graph)
        topology_refused(remote->xl->graph);
    return check_answer(remote, call, op, args, reply, result);
}

/* Into the caller's memory, where he offers it and cannot leave before the answer. */
static void expect_data(struct rpc_call *rpc_call, const struct call *call,
                        const struct readv_args *args)
{
    const struct payload *landing = call->landing;
    rpc_call->bulk_fixed = READ_REPLY_FIXED;
    rpc_call->bulk_size_at = READ_REPLY_SIZE_AT;
    rpc_call->bulk_max = args->size;
    if (landing && !rpc_call->until_ns && landing->bytes >= args->size && args->size > 0)
        rpc_call_land(rpc_call, landing);
}

static void encode_request(struct rpc_call *rpc_call, enum fop op, const void *args,
                           const int64_t numbers[2])
{
    const struct writev_args *write = args;
    struct writev_args bare;
    if (op == FOP_WRITEV && dict_get(write->xdata, BULK_PAYLOAD_KEY)) {
        bare = *write;
        bare.payload.segs = bare.payload.bytes = 0;
        args = &bare;
    }
    fop_encode_args(op, args, numbers, rpc_call_writer(rpc_call));
    const struct payload *payload = fop_args_payload(op, args);
    if (payload)
        rpc_call_add_payload(rpc_call, payload);
}

static int exchange(struct remote *remote, struct call *call, enum fop op, const void *args,
                    const int64_t numbers[2], struct visit *visit, void *reply,
                    enum fate *ret_fate)
{
    uint32_t generation = visit->generation;
    static const int64_t no_numbers[2] = { FD_NONE, FD_NONE };
    struct rpc_cred cred;
    union fop_args copy;
    numbers = numbers ? numbers : no_numbers;
    *ret_fate = ANSWERED;
    if (call->owner.bytes > RPC_LK_OWNER_MAX)
        return -EINVAL;
    int rejoined;
    bool may_wait = lock_may_wait(op, args);
    if (may_wait && left_lock_rejoin(remote, call, op, args, numbers, generation, reply, &rejoined,
                                     ret_fate))
        return rejoined;
    fill_cred(remote, call, &cred);
    AUTO(rpc_call) rpc_call = rpc_call_new(remote->rpc, FOP_PROGRAM, FOP_VERSION,
                                           fop_info[op].procedure, &cred);
    if (!rpc_call)
        return -ENOMEM;
    AUTO(dict) xdata = NULL;
    args = sent_args(remote, op, args, &copy);
    int ret = add_lease_id(call, op, &args, &copy, &xdata);
    if (ret < 0)
        return ret;
    encode_request(rpc_call, op, args, numbers);
    rpc_call->until_ns = call->deadline_ns;
    if (op == FOP_READV)
        expect_data(rpc_call, call, args);
    rpc_call->generation = generation;
    count_add(&remote->calls, 1);
    ret = may_wait ? left_lock_run(remote, rpc_call, call, op, args, numbers, &cred)
                   : rpc_call_run(rpc_call);
    visit->xid = rpc_call_xid(rpc_call);
    if (ret == -EREMOTEIO)
        return refused(remote, op, rpc_call->accept, ret_fate);
    if (ret == -ENOTCONN)
        *ret_fate = rpc_call_was_sent(rpc_call) ? LOST : UNSENT;
    return ret < 0 ? ret : decode_answer(remote, call, op, args, rpc_call, reply);
}

int remote_exchange(struct remote *remote, struct call *call, enum fop op, const void *args,
                    const int64_t numbers[2], uint32_t generation, void *reply,
                    enum fate *ret_fate)
{
    struct visit visit = { .generation = generation };
    return exchange(remote, call, op, args, numbers, &visit, reply, ret_fate);
}

bool remote_was_refused(const struct remote *remote, uint32_t generation, int ret)
{
    return ret == -ENOTCONN && rpc_client_generation(remote->rpc) == generation;
}

int remote_insist(struct remote *remote, struct call *call, enum fop op, const void *args,
                  const int64_t numbers[2], uint32_t generation, void *reply)
{
    const struct call nobody = { 0 }; /* the connector's: no program waits */
    struct moments moments = { 0 };
    enum fate fate;
    for (;;) {
        int ret = remote_exchange(remote, call, op, args, numbers, generation, reply, &fate);
        if (fate != LOST || !remote_was_refused(remote, generation, ret))
            return ret;
        if (remote_wait_moment(&nobody, false, &moments) < 0)
            return -ENOMEM;
    }
}

static bool is_mount(const struct remote *remote)
{
    const char *kind = remote->xl->graph ? remote->xl->graph->client_kind : "";
    return !kind || strcmp(kind, "fuse") == 0;
}

void remote_send_release(struct remote *remote, const gfid_t *gfid, int64_t number, bool is_dir,
                         uint32_t generation)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3 };
    struct rpc_call *rpc_call = rpc_call_new(remote->rpc, FOP_PROGRAM, FOP_VERSION,
                                             is_dir ? PROC_RELEASEDIR : PROC_RELEASE, &cred);
    int ret = -ENOMEM;
    if (rpc_call) {
        rpc_call->generation = generation;
        /* Not where it may release a lock or lease, or the program may be about to disconnect. */
        rpc_call->may_linger = !remote->uses_locks && !remote->is_same_host && is_mount(remote);
        writer_gfid(rpc_call_writer(rpc_call), gfid);
        writer_u64(rpc_call_writer(rpc_call), (uint64_t)number);
        dict_encode(rpc_call_writer(rpc_call), NULL);
        ret = rpc_call_send(rpc_call);
    }
    if (ret == -ENOMEM)
        log_warn(remote->xl, ret, "file %lld stays open on %s until this client disconnects",
                 (long long)number, rpc_client_peer(remote->rpc));
}

/* --- an operation ----------------------------------------------------------------------------- */

static int fd_numbers(struct remote *remote, const struct call *call, enum fop op, const void *args,
                      uint32_t generation, int64_t numbers[2])
{
    if (op == FOP_COPY_FILE_RANGE) {
        const struct copy_file_range_args *in = args;
        int ret = remote_fd_number(remote, call, op, in->in, generation, &numbers[0]);
        return ret < 0 ? ret
                       : remote_fd_number(remote, call, op, in->out, generation, &numbers[1]);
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

static void note_entries(struct remote *remote, const struct fd *dir, const struct dirents *entries)
{
    for (const struct dirent_entry *entry = entries->first; entry; entry = entry->next)
        if (entry->stat && !gfid_is_null(&entry->stat->gfid))
            names_note(remote->names, fd_gfid(dir), entry->name, &entry->stat->gfid);
}

/* Without attributes in the reply it is the old name that tells which file was moved. */
static void note_rename(struct names *names, const struct rename_args *in, gfid_t moved)
{
    const gfid_t *from = &in->oldparent->gfid, *to = &in->newparent->gfid;
    gfid_t other;
    bool is_known = !gfid_is_null(&moved) || names_find(names, from, in->oldname, &moved);
    bool has_other = (rename_flags(in) & RENAME_EXCHANGE) &&
                     names_find(names, to, in->newname, &other) && !gfid_equal(&other, &moved);
    if (has_other)
        names_note(names, from, in->oldname, &other);
    else
        names_drop(names, from, in->oldname);
    if (is_known)
        names_note(names, to, in->newname, &moved);
    else
        names_drop(names, to, in->newname);
}

void remote_note_names(struct remote *remote, enum fop op, const void *args, const void *reply)
{
    const struct lookup_args *lookup = args;
    const struct link_args *link = args;
    const struct iatt *stat = answer_stat(op, reply);
    struct inode *parent = op == FOP_LOOKUP ? lookup->parent : stat ? fop_subject(op, args) : NULL;
    if (op == FOP_READDIRP)
        note_entries(remote, ((const struct readdirp_args *)args)->fd,
                     &((const struct readdirp_reply *)reply)->entries);
    else if (op == FOP_RENAME)
        note_rename(remote->names, args, ((const struct rename_reply *)reply)->stat.gfid);
    else if (op == FOP_LINK)
        names_note(remote->names, &link->newparent->gfid, link->newname, &link->inode->gfid);
    else if (parent)
        names_note(remote->names, &parent->gfid, fop_subject_name(op, args), &stat->gfid);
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

/* An unlock or a flush: fine where there is nothing left to give up. */
static bool is_giving_up(enum fop op, const void *args)
{
    return op == FOP_FLUSH ||
           (op == FOP_LK && ((const struct lk_args *)args)->lock.type == RANGE_UNLOCK &&
            ((const struct lk_args *)args)->cmd != LK_GETLK);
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
        numbers[0] = remote_fd_number_to_unlock(remote, fop_subject_fd(op, args), visit->generation);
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

int remote_attempt(struct remote *remote, struct call *call, enum fop op, const void *args,
                   void *reply, struct visit *visit, enum fate *ret_fate)
{
    struct attempt attempt = { remote, call, op, reply, visit, ret_fate };
    if (op == FOP_READV)
        return attempt_read(&attempt, args);
    return op == FOP_WRITEV ? attempt_write(&attempt, args) : attempt_send(&attempt, args);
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

static int end_flush(struct remote *remote, const struct flush_args *args,
                     struct flush_reply *reply, int ret)
{
    if (ret < 0 || !unsynced_is_lost(remote, args->fd))
        return ret;
    flush_reply_fini(reply);
    return -EIO;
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

static int send_lock(struct remote *remote, struct call *call, enum fop op, const void *args,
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

int remote_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    struct remote *remote = xl->state;
    int bytes;
    if (leased_io_try(remote, call, op, args, reply, &bytes))
        return bytes;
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
    if (op == FOP_FLUSH)
        return end_flush(remote, args, reply,
                         wide_locks_call(remote, call, op, args, reply, send_lock));
    if (op == FOP_LK)
        return wide_locks_call(remote, call, op, args, reply, send_lock);
    if (fop_info[op].class_ == CLASS_LOCK)
        remote_watch_closely(remote);
    return run(remote, call, op, args, reply);
}
