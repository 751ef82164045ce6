/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* READ and SEEK. A read that one block satisfies costs one round trip and no copy. A missing or
 * short block is a hole or the end of the file, and only the current size can tell which. */
#include <errno.h>
#include <fcntl.h>

#include "xlators/features/shard/shard.h"

enum {
    WHAT_DATA = 0,
    WHAT_HOLE = 1,
    HOLE_SEARCH_BLOCKS_MAX = 1024
};

static int read_block(struct shard_op *op, const struct readv_args *in, uint64_t offset,
                      uint32_t bytes, struct readv_reply *out)
{
    struct readv_args args = *in;
    const struct shard_request request = {
        .fop = FOP_READV,
        .index = offset / op->file->block_size,
        .args = &args,
        .fd = &args.fd,
        .reply = out,
    };

    args.offset = offset % op->file->block_size;
    args.size = bytes;
    args.flags = in->flags ? in->flags : in->fd->flags;
    int ret = shard_block_call(op, &request);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    payload_truncate(&out->payload, MIN(out->payload.bytes, bytes));
    return (int)out->payload.bytes;
}

/* `to` comes from payload_alloc: all segments but the last are BUF_BYTES_MAX long. */
static void payload_put(struct payload *to, size_t at, const struct payload *from)
{
    for (uint32_t i = 0; i < from->segs; i++) {
        for (size_t done = 0, bytes; done < from->iov[i].iov_len; done += bytes, at += bytes) {
            bytes = MIN(from->iov[i].iov_len - done, BUF_BYTES_MAX - at % BUF_BYTES_MAX);
            memcpy((char *)to->iov[at / BUF_BYTES_MAX].iov_base + at % BUF_BYTES_MAX,
                   (char *)from->iov[i].iov_base + done, bytes);
        }
    }
}

static int payload_pad(struct payload *payload, uint32_t bytes)
{
    struct payload padded = { 0 };
    int ret = payload_alloc(&padded, bytes);

    if (ret < 0)
        return ret;
    for (uint32_t i = 0; i < padded.segs; i++)
        memset(padded.iov[i].iov_base, 0, padded.iov[i].iov_len);
    payload_put(&padded, 0, payload); /* copy: a reply is one payload */
    payload_fini(payload);
    *payload = padded;
    return 0;
}

/* Reads the `bytes` of the request that are inside the file. Blocks are asked for the request's own
 * range, which O_DIRECT needs. Returns 1 if some of it was a hole. */
static int read_range(struct shard_op *op, const struct readv_args *in, uint32_t bytes,
                      struct readv_reply *out)
{
    const struct payload *landing = op->caller->landing;
    bool has_hole = false;
    int ret = 0;

    for (uint32_t done = 0, piece; done < bytes && ret >= 0; done += piece) {
        struct readv_reply more = { 0 }, *reply = done ? &more : out;
        piece = (uint32_t)shard_piece(op->file, in->offset + done, in->size - done);
        op->caller->landing = piece == in->size ? landing : NULL;
        ret = read_block(op, in, in->offset + done, piece, reply);
        has_hole |= reply->payload.bytes < MIN(piece, bytes - done);
        payload_truncate(&reply->payload, MIN(reply->payload.bytes, bytes - done));
        if (ret >= 0 && out->payload.bytes < bytes)
            ret = payload_pad(&out->payload, bytes);
        if (ret >= 0)
            payload_put(&out->payload, done, &more.payload);
        readv_reply_fini(&more);
    }
    op->caller->landing = landing;
    return ret < 0 ? ret : has_hole;
}

static uint32_t bytes_inside(const struct readv_args *in, uint64_t size)
{
    return (uint32_t)MIN(size - MIN(size, in->offset), in->size);
}

/* The size must be known before the data is read: what a concurrent write has added since would
 * otherwise be taken for a hole. */
static int read_locked(struct shard_op *op, const struct readv_args *in, struct readv_reply *out)
{
    struct iatt stat = shard_stat_cached(op);
    int ret = in->offset + in->size < stat.size ? 0 : shard_stat_fetch(op, op->file->inode, &stat);

    for (unsigned tries = 0; ret >= 0 && tries < SHARD_TRIES_MAX; tries++) {
        uint64_t assumed = stat.size;
        readv_reply_fini(out);
        ret = read_range(op, in, bytes_inside(in, assumed), out);
        if (ret > 0)
            ret = shard_stat_fetch(op, op->file->inode, &stat);
        if (stat.size >= assumed)
            break;
    }
    if (ret < 0)
        return ret;
    payload_truncate(&out->payload, MIN(out->payload.bytes, bytes_inside(in, stat.size)));
    out->stat = stat;
    out->eof = in->offset + out->payload.bytes >= stat.size;
    return (int)out->payload.bytes;
}

int shard_read(struct shard_op *op, const struct readv_args *in, struct readv_reply *out)
{
    struct readv_args bounded = *in;

    if ((in->fd->flags & O_ACCMODE) == O_WRONLY)
        return -EBADF;
    if (in->offset > INT64_MAX)
        return -EINVAL;
    bounded.size = MIN(in->size, (uint32_t)PAYLOAD_BYTES_MAX);
    frwlock_read(&op->file->content);
    int ret = read_locked(op, &bounded, out);
    frwlock_unlock(&op->file->content);
    return ret;
}

/* Moves *offset to what is sought (returns 1) or to the start of the next block (returns 0). */
static int seek_block(struct shard_op *op, const struct seek_args *in, uint64_t *offset)
{
    uint64_t block_size = op->file->block_size;
    struct seek_args args = { .fd = in->fd, .offset = *offset % block_size, .what = in->what };
    struct seek_reply out = { 0 };
    const struct shard_request request = {
        .fop = FOP_SEEK,
        .index = *offset / block_size,
        .args = &args,
        .fd = &args.fd,
        .reply = &out,
    };
    int ret = shard_block_call(op, &request);
    uint64_t found = MIN(MAX(out.offset, args.offset), block_size);

    seek_reply_fini(&out);
    if (ret == -ENOENT && op->shard->has_lost_blocks) /* so that a copy reads it, and fails */
        found = in->what == WHAT_DATA ? args.offset : block_size;
    else if (ret == -ENOENT || ret == -ENXIO)
        found = in->what == WHAT_HOLE ? args.offset : block_size;
    else if (ret < 0)
        return ret;
    *offset += found - args.offset;
    return found < block_size;
}

uint32_t shard_hole_bytes(struct shard_op *op, struct fd *fd, uint64_t offset, uint32_t most)
{
    const struct seek_args in = { .fd = fd, .what = WHAT_DATA };
    uint64_t end = offset;

    while (end - offset < most && seek_block(op, &in, &end) == 0)
        continue;
    return (uint32_t)MIN(end - offset, most);
}

int shard_seek(struct shard_op *op, const struct seek_args *in, struct seek_reply *out)
{
    uint64_t offset = in->offset;
    struct iatt stat;

    if (in->what != WHAT_DATA && in->what != WHAT_HOLE)
        return -EINVAL;
    int ret = shard_stat_fetch(op, op->file->inode, &stat);
    if (ret < 0)
        return ret;
    for (unsigned blocks = 0; ret == 0 && offset < stat.size; blocks++) {
        if (in->what == WHAT_HOLE && blocks == HOLE_SEARCH_BLOCKS_MAX)
            offset = stat.size; /* a hole may always be reported as data */
        else
            ret = seek_block(op, in, &offset) ?: shard_skip_missing(op, &offset, stat.size);
    }
    if (ret < 0)
        return ret;
    out->offset = MIN(offset, stat.size);
    return (in->what == WHAT_DATA ? offset : in->offset) >= stat.size ? -ENXIO : 0;
}
