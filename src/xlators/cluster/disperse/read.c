/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations that change nothing. */
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "xlators/cluster/disperse/operations.h"
#include "xlators/cluster/disperse/stripes.h"

enum {
    SECTOR_BYTES = 512
};

/* Bricks never see O_DIRECT, so its check is made here. Flags of 0 mean "as opened". */
bool disperse_is_misaligned(const struct disperse *disperse, const struct fd *fd, uint32_t flags,
                            uint64_t offset, uint64_t bytes)
{
    return ((flags ? flags : fd->flags) & O_DIRECT) && !disperse->ignores_direct && bytes > 0 &&
           (offset | bytes) % SECTOR_BYTES != 0;
}

/* The burst's size is valid only while its lock is, which only a reply can show. */
static int confirm_size(struct disperse_burst *burst, struct call *call, struct fd *fd,
                        struct iatt *ret_stat)
{
    const struct cluster_view view = burst_view(burst, call);
    AUTO(dict) xdata = survey_request(NULL); /* no cache answers it */
    const struct fstat_args in = { .fd = fd, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(&view, burst->current, FOP_FSTAT, &in) : NULL;

    if (!is_decodable(burst->disperse, legs_succeeded(fan)))
        return legs_error(fan, burst->current);
    *ret_stat = fan->leg[bricks_first(legs_succeeded(fan))].reply.fstat.stat;
    return 0;
}

static int read_claimed(struct disperse_burst *burst, struct call *call,
                        const struct readv_args *in, struct readv_reply *out)
{
    const uint64_t size = burst->size;
    const uint32_t wanted = MIN(in->size, (uint32_t)PAYLOAD_BYTES_MAX);
    const uint32_t bytes = in->offset < size ? (uint32_t)MIN(wanted, size - in->offset) : 0;
    struct stripe_read read = {
        .call = call, .fd = in->fd, .offset = in->offset, .to = &out->payload
    };

    int ret = bytes ? payload_alloc(&out->payload, bytes) : 0;
    if (ret == 0)
        ret = bytes ? stripes_read(burst, &read) : confirm_size(burst, call, in->fd, &read.stat);
    if (ret < 0)
        return ret;
    out->stat = read.stat;
    marks_scale(burst->disperse, &out->stat, size);
    out->eof = in->offset + bytes >= size;
    return (int)bytes;
}

int disperse_read(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                  void *reply)
{
    const struct readv_args *in = args;
    struct claim claim = {
        .inode = in->fd->inode, .start = in->offset, .end = in->offset + in->size, .is_shared = true
    };

    (void)op;
    if (in->offset > INT64_MAX ||
        disperse_is_misaligned(disperse, in->fd, in->flags, in->offset, in->size))
        return -EINVAL;
    int ret = claim_join(disperse, &claim, ACCESS_READ);
    if (ret < 0)
        return ret;
    struct disperse_burst *burst = claim_burst(&claim);
    ret = burst->type == S_IFREG   ? read_claimed(burst, call, in, reply)
          : burst->type == S_IFDIR ? -EISDIR
                                   : -EINVAL;
    burst_leave(&claim);
    return ret;
}

static int seek_claimed(struct disperse_burst *burst, struct call *call, const struct seek_args *in,
                        uint64_t *ret_offset)
{
    const uint64_t stripe_bytes = burst->disperse->stripe_bytes;
    const bool wants_hole = in->what == 1;
    struct iatt stat;
    uint64_t found;

    if (in->offset >= burst->size)
        return confirm_size(burst, call, in->fd, &stat) ?: -ENXIO;
    int ret = stripes_seek(burst, wants_hole, in->offset - in->offset % stripe_bytes, &found);
    /* A hole must begin where no fragment has data. */
    for (uint64_t data = 0; ret == 0 && wants_hole && found < burst->size;) {
        ret = stripes_seek(burst, false, found, &data);
        if (ret < 0 || data > found)
            break;
        ret = stripes_seek(burst, true, found + stripe_bytes, &found);
    }
    if (ret < 0)
        return ret;
    *ret_offset = MIN(MAX(found, in->offset), burst->size);
    return !wants_hole && found >= burst->size ? -ENXIO : 0;
}

int disperse_seek(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                  void *reply)
{
    const struct seek_args *in = args;
    struct claim claim = { .inode = in->fd->inode, .end = UINT64_MAX, .is_shared = true };

    (void)op;
    int ret = in->what == 0 || in->what == 1 ? claim_join(disperse, &claim, ACCESS_READ) : -EINVAL;
    if (ret == 0)
        ret = seek_claimed(claim_burst(&claim), call, in, &((struct seek_reply *)reply)->offset);
    burst_leave(&claim);
    return ret;
}

/* READLINK, ACCESS and the xattrs: one brick with the newest metadata knows. */
int disperse_inquire(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct cluster *cluster = &disperse->cluster;
    const bool is_xattr = op == FOP_GETXATTR || op == FOP_FGETXATTR;
    const char *name = is_xattr ? fop_subject_name(op, args) : NULL;
    struct dict **dict = op == FOP_GETXATTR ? &((struct getxattr_reply *)reply)->dict
                                            : &((struct fgetxattr_reply *)reply)->dict;
    struct inode *inode = fop_subject(op, args);
    brick_set sources = 0;

    if (marks_is_key(name))
        return -ENODATA;
    if (cluster_xattr_is_combined(name))
        return cluster_get_combined(cluster, call, inode, name, "EC", dict);
    const struct cluster_view view = view_connected(cluster, call);
    int ret = disperse_sources(disperse, call->pid, inode, PART_METADATA, &sources);
    while (sources) {
        const unsigned brick = disperse_choose(cluster, &inode->gfid, sources);
        fop_reply_fini(op, reply);
        ret = view_send(&view, brick, op, args, reply);
        sources = error_is_read_failure(ret) ? sources & ~BRICK_BIT(brick) : 0;
    }
    if (is_xattr)
        marks_hide(*dict);
    return ret;
}

/* An OPEN that races with the removal of the name holds the file on only some bricks. */
static bool has_lost_name(const struct cluster_view *view, brick_set opened, struct fd *fd)
{
    AUTO(dict) xdata = survey_request(NULL); /* no cache answers it */
    const struct fstat_args in = { .fd = fd, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(view, opened, FOP_FSTAT, &in) : NULL;
    brick_set named = opened;

    for_each_brick(i, legs_succeeded(fan))
        named &= fan->leg[i].reply.fstat.stat.nlink > 0 ? ~(brick_set)0 : ~BRICK_BIT(i);
    return named != opened && !is_decodable(disperse_of(view->cluster), named);
}

int disperse_on_all(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct cluster_view view = view_connected(&disperse->cluster, call);
    AUTO(fanout) fan = view_fanout(&view, view.members, op, args);
    const brick_set done = legs_succeeded(fan), absent = legs_absent(fan);
    const brick_set all = disperse->cluster.all;
    const int veto = legs_veto(fan, op, args);

    if (veto < 0)
        return veto;
    if (op == FOP_OPEN && done && absent && call->pid > 0 &&
        has_lost_name(&view, done, fop_subject_fd(op, args)))
        return -ESTALE;
    if (is_decodable(disperse, done))
        return fanout_take(fan, bricks_first(done), reply);
    if (is_decodable(disperse, absent))
        return legs_error(fan, absent);
    return (done | absent) == all ? disperse_damage_error(disperse, fop_subject(op, args), absent)
                                  : legs_error(fan, all & ~absent);
}

/* Fragments have offsets and alignments of their own, and a sync takes a checkpoint. */
uint32_t disperse_open_flags(uint32_t flags)
{
    return flags & ~(uint32_t)(O_APPEND | O_DIRECT | O_SYNC | O_TRUNC);
}

/* Bricks that are down now open the file on first use. O_TRUNC is a change of its own. */
int disperse_open(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                  void *reply)
{
    struct open_args in = *(const struct open_args *)args;
    const bool truncates = in.flags & O_TRUNC;
    struct ftruncate_reply by_fd = { 0 };
    struct truncate_reply by_name = { 0 };

    in.flags = disperse_open_flags(in.flags);
    int ret = disperse_on_all(disperse, call, op, &in, reply);
    if (ret < 0 || !truncates)
        return ret;
    if ((in.flags & O_ACCMODE) == O_RDONLY)
        ret = disperse_reshape(disperse, call, FOP_TRUNCATE,
                               &(struct truncate_args){ .inode = in.inode }, &by_name);
    else
        ret = disperse_reshape(disperse, call, FOP_FTRUNCATE,
                               &(struct ftruncate_args){ .fd = in.fd }, &by_fd);
    truncate_reply_fini(&by_name);
    ftruncate_reply_fini(&by_fd);
    return ret;
}

int disperse_statfs(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct cluster_view view = view_connected(&disperse->cluster, call);
    AUTO(fanout) fan = view_fanout(&view, view.members, op, args);
    struct fsstat *sum = &((struct statfs_reply *)reply)->statfs;

    if (!legs_succeeded(fan))
        return legs_error(fan, disperse->cluster.all);
    const int ret = legs_take_space(fan, reply);
    sum->blocks *= disperse->data_count;
    sum->bfree *= disperse->data_count;
    sum->bavail *= disperse->data_count;
    return ret;
}
