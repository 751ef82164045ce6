/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/settle.h"

#include <errno.h>
#include <fcntl.h>

#include "xlators/cluster/replicate/txn.h"

/* A write that the stale bricks refuse stands on the sources alone, and blames them again. Only a
 * majority of such bricks can outvote it. */
static brick_set blamed_again(const struct replicate *rep, const struct marks *marks,
                              brick_set stale)
{
    brick_set again = 0;

    for_each_brick(i, marks->known)
        for_each_brick(j, stale)
            again |= marks->pending[i][j][MARK_DATA] > 1 ? BRICK_BIT(j) : 0;
    return 2 * bricks_count(again) > rep->cluster.count ? again : 0;
}

int settlement_rank(struct settlement *span, brick_set trusted)
{
    const struct replicate *rep = replicate_of(span->view->cluster);
    AUTO(dict) xdata = marks_request(rep, NULL);
    const struct fstat_args in = { .fd = span->read.fd, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(span->view, span->view->members, FOP_FSTAT, &in) : NULL;
    const brick_set holders = legs_succeeded(fan) & rep->cluster.data_bricks;
    uint64_t size[REPLICAS_MAX] = { 0 };
    struct marks marks;

    if (!holders)
        return -ENOTCONN;
    marks_from_replies(rep, fan, &marks);
    for_each_brick(i, holders)
        size[i] = fan->leg[i].reply.fstat.stat.size;
    /* The marks of a file without a name may have gone with a replaced brick. */
    const bool has_name = fan->leg[bricks_first(holders)].reply.fstat.stat.nlink > 0;
    const bool are_marks_enough = (has_name || !trusted) &&
                                  (rep->thin_arbiter_brick
                                       ? holders == rep->cluster.data_bricks
                                       : cluster_is_quorum(&rep->cluster,
                                                           marks.known | legs_absent(fan)));
    const brick_set sources = are_marks_enough ? marks_sources(rep, &marks, MARK_DATA) & holders
                                               : 0;
    const brick_set ranked = sources ?: trusted & holders;
    if (!ranked)
        return -EIO;
    span->needed = 1;
    span->current = sources | (trusted & holders);
    span->preferred = marks_narrow(&marks, MARK_DATA,
                                   marks_preferred(rep, &marks, MARK_DATA, ranked), size);
    span->stale = holders & ~span->current;
    span->witnesses = replicate_has_one_history(rep) ? span->stale & ~rep->cluster.unfilled : 0;
    span->witnesses &= ~blamed_again(rep, &marks, span->stale);
    span->lacks_bricks = !bricks_within(rep->cluster.data_bricks, holders | legs_absent(fan));
    span->may_guess = !span->lacks_bricks;
    span->is_clean = span->keeps_majority && marks.known == rep->cluster.all &&
                     sources == rep->cluster.data_bricks && !rep->cluster.unfilled &&
                     !marks_unclean(&marks, MARK_DATA);
    return 0;
}

struct reading {
    const struct readv_args *in;
    uint64_t end;
    uint8_t *data;
    struct iatt *stat;
    struct txn *txn; /* optional: it has the blocks locked, and stores the unconfirmed ones */
    bool has_unconfirmed;
};

/* A block that cannot be stored is read all the same. */
static void unconfirmed_store(struct txn *txn, const struct settlement *span)
{
    const uint64_t end = span->read.offset + span->bytes;
    AUTO(fd) fd = fd_anonymous(span->read.fd->inode);
    int ret = fd ? 0 : -ENOMEM;

    assert(txn->claim[0].start <= span->read.offset && end <= txn->claim[0].end);
    for (uint64_t at = span->read.offset; ret >= 0 && at < end; at += SUM_BLOCK_BYTES) {
        struct writev_args to = { .fd = fd, .offset = at, .flags = O_WRONLY };
        struct writev_reply written = { 0 };
        if (!(span->unconfirmed >> (at % SPAN_BYTES / SUM_BLOCK_BYTES) & 1))
            continue;
        const uint32_t bytes = (uint32_t)MIN(end - at, SUM_BLOCK_BYTES);
        ret = payload_alloc(&to.payload, bytes);
        if (ret < 0)
            break;
        payload_copy_in(&to.payload, span->right[0] + at % SPAN_BYTES);
        ret = txn_write(txn, FOP_WRITEV, &to, &written);
        writev_reply_fini(&written);
        payload_fini(&to.payload);
    }
}

/* Whole blocks are read, because only those can be compared with a checksum. Returns the bytes. */
static int span_read(struct reading *reading, const struct settlement *ranked, uint64_t offset,
                     uint64_t end)
{
    SETTLEMENT span = *ranked;

    span.read.offset = offset - offset % SUM_BLOCK_BYTES;
    span.read.size = (uint32_t)(blocks_up_to(end) * SUM_BLOCK_BYTES - span.read.offset);
    span.may_guess = true;
    const int ret = span_settle(&span);
    if (ret < 0)
        return ret;
    const size_t bytes = MAX(MIN(end, span.read.offset + span.bytes), offset) - offset;
    memcpy(reading->data + (offset - reading->in->offset), span.right[0] + offset % SPAN_BYTES,
           bytes);
    *reading->stat = span.stat;
    reading->has_unconfirmed |= span.unconfirmed != 0;
    if (reading->txn)
        unconfirmed_store(reading->txn, &span);
    return (int)bytes;
}

/* Returns the bytes. */
static int spans_read(struct reading *reading, const struct cluster_view *view, brick_set sources)
{
    struct settlement ranked = { .view = view, .read.fd = reading->in->fd };
    uint64_t at = reading->in->offset, next = at;
    int ret = settlement_rank(&ranked, sources);

    while (ret >= 0 && at == next && at < reading->end) {
        next = MIN(reading->end, at - at % SPAN_BYTES + SPAN_BYTES);
        ret = span_read(reading, &ranked, at, next);
        at += (uint64_t)MAX(ret, 0);
    }
    return MIN(ret, 0) ?: (int)(at - reading->in->offset);
}

/* What a program has read must stay, whichever bricks fail or are demoted next. On a volume that
 * takes no marks, the first answer stands. */
static int spans_read_and_store(struct replicate *rep, struct reading reading, int first_answer)
{
    const uint64_t start = reading.in->offset - reading.in->offset % SUM_BLOCK_BYTES;
    struct txn txn = { .rep = rep };

    reading.txn = &txn;
    txn_claim(&txn, reading.in->fd->inode, MARK_DATA, start,
              blocks_up_to(reading.end) * SUM_BLOCK_BYTES);
    int ret = txn_begin(&txn, &(struct call){ 0 });
    if (ret == 0)
        ret = spans_read(&reading, &txn.view, txn.view.members & txn.view.essential);
    else if (ret != -ENOTCONN)
        ret = first_answer;
    txn_end(&txn);
    return ret;
}

int settled_read(struct replicate *rep, const struct call *call, brick_set sources,
                 const struct readv_args *in, struct readv_reply *out)
{
    const struct cluster_view view = view_connected(&rep->cluster, call);
    const uint32_t size = MIN(in->size, (uint32_t)PAYLOAD_BYTES_MAX);
    AUTO_FREE uint8_t *data = malloc(size + 1);
    struct reading reading = { in, in->offset + size, data, .stat = &out->stat };
    int ret = data ? spans_read(&reading, &view, sources) : -ENOMEM;

    if (ret >= 0 && reading.has_unconfirmed && call->pid != PID_REBALANCE) /* a move has the lock */
        ret = spans_read_and_store(rep, reading, ret);
    ret = MIN(ret, 0) ?: payload_alloc(&out->payload, (uint32_t)ret);
    if (ret < 0)
        return ret;
    payload_copy_in(&out->payload, data);
    out->eof = in->offset + out->payload.bytes >= out->stat.size;
    return (int)out->payload.bytes;
}
