/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes to the data and metadata of one inode. */
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "fop/write_flags.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/txn.h"

#define POLL_NS (250 * NS_PER_MS)
#define CLONE_BYTES_MIN (4u << 20) /* of a file that is worth a second lock */
#define LOCK_COUNT_REQUEST "glusterfs.inodelk-dom-count"

/* --- writes ----------------------------------------------------------------------------------- */

/* Contention notices can be lost or turned off, so a few writes a second ask for the number of
 * locks as well. Returns the xdata for such a write, or NULL. */
static struct dict *contention_poll(struct replica_burst *burst, const struct dict *xdata)
{
    uint64_t now_ns = env_now_ns();

    if (now_ns < burst->polled_ns + POLL_NS)
        return NULL;
    burst->polled_ns = now_ns;
    AUTO(dict) poll = dict_copy(xdata);
    if (!poll || dict_set_str(poll, LOCK_COUNT_REQUEST, burst->lock.domain) < 0)
        return NULL;
    return TAKE(poll);
}

int txn_write(struct txn *txn, enum fop op, const void *args, void *reply)
{
    struct replica_burst *burst = claim_burst(&txn->claim[0]);
    struct writev_args in = *(const struct writev_args *)args;
    AUTO(dict) poll = contention_poll(burst, in.xdata);

    if (poll)
        in.xdata = poll;
    burst->append_offset = 0;
    int ret = follow_up_write(txn, &in, reply);
    if (poll)
        burst_note_lock_count(&burst->base, txn->lock_count);
    if (txn->early.is_sent && ret == (int)in.payload.bytes)
        burst->is_ahead = false;
    if (ret >= 0)
        burst->state->is_large = fop_reply_poststat(op, reply)->size > EARLY_WRITE_FILE_BYTES_MAX;
    return ret;
}

static int find_end(struct txn *txn, struct fd *fd, uint64_t *ret_offset)
{
    brick_set sources = txn->view.members & txn->view.essential;
    AUTO(fanout)
    fan = view_fanout(&txn->view, sources, FOP_FSTAT, &(struct fstat_args){ .fd = fd });
    const brick_set answered = legs_succeeded(fan);

    *ret_offset = 0;
    for_each_brick(i, answered)
        *ret_offset = MAX(*ret_offset, fan->leg[i].reply.fstat.stat.size);
    return answered ? 0 : legs_error(fan, sources);
}

/* The offset is chosen here, under the lock: a stale brick would append elsewhere. */
static int run_append(struct txn *txn, enum fop op, const void *args, void *reply)
{
    struct replica_burst *burst = claim_burst(&txn->claim[0]);
    struct writev_args in = *(const struct writev_args *)args;

    if (!(in.flags & O_ACCMODE))
        in.flags |= (in.fd->flags & (O_DIRECT | O_SYNC)) | O_WRONLY;
    in.flags &= ~(uint32_t)O_APPEND;
    in.offset = burst->append_offset;
    int ret = in.offset ? 0 : find_end(txn, in.fd, &in.offset);
    if (ret == 0)
        ret = txn_write(txn, op, &in, reply);
    if (ret == (int)in.payload.bytes)
        burst->append_offset = in.offset + in.payload.bytes;
    return ret;
}

/* --- handlers --------------------------------------------------------------------------------- */

static void claim_range(struct txn *txn, struct inode *inode, uint64_t offset, uint64_t bytes)
{
    txn_claim(txn, inode, MARK_DATA, offset, offset + MIN(bytes, UINT64_MAX - offset));
}

/* A failed write-back is reported only during a turn. */
static bool may_lock_range(const struct txn *txn, const struct writev_args *in)
{
    return !txn->is_stable && !dict_get(in->xdata, SYNC_KEY) && !dict_get(in->xdata, CONTENT_KEY);
}

int replicate_write(struct replicate *rep, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct writev_args *in = args;
    struct txn txn = { .rep = rep, .is_stable = (in->flags | in->fd->flags) & O_DSYNC };
    struct call pushed;
    struct push push;

    if (relay_push(rep, call, in, &push)) {
        pushed = *call;
        pushed.push = &push;
        call = &pushed;
    }
    if (write_appends(in->fd->flags, in->flags)) {
        claim_range(&txn, in->fd->inode, 0, UINT64_MAX);
        return txn_transact(&txn, call, run_append, op, args, reply);
    }
    claim_range(&txn, in->fd->inode, in->offset, in->payload.bytes);
    if (may_lock_range(&txn, in))
        part_offer_range(&txn.part, &txn.claim[0]);
    if (txn.claim[0].end <= EARLY_WRITE_FILE_BYTES_MAX) {
        txn.early = (struct early_change){ .call = call, .op = op, .args = in };
        txn.claim[0].context = &txn.early;
    }
    return txn_transact(&txn, call, txn_write, op, args, reply);
}

/* Unless it is cloned, the data passes through the client, because a brick's own copy of the source
 * may be stale. Callers ask for more than there is, so the first read shows what to expect. */
int replicate_copy(struct replicate *rep, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    const struct copy_file_range_args *in = args;
    struct copy_file_range_reply *out = reply;
    const struct readv_args from = {
        .fd = in->in,
        .offset = in->in_offset,
        .size = MIN(in->size, (uint32_t)BUF_BYTES_MAX),
    };
    struct call reader = call_clone(call);
    struct readv_reply read = { 0 };
    struct writev_reply written = { 0 };

    (void)op;
    if (in->out->flags & O_APPEND)
        return -EBADF;
    if (in->flags ||
        (in->in->inode == in->out->inode && in->in_offset < in->out_offset + in->size &&
         in->out_offset < in->in_offset + in->size))
        return -EINVAL;
    const bool is_large = in->size >= CLONE_BYTES_MIN, is_far = in->in_offset >= CLONE_BYTES_MIN;
    int ret = is_large && is_far ? replicate_clone(rep, call, in, out) : -EOPNOTSUPP;
    if (ret != -EOPNOTSUPP)
        return ret;
    reader.times = 0;
    ret = fop_readv(rep->cluster.xl, &reader, &from, &read);
    if (ret > 0 && is_large && !is_far && read.stat.size >= CLONE_BYTES_MIN) {
        int cloned = replicate_clone(rep, call, in, out);
        if (cloned != -EOPNOTSUPP) {
            readv_reply_fini(&read);
            return cloned;
        }
    }
    if (ret >= 0) {
        const struct writev_args to = {
            .fd = in->out,
            .offset = in->out_offset,
            .xdata = in->xdata,
            .payload = read.payload,
        };
        ret = replicate_write(rep, call, FOP_WRITEV, &to, &written);
    }
    out->stat = read.stat;
    out->preparent = written.prestat; /* the wire's names for the destination's attributes */
    out->postparent = written.poststat;
    readv_reply_fini(&read);
    writev_reply_fini(&written);
    return ret;
}

/* --- other changes ---------------------------------------------------------------------------- */

static int run_change(struct txn *txn, enum fop op, const void *args, void *reply)
{
    claim_burst(&txn->claim[0])->append_offset = 0;
    return txn_run(txn, op, args, reply);
}

int replicate_change(struct replicate *rep, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const struct discard_args *discard = args;
    const struct zerofill_args *zerofill = args;
    struct inode *inode = fop_subject(op, args);
    struct txn txn = { .rep = rep };

    if (fop_info[op].modifies == MODIFIES_METADATA)
        txn_claim(&txn, inode, MARK_METADATA, 0, UINT64_MAX);
    else if (op == FOP_DISCARD)
        claim_range(&txn, inode, discard->offset, discard->size);
    else if (op == FOP_ZEROFILL)
        claim_range(&txn, inode, zerofill->offset, zerofill->size);
    else
        claim_range(&txn, inode, 0, UINT64_MAX);
    if (op == FOP_SETATTR || op == FOP_FSETATTR) {
        txn.early = (struct early_change){ .call = call, .op = op, .args = args };
        txn.claim[0].context = &txn.early;
    }
    int ret = txn_transact(&txn, call, run_change, op, args, reply);
    if (ret < 0 && txn.early.is_in_doubt && !error_is_absent(ret) && ret != -FOP_OUTDATED &&
        ret != -EIO)
        return -ENOTCONN;
    if (ret >= 0 && txn.sizes_differ && (op == FOP_SETATTR || op == FOP_FSETATTR))
        return replicate_restat(rep, fop_reply_poststat(op, reply));
    return ret;
}
