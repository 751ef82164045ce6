/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Memory of the program is sent from where it is, and what is read lands there, unless it is in
 * more pieces than a payload has room for, or goes to several bricks: then it is copied. */
#include "api/data.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <string.h>

#include "core/offload.h"
#include "fop/open_flags.h"
#include "fop/write_flags.h"
#include "graph/fanout.h"
#include "graph/gate.h"

enum {
    IOVS_MAX = 1 << 16,
    PIECE_BYTES = 1 << 20,   /* of a large transfer */
    PIECES_AT_ONCE = 4,
    COPIED_BYTES_MAX = 32 << 20,
    DIRECT_BYTES = 4096,     /* any disk takes such pieces with O_DIRECT */
};

/* --- places in an iovec ----------------------------------------------------------------------- */

struct cursor {
    const struct iovec *iov;
    size_t skip; /* bytes of the first that are done */
    uint64_t left;
};

static struct cursor cursor_of(const struct iovec *iov, int count)
{
    struct cursor cursor = { .iov = iov };

    for (int i = 0; i < count; i++)
        cursor.left += iov[i].iov_len;
    return cursor;
}

/* The next piece of at most so many bytes. */
static struct iovec cursor_take(struct cursor *cursor, size_t bytes)
{
    while (cursor->iov->iov_len == cursor->skip) {
        cursor->iov++;
        cursor->skip = 0;
    }
    struct iovec piece = { .iov_base = (char *)cursor->iov->iov_base + cursor->skip,
                           .iov_len = MIN(bytes, cursor->iov->iov_len - cursor->skip) };
    cursor->skip += piece.iov_len;
    cursor->left -= piece.iov_len;
    return piece;
}

static void cursor_pass(struct cursor *cursor, size_t bytes)
{
    while (bytes > 0)
        bytes -= cursor_take(cursor, bytes).iov_len;
}

static void copy_out(struct cursor *cursor, const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->segs; i++) {
        const char *from = payload->iov[i].iov_base;
        for (size_t left = payload->iov[i].iov_len; left > 0;) {
            struct iovec piece = cursor_take(cursor, left);
            memcpy(piece.iov_base, from, piece.iov_len);
            from += piece.iov_len;
            left -= piece.iov_len;
        }
    }
}

/* false: so many bytes are in more pieces than a payload has room for. */
static bool borrow(struct cursor *cursor, uint32_t bytes, struct payload *payload)
{
    struct cursor at = *cursor;

    for (uint32_t left = bytes; left > 0;) {
        if (payload->segs == PAYLOAD_SEGS_MAX) {
            payload_fini(payload);
            return false;
        }
        struct iovec piece = cursor_take(&at, left);
        payload_add_borrowed(payload, piece.iov_base, (uint32_t)piece.iov_len);
        left -= (uint32_t)piece.iov_len;
    }
    *cursor = at;
    return true;
}

struct copy_job {
    struct cursor *cursor;
    const struct payload *payload;
};

static void copy_in_job(void *arg)
{
    const struct copy_job *job = arg;
    const struct payload *payload = job->payload;
    struct cursor *cursor = job->cursor;

    for (uint32_t i = 0; i < payload->segs; i++) {
        char *to = payload->iov[i].iov_base;
        for (size_t left = payload->iov[i].iov_len; left > 0;) {
            struct iovec piece = cursor_take(cursor, left);
            memcpy(to, piece.iov_base, piece.iov_len);
            to += piece.iov_len;
            left -= piece.iov_len;
        }
    }
}

/* Appends keep the order in which they were started. */
static int copy_in(const struct file *file, struct cursor *cursor, uint32_t bytes,
                   struct payload *payload)
{
    struct copy_job job = { cursor, payload };
    const int ret = payload_alloc(payload, bytes);

    if (ret == 0)
        offload(OFFLOAD_COPY, file->fd->flags & O_APPEND ? 0 : bytes, copy_in_job, &job);
    return ret;
}

static void copy_out_job(void *arg)
{
    const struct copy_job *job = arg;

    copy_out(job->cursor, job->payload);
}

/* --- reading and writing ---------------------------------------------------------------------- */

/* What was read may lie in its place already. */
static void put_in_place(struct cursor *cursor, const struct payload *landing,
                         const struct payload *payload)
{
    bool has_landed = payload->segs > 0 && landing->segs > 0 &&
                      payload->iov[0].iov_base == landing->iov[0].iov_base;

    if (has_landed)
        cursor_pass(cursor, payload->bytes);
    else
        offload(OFFLOAD_COPY, payload->bytes, copy_out_job, &(struct copy_job){ cursor, payload });
}

/* Programs do not learn how large the sectors of the brick's disk are: guests ask for 512 bytes
 * also where it has 4096. What such a disk has refused goes without O_DIRECT. */
static bool is_aligned(const struct file *file, uint64_t offset, uint64_t bytes)
{
    return !(file->fd->flags & O_DIRECT) || (offset | bytes) % DIRECT_BYTES == 0;
}

static uint32_t flags_of(const struct file *file, uint64_t offset, uint64_t bytes)
{
    return !file->has_large_sectors || is_aligned(file, offset, bytes)
               ? file->fd->flags
               : (file->fd->flags & ~(uint32_t)O_DIRECT) | FLAGS_GIVEN;
}

typedef long chunk_fn(struct file *file, struct call *call, struct deed *deed,
                      struct cursor *cursor, uint64_t done);

static long chunk_do(struct file *file, struct call *call, struct deed *deed,
                     struct cursor *cursor, uint64_t done, chunk_fn *fn)
{
    uint64_t bytes = MIN(cursor->left, (uint64_t)CHUNK_BYTES_MAX);
    bool was_known = file->has_large_sectors; /* another request may learn it while we wait */
    long ret = fn(file, call, deed, cursor, done);

    if (ret != -EINVAL || was_known || is_aligned(file, deed->offset + done, bytes))
        return ret;
    file->has_large_sectors = true;
    return fn(file, call, deed, cursor, done);
}

static long read_chunk(struct file *file, struct call *call, struct deed *deed,
                       struct cursor *cursor, uint64_t done)
{
    uint32_t bytes = (uint32_t)MIN(cursor->left, (uint64_t)CHUNK_BYTES_MAX);
    const struct readv_args args = { .fd = file->fd, .offset = deed->offset + done, .size = bytes,
                                     .flags = flags_of(file, deed->offset + done, bytes) };
    struct cursor ahead = *cursor;
    struct payload landing = { .segs = 0 };
    struct readv_reply out = { 0 };

    call->landing = borrow(&ahead, args.size, &landing) ? &landing : NULL;
    long ret = fop_readv(file->top, call, &args, &out);
    call->landing = NULL;
    if (ret >= 0) {
        payload_truncate(&out.payload, MIN(out.payload.bytes, args.size));
        ret = out.payload.bytes;
        put_in_place(cursor, &landing, &out.payload);
        deed->post = out.stat;
        deed->is_at_end = args.offset + (uint64_t)ret >= out.stat.size;
    }
    readv_reply_fini(&out);
    return ret;
}

bool file_has_sets(const struct file *file)
{
    const struct graph *graph = file->volume->graph;

    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->type->children_hold != CHILDREN_HOLD_OTHER)
            return true;
    return false;
}

/* Each replica or fragment is sent at another moment, and a guest may change a page meanwhile. */
bool deed_needs_copy(const struct file *file, const struct deed *deed)
{
    return deed->op == FOP_WRITEV && file_has_sets(file);
}

/* Copies must leave most of the arena free: a write needs more buffers before it can end. */
static void copy_begin(struct volume *volume, uint32_t bytes)
{
    HOLD(&volume->mutex);
    while (volume->copied_bytes >= COPIED_BYTES_MAX)
        fcond_wait(&volume->copy_ended, &volume->mutex, "room for a write's copy");
    volume->copied_bytes += buf_room(bytes);
}

static void copy_end(struct volume *volume, uint32_t bytes)
{
    HOLD(&volume->mutex);
    volume->copied_bytes -= buf_room(bytes);
    fcond_wake_all(&volume->copy_ended);
}

static long write_chunk(struct file *file, struct call *call, struct deed *deed,
                        struct cursor *cursor, uint64_t done)
{
    uint32_t bytes = (uint32_t)MIN(cursor->left, (uint64_t)CHUNK_BYTES_MAX);
    struct writev_args args = { .fd = file->fd, .offset = deed->offset + done,
                                .flags = flags_of(file, deed->offset + done, bytes) | deed->flags };
    struct cursor ahead = *cursor;
    struct writev_reply out = { 0 };
    const bool is_copied = deed_needs_copy(file, deed) || !borrow(&ahead, bytes, &args.payload);
    long ret = 0;

    if (is_copied) {
        copy_begin(file->volume, bytes);
        /* copy: it may change, or has many pieces */
        ret = copy_in(file, &ahead, bytes, &args.payload);
    }
    if (ret == 0)
        ret = fop_writev(file->top, call, &args, &out);
    if (ret >= 0) {
        cursor_pass(cursor, (size_t)ret);
        deed->pre = done ? deed->pre : out.prestat;
        deed->post = out.poststat;
    }
    payload_fini(&args.payload);
    if (is_copied)
        copy_end(file->volume, bytes);
    writev_reply_fini(&out);
    return ret;
}

/* Up to the first chunk that is not whole. A failure always counts, because programs take a
 * short read for the end of the file. */
static long read_all(struct file *file, struct call *call, struct deed *deed, struct cursor cursor)
{
    uint64_t done = 0;

    while (cursor.left > 0) {
        uint64_t wanted = MIN(cursor.left, (uint64_t)CHUNK_BYTES_MAX);
        long ret = chunk_do(file, call, deed, &cursor, done, read_chunk);
        if (ret < 0)
            return ret;
        done += (uint64_t)ret;
        if (ret < (long)wanted)
            break;
    }
    return (long)done;
}

/* All, or the failure. A disk that fills up takes a part first: programs do not ask why, and make
 * an I/O error of it. */
static long write_all(struct file *file, struct call *call, struct deed *deed, struct cursor cursor)
{
    uint64_t done = 0;

    while (cursor.left > 0) {
        long ret = chunk_do(file, call, deed, &cursor, done, write_chunk);
        if (ret <= 0)
            return ret < 0 ? ret : -EIO;
        done += (uint64_t)ret;
    }
    return (long)done;
}

/* --- large transfers: several pieces at once, so that the network and the disk overlap -------- */

struct pipeline {
    struct file *file;
    const struct call *call;
    struct deed asked;
    pthread_mutex_t mutex; /* what follows */
    struct deed *deed;
    struct cursor cursor;
    uint64_t next, end; /* end: where the first short or failed piece stopped */
    long error;         /* of that piece */
};

/* false: nothing is left. */
static bool piece_begin(struct pipeline *pipeline, uint64_t *ret_start, struct cursor *ret_cursor)
{
    HOLD(&pipeline->mutex);
    if (pipeline->next >= pipeline->end)
        return false;
    *ret_start = pipeline->next;
    *ret_cursor = pipeline->cursor;
    ret_cursor->left = MIN(ret_cursor->left, (uint64_t)PIECE_BYTES);
    cursor_pass(&pipeline->cursor, ret_cursor->left);
    pipeline->next += ret_cursor->left;
    return true;
}

static void piece_end(struct pipeline *pipeline, const struct deed *piece, uint64_t start,
                      uint64_t bytes, long ret)
{
    uint64_t stop = start + (uint64_t)MAX(ret, 0);

    HOLD(&pipeline->mutex);
    if (stop < MIN(start + bytes, pipeline->end)) {
        pipeline->end = stop;
        pipeline->error = MIN(ret, 0);
    }
    if (ret >= 0 && start == 0)
        pipeline->deed->pre = piece->pre;
    if (piece->post.mode && piece->post.size >= pipeline->deed->post.size)
        pipeline->deed->post = piece->post;
}

static void pipeline_leg(void *arg)
{
    struct pipeline *pipeline = arg;
    struct call call = call_clone(pipeline->call);
    struct cursor cursor;
    uint64_t start;

    while (piece_begin(pipeline, &start, &cursor)) {
        struct deed piece = pipeline->asked;
        piece.offset += start;
        piece.flags |= WRITE_THROUGH; /* holding it would only add a copy */
        long ret = piece.op == FOP_READV ? read_all(pipeline->file, &call, &piece, cursor)
                                         : write_all(pipeline->file, &call, &piece, cursor);
        piece_end(pipeline, &piece, start, cursor.left, ret);
    }
}

static long transfer_in_pieces(struct file *file, struct call *call, struct deed *deed,
                               struct cursor cursor)
{
    struct pipeline pipeline = {
        .file = file, .call = call, .asked = *deed, .mutex = PTHREAD_MUTEX_INITIALIZER,
        .deed = deed, .cursor = cursor, .end = cursor.left,
    };
    struct fgroup group;
    uint64_t legs = 0;

    deed->post.size = 0;
    fgroup_init(&group, 0);
    while (legs < PIECES_AT_ONCE && legs * PIECE_BYTES < cursor.left &&
           fgroup_start(&group, "transfer", pipeline_leg, &pipeline) == 0)
        legs++;
    if (legs == 0)
        pipeline_leg(&pipeline);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    deed->is_at_end = deed->offset + pipeline.end >= deed->post.size;
    return pipeline.error ?: (long)pipeline.end;
}

/* An append must stay in order, and a synchronous write would sync once for each piece. */
static long transfer(struct file *file, struct call *call, struct deed *deed)
{
    struct cursor cursor = cursor_of(deed->iov, deed->iov_count);
    bool is_read = deed->op == FOP_READV;

    if (cursor.left >= 2 * (uint64_t)PIECE_BYTES &&
        (is_read || !((file->fd->flags | deed->flags) & (O_APPEND | O_DSYNC))))
        return transfer_in_pieces(file, call, deed, cursor);
    return is_read ? read_all(file, call, deed, cursor) : write_all(file, call, deed, cursor);
}

/* --- the rest --------------------------------------------------------------------------------- */

#define KEEP_STATS(deed, out)                                                                      \
    do {                                                                                           \
        (deed)->pre = (out).prestat;                                                               \
        (deed)->post = (out).poststat;                                                             \
    } while (0)

static long sync_data(struct xlator *top, struct fd *fd, struct call *call, struct deed *deed)
{
    const struct fsync_args args = { .fd = fd, .datasync = deed->flags };
    struct fsync_reply out = { 0 };
    int ret = fop_fsync(top, call, &args, &out);

    KEEP_STATS(deed, out);
    fsync_reply_fini(&out);
    return ret;
}

static long cut(struct xlator *top, struct fd *fd, struct call *call, struct deed *deed)
{
    const struct ftruncate_args args = { .fd = fd, .offset = deed->size };
    struct ftruncate_reply out = { 0 };
    int ret = fop_ftruncate(top, call, &args, &out);

    KEEP_STATS(deed, out);
    ftruncate_reply_fini(&out);
    return ret;
}

static long allocate(struct xlator *top, struct fd *fd, struct call *call, struct deed *deed)
{
    const struct fallocate_args args = { .fd = fd, .flags = deed->flags, .offset = deed->offset,
                                         .size = deed->size };
    struct fallocate_reply out = { 0 };
    int ret = fop_fallocate(top, call, &args, &out);

    KEEP_STATS(deed, out);
    fallocate_reply_fini(&out);
    return ret;
}

static long give_back(struct xlator *top, struct fd *fd, struct call *call, struct deed *deed)
{
    const struct discard_args args = { .fd = fd, .offset = deed->offset, .size = deed->size };
    struct discard_reply out = { 0 };
    int ret = fop_discard(top, call, &args, &out);

    KEEP_STATS(deed, out);
    discard_reply_fini(&out);
    return ret;
}

static long fill_with_zeros(struct xlator *top, struct fd *fd, struct call *call, struct deed *deed)
{
    const struct zerofill_args args = { .fd = fd, .offset = deed->offset, .size = deed->size };
    struct zerofill_reply out = { 0 };
    int ret = fop_zerofill(top, call, &args, &out);

    KEEP_STATS(deed, out);
    zerofill_reply_fini(&out);
    return ret;
}

/* QEMU cannot say through this library whether zeros need blocks. An image that has nearly all of
 * its blocks was preallocated, and keeps them. */
static bool is_in_thin_image(const struct file *file, const struct call *call,
                             const struct deed *deed)
{
    if (!file->guard || !(deed->flags & FALLOC_FL_PUNCH_HOLE))
        return false;
    struct call own = call_clone(call);
    struct fstat_reply out = { 0 };
    const bool is_thin = fop_fstat(file->top, &own, &(struct fstat_args){ .fd = file->fd },
                                   &out) >= 0 &&
                         deed->offset + deed->size <= out.stat.size &&
                         out.stat.blocks < (out.stat.size - out.stat.size / 64) / 512;

    fstat_reply_fini(&out);
    return is_thin;
}

static long zeros_put(struct file *file, struct call *call, struct deed *deed)
{
    const long ret = is_in_thin_image(file, call, deed) ? give_back(file->top, file->fd, call, deed)
                                                        : -EOPNOTSUPP;

    return ret == -EOPNOTSUPP ? fill_with_zeros(file->top, file->fd, call, deed) : ret;
}

/* --- all of them ------------------------------------------------------------------------------ */

static bool is_written(const struct deed *deed)
{
    return deed->op != FOP_READV && deed->op != FOP_FSYNC;
}

/* More than could be answered. */
static bool is_too_much(const struct deed *deed)
{
    uint64_t bytes = 0;
    bool overflows = deed->iov_count < 0 || deed->iov_count > IOVS_MAX;

    for (int i = 0; i < deed->iov_count && !overflows; i++)
        overflows = ckd_add(&bytes, bytes, deed->iov[i].iov_len);
    return overflows || bytes > INT64_MAX;
}

bool deed_lacks_memory(const struct deed *deed)
{
    for (int i = 0; i < deed->iov_count; i++)
        if (!deed->iov[i].iov_base && deed->iov[i].iov_len > 0)
            return true;
    return false;
}

int deed_check(const struct file *file, const struct deed *deed)
{
    uint32_t access = file->fd->flags & O_ACCMODE;
    uint64_t end;

    if (file->fd->is_dir && deed->op != FOP_FSYNC)
        return is_written(deed) ? -EBADF : -EISDIR;
    if (is_written(deed) && access == O_RDONLY)
        return -EBADF;
    if (deed->op == FOP_READV && access == O_WRONLY)
        return -EBADF;
    if (deed->iov_count > 0 && !deed->iov)
        return -EFAULT;
    if (is_too_much(deed) || (int64_t)deed->offset < 0 || (int64_t)deed->size < 0)
        return -EINVAL;
    if (deed->op == FOP_FALLOCATE || deed->op == FOP_DISCARD || deed->op == FOP_ZEROFILL)
        return deed->size == 0 || ckd_add(&end, deed->offset, deed->size) ? -EINVAL : 0;
    return deed_lacks_memory(deed) ? -EFAULT : 0;
}

/* A transfer leaves the file's own offset behind it. */
static void offset_move(struct file *file, const struct deed *deed, long ret)
{
    if (ret < 0)
        return;
    bool is_append = deed->op == FOP_WRITEV && (file->fd->flags & O_APPEND);
    file->offset = is_append ? deed->post.size : deed->offset + (uint64_t)ret;
}

long deed_do(struct file *file, struct call *call, struct deed *deed)
{
    struct xlator *top = file->top;
    long ret = -EOPNOTSUPP;

    if (is_written(deed))
        file->is_dirty = true;
    if (deed->op == FOP_READV || deed->op == FOP_WRITEV)
        ret = transfer(file, call, deed);
    else if (deed->op == FOP_FSYNC)
        ret = sync_data(top, file->fd, call, deed);
    else if (deed->op == FOP_FTRUNCATE)
        ret = cut(top, file->fd, call, deed);
    else if (deed->op == FOP_FALLOCATE)
        ret = allocate(top, file->fd, call, deed);
    else if (deed->op == FOP_DISCARD)
        ret = give_back(top, file->fd, call, deed);
    else if (deed->op == FOP_ZEROFILL)
        ret = zeros_put(file, call, deed);
    if (is_written(deed)) { /* a write that failed may have written a part */
        int cleared = caller_clear_set_id(file, call, &deed->post);
        ret = ret >= 0 && cleared < 0 ? cleared : ret;
    }
    if (deed->op != FOP_READV && deed->op != FOP_WRITEV)
        return MIN(ret, 0);
    offset_move(file, deed, ret);
    return ret;
}
