/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes to a file's data. Bricks get whole stripes, so a stripe that changes in part is read
 * first. The bytes between the end of the file and the end of its last stripe are zeros. */
#include <fcntl.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/write_flags.h"
#include "xlators/cluster/disperse/operations.h"
#include "xlators/cluster/disperse/stripes.h"

enum {
    PIECE_FRAGMENT_BYTES = UNDO_RANGE_BYTES_MAX,
    ZEROED_TAIL_BYTES_MAX = 64 << 10,
};

/* One operation under its claim. Its reply has the first prestat and the last poststat. */
struct update {
    struct disperse_burst *burst;
    struct call *call;
    struct fd *fd; /* NULL: a TRUNCATE by inode */
    const struct dict *xdata;
    bool has_run;
    struct iatt prestat, poststat;
    struct dict *reply_xdata;
};

static uint64_t round_down(const struct disperse *disperse, uint64_t offset)
{
    return offset - offset % disperse->stripe_bytes;
}

static uint64_t round_up(const struct disperse *disperse, uint64_t offset)
{
    return round_down(disperse, offset + disperse->stripe_bytes - 1);
}

static void note_reply(struct update *update, enum fop op, void *reply)
{
    if (!update->has_run)
        update->prestat = *fop_reply_prestat(op, reply);
    else /* other writes report what they have allocated between the steps */
        update->prestat.blocks += fop_reply_prestat(op, reply)->blocks - update->poststat.blocks;
    update->has_run = true;
    update->poststat = *fop_reply_poststat(op, reply);
    dict_unref(update->reply_xdata);
    update->reply_xdata = TAKE(*fop_reply_xdata(op, reply));
}

static int run(struct update *update, struct data_change *change)
{
    union fop_reply reply;

    memset(&reply, 0, fop_info[change->op].reply_size);
    const int ret = burst_change(update->burst, change, &reply);
    if (ret == 0)
        note_reply(update, change->op, &reply);
    fop_reply_fini(change->op, &reply);
    return ret;
}

/* For a request that is the same for every brick. */
static int run_alike(struct update *update, struct data_change change, union fop_args args)
{
    AUTO(dict) xdata = dict_copy(update->xdata);

    if (!xdata)
        return -ENOMEM;
    *fop_args_xdata(change.op, &args) = change.xdata = xdata;
    change.call = update->call;
    for_each_brick(i, update->burst->base.cluster->all)
        change.args[i] = &args;
    return run(update, &change);
}

/* --- stripes that change in part -------------------------------------------------------------- */

static bool recall_stripe(struct disperse_burst *burst, uint64_t offset, uint8_t *to)
{
    HOLD(&burst->base.cluster->mutex);
    if (!burst->stripe || burst->stripe_offset != offset)
        return false;
    memcpy(to, burst->stripe, burst->disperse->stripe_bytes);
    return true;
}

/* The next write of a log starts in the stripe in which the last one ended. */
static void remember_stripe(struct disperse_burst *burst, uint64_t offset, const uint8_t *from)
{
    HOLD(&burst->base.cluster->mutex);
    if (!burst->stripe)
        burst->stripe = malloc(burst->disperse->stripe_bytes);
    if (burst->stripe)
        memcpy(burst->stripe, from, burst->disperse->stripe_bytes);
    burst->stripe_offset = offset;
}

/* GlusterFS does not always zero what follows the end of a file, so that is done here. */
static int load_stripe(const struct update *update, uint64_t offset, uint8_t *to)
{
    struct disperse_burst *burst = update->burst;
    const uint64_t bytes = burst->disperse->stripe_bytes, size = burst->size;
    const uint64_t valid = offset < size ? MIN(size - offset, bytes) : 0;

    const int ret = !valid || recall_stripe(burst, offset, to)
                        ? 0
                        : stripes_fetch(burst, update->call, offset, to, (uint32_t)bytes);
    memset(to + valid, 0, bytes - valid);
    return ret;
}

/* --- writes ----------------------------------------------------------------------------------- */

/* Bytes of a payload, or zeros without one, that go to one range of the file. */
struct piece {
    const struct payload *payload;
    size_t position;
    uint64_t start, end;
    uint64_t size; /* as in struct data_change */
    bool is_exact;
};

/* Leaves the last stripe in `stripe` if the piece ends inside it. */
static int encode(const struct update *update, const struct piece *piece, brick_set bricks,
                  struct fragments *fragments, uint8_t *stripe)
{
    const struct disperse *disperse = update->burst->disperse;
    const uint64_t stripe_bytes = disperse->stripe_bytes,
                   first = round_down(disperse, piece->start);

    for (uint64_t at = piece->start; at < piece->end;) {
        const uint64_t base = round_down(disperse, at), index = (base - first) / stripe_bytes;
        const size_t position = piece->position + (at - piece->start);
        size_t bytes = 0;
        const uint8_t *data = piece->payload ? payload_at(piece->payload, position, &bytes) : NULL;
        const uint64_t whole = at == base ? MIN(bytes, piece->end - at) / stripe_bytes : 0;
        if (whole > 0) {
            fragments_encode(disperse, fragments, bricks, index, data, whole);
            at += whole * stripe_bytes;
            continue;
        }
        bytes = MIN(base + stripe_bytes, piece->end) - at;
        /* A write from the start of a stripe to the end of the file keeps none of it. */
        const bool keeps = bytes < stripe_bytes && (at > base || at + bytes < update->burst->size);
        if (!keeps)
            memset(stripe + bytes, 0, stripe_bytes - bytes);
        const int ret = keeps ? load_stripe(update, base, stripe) : 0;
        if (ret < 0)
            return ret;
        if (piece->payload)
            payload_read(piece->payload, position, stripe + (at - base), bytes);
        else
            memset(stripe + (at - base), 0, bytes);
        fragments_encode(disperse, fragments, bricks, index, stripe, 1);
        at += bytes;
    }
    return 0;
}

static int write_piece(struct update *update, const struct piece *piece)
{
    struct disperse_burst *burst = update->burst;
    const struct disperse *disperse = burst->disperse;
    const uint64_t first = round_down(disperse, piece->start);
    const brick_set bricks = burst_active(burst);
    AUTO_FREE struct writev_args *in = calloc(disperse->cluster.count, sizeof(*in));
    AUTO(dict) xdata = dict_copy(update->xdata);
    AUTO(fd) anonymous = update->fd ? NULL : fd_anonymous(burst->base.inode);
    struct data_change change = {
        .call = update->fd ? update->call : NULL,
        .op = FOP_WRITEV,
        .xdata = xdata,
        .offset = first / disperse->data_count,
        .bytes = fragment_length(piece->end - first, disperse->data_count),
        .size = piece->size,
        .is_exact = piece->is_exact,
    };
    uint8_t stripe[STRIPE_BYTES_MAX];
    FRAGMENTS fragments = { 0 };

    if (!in || !xdata || (!update->fd && !anonymous))
        return -ENOMEM;
    fragments_alloc(&fragments, bricks, (uint32_t)change.bytes);
    int ret = encode(update, piece, bricks, &fragments, stripe);
    for_each_brick(i, bricks) {
        in[i] = (struct writev_args){ .fd = update->fd ? update->fd : anonymous,
                                      .offset = change.offset,
                                      .flags = O_WRONLY | FLAGS_GIVEN,
                                      .xdata = xdata };
        fragments_lend(&fragments, i, &in[i].payload);
        change.args[i] = &in[i];
    }
    if (ret == 0)
        ret = run(update, &change);
    if (ret == 0 && piece->end % disperse->stripe_bytes)
        remember_stripe(burst, round_down(disperse, piece->end), stripe);
    return ret;
}

/* Returns the number of bytes, which is short if a later piece fails. */
static int64_t write_range(struct update *update, const struct payload *payload, uint64_t start,
                           uint64_t end)
{
    const struct disperse *disperse = update->burst->disperse;
    const uint64_t most = (uint64_t)PIECE_FRAGMENT_BYTES * disperse->data_count;

    for (uint64_t at = start; at < end;) {
        const uint64_t until = MIN(end, round_down(disperse, at) + most);
        const int ret = write_piece(update, &(struct piece){ payload, at - start, at, until, until,
                                                             false });
        if (ret < 0)
            return at > start && ret == -ENOSPC ? (int64_t)(at - start) : ret;
        at = until;
    }
    return (int64_t)(end - start);
}

/* --- sizes and holes -------------------------------------------------------------------------- */

static int resize(struct update *update, uint64_t size, bool is_exact)
{
    const uint64_t length = fragment_length(size, update->burst->disperse->data_count);
    const struct data_change change = { .op = update->fd ? FOP_FTRUNCATE : FOP_TRUNCATE,
                                        .size = size,
                                        .is_exact = is_exact };
    union fop_args args;

    if (update->fd)
        args.ftruncate = (struct ftruncate_args){ .fd = update->fd, .offset = length };
    else
        args.truncate = (struct truncate_args){ .inode = update->burst->base.inode,
                                                .offset = length };
    return run_alike(update, change, args);
}

/* The size and the zeros after it change in one step. The resize checks the permission. */
static int shrink_by_zeros(struct update *update, uint64_t size, uint64_t end)
{
    return resize(update, update->burst->size, true)
               ?: write_piece(update, &(struct piece){ NULL, 0, size, end, size, true });
}

/* Bricks keep the bytes that are cut off until the checkpoint. Before the file can grow again, they
 * must become zeros, which is cheaper for a short tail, or the checkpoint must run. */
static int truncate_to(struct update *update, uint64_t size)
{
    struct disperse_burst *burst = update->burst;
    const struct disperse *disperse = burst->disperse;
    const uint64_t before = burst->size, end = round_up(disperse, size);

    if (end < before && before - end <= ZEROED_TAIL_BYTES_MAX) {
        const int zeroed = shrink_by_zeros(update, size, round_up(disperse, before));
        burst->has_shrunk = true;
        if (zeroed != -ENOSPC && zeroed != -EDQUOT && zeroed != -EIO)
            return zeroed;
    }
    const int ret = size < before && size < end ? shrink_by_zeros(update, size, end)
                                                : resize(update, size, true);
    if (ret < 0 || end >= before)
        return ret;
    burst->excludes_stale[PART_CONTENTS] = false; /* the version must jump */
    return burst_checkpoint(burst, false) < 0 ? -ENOTCONN : 0;
}

static int discard_stripes(struct update *update, uint64_t start, uint64_t end)
{
    const struct disperse *disperse = update->burst->disperse;
    int ret = 0;

    while (ret == 0 && start < end) {
        ret = stripes_seek(update->burst, false, start, &start);
        if (ret < 0 || start >= end)
            break;
        const struct data_change change = {
            .op = FOP_DISCARD,
            .offset = start / disperse->data_count,
            .bytes = MIN((end - start) / disperse->data_count, (uint64_t)PIECE_FRAGMENT_BYTES),
        };
        ret = run_alike(update, change,
                        (union fop_args){ .discard = { .fd = update->fd,
                                                       .offset = change.offset,
                                                       .size = change.bytes } });
        start += change.bytes * disperse->data_count;
        if (ret == 0 && burst_is_closing(&update->burst->base) && update->burst->sent % 256 == 0)
            ret = burst_checkpoint(update->burst, false); /* the log would hold all that is freed */
    }
    return ret;
}

static int zero_range(struct update *update, uint64_t start, uint64_t end)
{
    const struct disperse *disperse = update->burst->disperse;

    end = MIN(end, update->burst->size);
    if (start >= end)
        return 0;
    const uint64_t inner_start = MIN(round_up(disperse, start), end);
    const uint64_t inner_end = MAX(round_down(disperse, end), inner_start);
    int ret = (int)MIN(write_range(update, NULL, start, inner_start), 0);
    if (ret == 0)
        ret = discard_stripes(update, inner_start, inner_end);
    return ret < 0 ? ret : (int)MIN(write_range(update, NULL, inner_end, end), 0);
}

/* Space changes no byte, so it needs no number, and a brick without room stays current. One that is
 * away must fall behind, or self-heal would not bring it the space. */
static int allocate(struct update *update, uint64_t start, uint64_t end)
{
    struct disperse_burst *burst = update->burst;
    const struct disperse *disperse = burst->disperse;
    const uint64_t offset = round_down(disperse, start) / disperse->data_count;
    AUTO(dict) xdata = dict_get(update->xdata, SHARD_TENTATIVE_KEY) ? dict_new() : NULL;
    if (xdata && dict_set_int(xdata, SHARD_TENTATIVE_KEY, 1) < 0)
        return -ENOMEM;
    const struct fallocate_args in = { .fd = update->fd,
                                       .xdata = xdata,
                                       .flags = FALLOC_FL_KEEP_SIZE,
                                       .offset = offset,
                                       .size = fragment_length(end, disperse->data_count) -
                                               offset };
    const struct cluster_view view = burst_view(burst, update->call);
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_FALLOCATE, &in);

    if (!burst_is_viable(burst, legs_succeeded(fan)))
        return legs_error(fan, view.members);
    burst_keep(burst, view.members & ~legs_failed_with(fan, -ENOTCONN));
    if (burst_exclude_stale(burst, PART_CONTENTS) < 0 || !(legs_succeeded(fan) & burst->current))
        return -ENOTCONN;
    struct fallocate_reply *out = &fan->leg[bricks_first(legs_succeeded(fan) & burst->current)]
                                       .reply.fallocate;
    marks_scale(disperse, &out->prestat, burst->size);
    marks_scale(disperse, &out->poststat, burst->size);
    note_reply(update, FOP_FALLOCATE, out);
    return 0;
}

/* A brick under a quota limit frees the blocks past the end of a fragment before it grows. */
static int grow_over_allocation(struct update *update, uint64_t start, uint64_t end)
{
    const uint64_t added = end - MAX(start, update->burst->size);
    const int ret = resize(update, end, false);

    if (ret < 0 || update->poststat.blocks >= update->prestat.blocks + added / 512)
        return ret;
    return allocate(update, start, end);
}

static int change_space(struct update *update, enum fop op, const void *args)
{
    const struct fallocate_args *space = args;
    const struct discard_args *hole = args;
    const struct zerofill_args *zeros = args;
    const uint64_t start = op == FOP_FALLOCATE ? space->offset
                           : op == FOP_DISCARD ? hole->offset
                                               : zeros->offset;
    const uint64_t bytes = op == FOP_FALLOCATE ? space->size
                           : op == FOP_DISCARD ? hole->size
                                               : zeros->size;
    const bool keeps_size = op == FOP_DISCARD ||
                            (op == FOP_FALLOCATE && (space->flags & FALLOC_FL_KEEP_SIZE));

    if (bytes == 0 || start > INT64_MAX || bytes > INT64_MAX)
        return -EINVAL;
    if (start + bytes > INT64_MAX - STRIPE_BYTES_MAX)
        return -EFBIG;
    int ret = op == FOP_FALLOCATE ? 0 : zero_range(update, start, start + bytes);
    if (ret == 0 && op != FOP_DISCARD)
        ret = allocate(update, start, start + bytes);
    const uint64_t size = update->burst->size;
    if (ret == -ENOSPC && op != FOP_DISCARD && start + bytes > size)
        (void)resize(update, size, false); /* frees it on the bricks that had the space */
    if (ret == 0 && !keeps_size && start + bytes > size)
        return grow_over_allocation(update, start, start + bytes);
    return ret < 0 || update->has_run ? ret : resize(update, size, false); /* for the reply */
}

/* --- operations ------------------------------------------------------------------------------- */

static int write_claimed(struct update *update, const struct writev_args *in)
{
    const uint64_t offset = write_appends(in->fd->flags, in->flags) ? update->burst->size
                                                                    : in->offset;

    if (offset + in->payload.bytes > INT64_MAX - STRIPE_BYTES_MAX)
        return -EFBIG;
    if (disperse_is_misaligned(update->burst->disperse, in->fd, in->flags, offset,
                               in->payload.bytes))
        return -EINVAL;
    return (int)write_range(update, &in->payload, offset, offset + in->payload.bytes);
}

static int run_claimed(struct update *update, enum fop op, const void *args)
{
    if (update->burst->type != S_IFREG)
        return update->burst->type == S_IFDIR ? -EISDIR : -EINVAL;
    if (op == FOP_WRITEV)
        return write_claimed(update, args);
    if (op != FOP_TRUNCATE && op != FOP_FTRUNCATE)
        return change_space(update, op, args);
    const uint64_t size = op == FOP_TRUNCATE ? ((const struct truncate_args *)args)->offset
                                             : ((const struct ftruncate_args *)args)->offset;
    if (size > INT64_MAX - STRIPE_BYTES_MAX)
        return size > INT64_MAX ? -EINVAL : -EFBIG;
    return truncate_to(update, size);
}

/* Everything but an append has the same effect when it runs again under a new lock. */
static int transact(struct disperse *disperse, struct call *call, struct claim claim, enum fop op,
                    const void *args, void *reply)
{
    struct update update = { .call = call,
                             .fd = fop_subject_fd(op, args),
                             .xdata = *fop_args_xdata(op, args) };
    const struct writev_args *write = args;
    const bool is_append = op == FOP_WRITEV && write_appends(write->fd->flags, write->flags);
    uint64_t until_ns = 0;
    int ret;

    claim.inode = fop_subject(op, args);
    if (update.fd && !update.fd->anonymous && op == FOP_WRITEV &&
        (update.fd->flags & O_ACCMODE) == O_RDONLY && !(write->flags & O_ACCMODE))
        return -EBADF;
    do {
        ret = claim_for_change(disperse, &claim, update.fd);
        if (ret < 0)
            break;
        update.burst = claim_burst(&claim);
        ret = run_claimed(&update, op, args);
        burst_leave(&claim);
    } while (ret == -ENOTCONN && !is_append && cluster_may_retry(&disperse->cluster, &until_ns));
    *fop_reply_prestat(op, reply) = update.prestat;
    *fop_reply_poststat(op, reply) = update.poststat;
    *fop_reply_xdata(op, reply) = update.reply_xdata;
    return ret;
}

int disperse_write(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    const struct writev_args *in = args;
    struct writev_reply *out = reply;
    struct claim claim = { .end = UINT64_MAX };
    struct fsync_reply synced = { 0 };

    if (in->offset > INT64_MAX)
        return -EINVAL;
    if (in->payload.bytes == 0) {
        out->poststat.gfid = in->fd->inode->gfid;
        const int ret = disperse_restat(disperse, &out->poststat);
        out->prestat = out->poststat;
        return MIN(ret, 0);
    }
    if (!write_appends(in->fd->flags, in->flags)) {
        claim.start = round_down(disperse, in->offset);
        claim.end = round_up(disperse, in->offset + in->payload.bytes);
    }
    const int bytes = transact(disperse, call, claim, op, args, reply);
    if (bytes < 0 || !((in->flags | in->fd->flags) & O_DSYNC))
        return bytes;
    const int ret = disperse_sync(disperse, call, FOP_FSYNC, &(struct fsync_args){ .fd = in->fd },
                                  &synced);
    fsync_reply_fini(&synced);
    return ret < 0 ? ret : bytes;
}

/* TRUNCATE, FALLOCATE, DISCARD and ZEROFILL. */
int disperse_reshape(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    return transact(disperse, call, (struct claim){ .end = UINT64_MAX }, op, args, reply);
}

/* The caller copies: equal offsets in two files need not be alike in stripes. */
int disperse_copy(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                  void *reply)
{
    (void)disperse, (void)call, (void)op, (void)args, (void)reply;
    return -EXDEV;
}
