/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads of geo-replication. Such a read may return a write that has reached only that brick. If the
 * writer and the brick then fail together, no other brick knows of the write, and the secondary
 * keeps it. So the other bricks learn what was read, and add it to the journal when they blame that
 * brick (docs/spec/mortar-ranges.md). */
#include "fop/fragments.h"
#include "fop/holes.h"
#include "fop/range_record.h"
#include "xlators/cluster/replicate/operations.h"

bool read_is_copied(const struct replicate *rep, const struct call *call, enum fop op)
{
    return call->pid == PID_GSYNCD && (op == FOP_READV || op == FOP_SEEK) &&
           replicate_has_one_history(rep);
}

/* The bytes that the reply describes. Empty for a small file, which a blame repeats whole. */
static struct ranges_read range_of(enum fop op, const union fop_args *in, const void *reply,
                                   int result)
{
    const struct readv_reply *read = reply;
    const struct seek_reply *seek = reply;
    int64_t mapped_end;

    if (op == FOP_SEEK && result >= 0 && dict_get(seek->xdata, DATA_RANGES_KEY) &&
        dict_get_int(in->seek.xdata, ALLOCATED_KEY, &mapped_end) == 0)
        return (struct ranges_read){ in->seek.offset, (uint64_t)mapped_end };
    if (op == FOP_SEEK && in->seek.what == SEEK_FOR_DATA && (result >= 0 || result == -ENXIO))
        return (struct ranges_read){ in->seek.offset, result < 0 ? RANGE_END : seek->offset };
    if (op == FOP_READV && result >= 0 &&
        (read->stat.size > RANGES_REGION_BYTES || read->payload.bytes < in->readv.size))
        return (struct ranges_read){ in->readv.offset, in->readv.offset + in->readv.size };
    return (struct ranges_read){ 0 };
}

/* A clean brick has no record to which it could add the range. */
static bool reaches_every_quorum(const struct replicate *rep, const struct marks *marks,
                                 unsigned brick)
{
    const brick_set dirty = marks_dirty(marks, MARK_DATA);

    if (marks->known == rep->cluster.all)
        return true;
    return cluster_is_quorum(&rep->cluster, dirty & BRICK_BIT(brick) ? dirty : marks->known);
}

static bool confirm(const struct cluster_view *view, unsigned brick, struct fd *fd,
                    struct ranges_read range)
{
    const struct replicate *rep = replicate_of(view->cluster);
    AUTO(dict) xdata = marks_request(rep, NULL);
    struct marks marks;

    if (!xdata || words_put(&xdata, RANGES_READ_KEY, &range, sizeof(range)) < 0)
        return false;
    const struct fstat_args in = { .fd = fd, .xdata = xdata };
    AUTO(fanout) fan = view_fanout(view, view->members, FOP_FSTAT, &in);
    if (!(legs_succeeded(fan) & BRICK_BIT(brick)))
        return false;
    marks_from_replies(rep, fan, &marks);
    marks.known |= legs_absent(fan);
    return (marks_sources(rep, &marks, MARK_DATA) & BRICK_BIT(brick)) &&
           reaches_every_quorum(rep, &marks, brick);
}

int copied_read(struct replicate *rep, struct call *call, unsigned brick, enum fop op,
                const void *args, void *reply)
{
    /* From before the read, so that a brick that restarts meanwhile confirms nothing. */
    const struct cluster_view view = view_connected(&rep->cluster, &(struct call){ 0 });
    const int ret = fop_call(rep->cluster.xl->children[brick], call, op, args, reply);
    const struct ranges_read range = range_of(op, args, reply, ret);

    if (range.start < range.end && !confirm(&view, brick, fop_subject_fd(op, args), range))
        return -EAGAIN;
    return ret;
}
