/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/exchange.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "core/guards.h"
#include "fop/caller.h"
#include "fop/compressed.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "fop/lock_keys.h"
#include "fop/mapping_mark.h"
#include "rpc/dict_wire.h"

enum {
    PROC_RELEASE = 41,
    PROC_RELEASEDIR = 42
};
enum {
    READ_REPLY_FIXED = 172,
    READ_REPLY_SIZE_AT = 160
}; /* spec/wire.md 1.4 */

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

/* A brick that does not know marks would take one for a lock, which could be in a program's way. */
static const struct lk_args *sent_lock(const struct remote *remote, const struct call *call,
                                       const struct lk_args *in, struct lk_args *copy)
{
    if (remote->knows_marks || !is_mapping_mark(&call->owner, in->lock.start) ||
        !dict_get(in->xdata, FLOCK_KEY))
        return in;
    *copy = *in;
    copy->type = copy->lock.type = RANGE_UNLOCK;
    return copy;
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

/* --- answers ---------------------------------------------------------------------------------- */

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

int exchange_begin(struct remote *remote, const struct call *call, enum fop op, const void *args,
                   const int64_t numbers[2], uint32_t generation, struct exchange *exchange)
{
    if (call->owner.bytes > RPC_LK_OWNER_MAX)
        return -EINVAL;
    const int refusal = remote_admit_change(remote, call, op, args, generation);
    if (refusal < 0)
        return refusal;
    fill_cred(remote, call, &exchange->cred);
    AUTO(rpc_call) rpc_call = NULL;
    rpc_call = rpc_call_new(remote->rpc, FOP_PROGRAM, FOP_VERSION, fop_info[op].procedure,
                            &exchange->cred);
    if (!rpc_call)
        return -ENOMEM;
    AUTO(dict) xdata = NULL;
    args = op == FOP_LK ? sent_lock(remote, call, args, &exchange->copy.lk)
                        : sent_args(remote, op, args, &exchange->copy);
    int ret = add_lease_id(call, op, &args, &exchange->copy, &xdata);
    if (ret < 0)
        return ret;
    encode_request(rpc_call, op, args, numbers);
    rpc_call->until_ns = call->deadline_ns;
    if (op == FOP_READV)
        expect_data(rpc_call, call, args);
    rpc_call->generation = generation;
    count_add(&remote->calls, 1);
    exchange->args = args;
    exchange->rpc_call = TAKE(rpc_call);
    exchange->xdata = TAKE(xdata);
    return 0;
}

int exchange_end(struct remote *remote, const struct call *call, enum fop op,
                 struct exchange *exchange, int ret, struct visit *visit, void *reply,
                 enum fate *ret_fate)
{
    AUTO(rpc_call) rpc_call = exchange->rpc_call;
    AUTO(dict) xdata = exchange->xdata;

    visit->xid = rpc_call_xid(rpc_call);
    if (ret == -EREMOTEIO)
        return refused(remote, op, rpc_call->accept, ret_fate);
    if (ret == -ENOTCONN)
        *ret_fate = rpc_call_was_sent(rpc_call) ? LOST : UNSENT;
    return ret < 0 ? ret : decode_answer(remote, call, op, exchange->args, rpc_call, reply);
}

int remote_exchange(struct remote *remote, struct call *call, enum fop op, const void *args,
                    const int64_t numbers[2], uint32_t generation, void *reply, enum fate *ret_fate)
{
    static const int64_t no_numbers[2] = { FD_NONE, FD_NONE };
    struct visit visit = { .generation = generation };
    struct exchange exchange;

    assert(generation != 0);
    assert(op != FOP_LK || ((const struct lk_args *)args)->cmd == LK_SETLK);
    *ret_fate = ANSWERED;
    int ret = exchange_begin(remote, call, op, args, numbers ?: no_numbers, generation, &exchange);
    if (ret < 0)
        return ret;
    ret = rpc_call_run(exchange.rpc_call);
    return exchange_end(remote, call, op, &exchange, ret, &visit, reply, ret_fate);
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
