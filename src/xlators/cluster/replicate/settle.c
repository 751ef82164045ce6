/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/settle.h"

#include <errno.h>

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
    span->may_guess = (holders | legs_absent(fan) | ~rep->cluster.data_bricks) == ~(brick_set)0;
    span->is_clean = span->keeps_majority && marks.known == rep->cluster.all &&
                     sources == rep->cluster.data_bricks && !rep->cluster.unfilled &&
                     !marks_unclean(&marks, MARK_DATA);
    return 0;
}

/* Whole blocks are read, because only those can be compared with a checksum. Returns the bytes. */
static int span_read(const struct settlement *ranked, uint64_t offset, uint64_t end, uint8_t *to,
                     struct iatt *ret_stat)
{
    SETTLEMENT span = *ranked;

    span.read.offset = offset - offset % SUM_BLOCK_BYTES;
    span.read.size = (uint32_t)(blocks_up_to(end) * SUM_BLOCK_BYTES - span.read.offset);
    span.may_guess = true;
    const int ret = span_settle(&span);
    if (ret < 0)
        return ret;
    const size_t bytes = MAX(MIN(end, span.read.offset + span.bytes), offset) - offset;
    memcpy(to, span.right[0] + offset % SPAN_BYTES, bytes);
    *ret_stat = span.stat;
    return (int)bytes;
}

int settled_read(struct replicate *rep, const struct call *call, brick_set sources,
                 const struct readv_args *in, struct readv_reply *out)
{
    const struct cluster_view view = view_connected(&rep->cluster, call);
    struct settlement ranked = { .view = &view, .read.fd = in->fd };
    const uint64_t end = in->offset + MIN(in->size, (uint32_t)PAYLOAD_BYTES_MAX);
    AUTO_FREE uint8_t *data = malloc(end - in->offset + 1);
    uint64_t at = in->offset, next = at;
    int ret = data ? settlement_rank(&ranked, sources) : -ENOMEM;

    while (ret >= 0 && at == next && at < end) {
        next = MIN(end, at - at % SPAN_BYTES + SPAN_BYTES);
        ret = span_read(&ranked, at, next, data + (at - in->offset), &out->stat);
        at += (uint64_t)MAX(ret, 0);
    }
    ret = MIN(ret, 0) ?: payload_alloc(&out->payload, (uint32_t)(at - in->offset));
    if (ret < 0)
        return ret;
    payload_copy_in(&out->payload, data);
    out->eof = at >= out->stat.size;
    return (int)out->payload.bytes;
}
