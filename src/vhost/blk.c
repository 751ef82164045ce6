/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/blk.h"

#include <endian.h>
#include <string.h>

enum {
    SEGMENTS_MAX = 126, /* with header and status, it fits QEMU's default ring */
    REQUEST_BYTES_MAX = 1 << 30,
    ZEROES_BYTES_MAX = 32 << 20, /* a brick may have to write them */
    PAGE_SECTORS = 8,
};

uint64_t blk_features(const struct blk *blk)
{
    const uint64_t writing = FEATURE(VIRTIO_BLK_F_DISCARD) | FEATURE(VIRTIO_BLK_F_WRITE_ZEROES);

    return FEATURE(VIRTIO_BLK_F_SEG_MAX) | FEATURE(VIRTIO_BLK_F_BLK_SIZE) |
           FEATURE(VIRTIO_BLK_F_TOPOLOGY) | FEATURE(VIRTIO_BLK_F_FLUSH) | FEATURE(VIRTIO_BLK_F_MQ) |
           (blk->is_read_only ? FEATURE(VIRTIO_BLK_F_RO) : writing);
}

struct virtio_blk_config blk_config(const struct blk *blk)
{
    return (struct virtio_blk_config){
        .capacity = htole64(blk->bytes / SECTOR_BYTES),
        .seg_max = htole32(SEGMENTS_MAX),
        .blk_size = htole32(SECTOR_BYTES),
        .min_io_size = htole16(PAGE_SECTORS),
        .wce = 1,
        .num_queues = htole16(QUEUES_MAX),
        .max_discard_sectors = htole32(REQUEST_BYTES_MAX / SECTOR_BYTES),
        .max_discard_seg = htole32(1),
        .discard_sector_alignment = htole32(PAGE_SECTORS),
        .max_write_zeroes_sectors = htole32(ZEROES_BYTES_MAX / SECTOR_BYTES),
        .max_write_zeroes_seg = htole32(1),
        .write_zeroes_may_unmap = 1,
    };
}

struct buffers { /* the guest may divide a request among them in any way */
    struct iovec *pieces;
    unsigned count;
};

/* Copies their first bytes and removes them. false: they are too short. */
static bool consume(struct buffers *buffers, void *to, size_t bytes)
{
    while (bytes > 0 && buffers->count > 0) {
        struct iovec *piece = buffers->pieces;
        const size_t part = MIN(bytes, piece->iov_len);
        to = mempcpy(to, piece->iov_base, part);
        bytes -= part;
        *piece = (struct iovec){ (char *)piece->iov_base + part, piece->iov_len - part };
        if (piece->iov_len == 0)
            *buffers = (struct buffers){ piece + 1, buffers->count - 1 };
    }
    __atomic_signal_fence(__ATOMIC_SEQ_CST); /* the compiler must not read the original again */
    return bytes == 0;
}

static uint8_t set_range(const struct blk *blk, uint64_t sector, uint64_t bytes,
                         struct blk_request *request)
{
    const uint64_t bytes_max = request->type == VIRTIO_BLK_T_WRITE_ZEROES ? ZEROES_BYTES_MAX
                                                                          : REQUEST_BYTES_MAX;

    if (bytes > bytes_max || bytes % SECTOR_BYTES != 0 || sector > blk->bytes / SECTOR_BYTES ||
        bytes > blk->bytes - sector * SECTOR_BYTES ||
        (blk->is_read_only && request->type != VIRTIO_BLK_T_IN))
        return VIRTIO_BLK_S_IOERR;
    request->offset = sector * SECTOR_BYTES;
    request->bytes = bytes;
    return VIRTIO_BLK_S_OK;
}

static uint8_t parse_transfer(const struct blk *blk, uint64_t sector, struct buffers data,
                              struct blk_request *request)
{
    uint64_t bytes = 0;

    for (unsigned i = 0; i < data.count; i++)
        bytes += data.pieces[i].iov_len;
    request->data = data.pieces;
    request->data_count = data.count;
    request->filled_bytes = request->type == VIRTIO_BLK_T_IN ? (uint32_t)bytes : 0;
    return set_range(blk, sector, bytes, request);
}

static uint8_t parse_range(const struct blk *blk, struct buffers data, struct blk_request *request)
{
    const uint32_t known_flags = request->type == VIRTIO_BLK_T_WRITE_ZEROES
                                     ? VIRTIO_BLK_WRITE_ZEROES_FLAG_UNMAP
                                     : 0;
    struct virtio_blk_discard_write_zeroes range;

    if (!consume(&data, &range, sizeof(range)))
        return VIRTIO_BLK_S_IOERR;
    if (data.count > 0 || (le32toh(range.flags) & ~known_flags))
        return VIRTIO_BLK_S_UNSUPP;
    request->may_unmap = request->type == VIRTIO_BLK_T_DISCARD || range.flags != 0;
    return set_range(blk, le64toh(range.sector),
                     (uint64_t)le32toh(range.num_sectors) * SECTOR_BYTES, request);
}

static uint8_t fill_serial(const struct blk *blk, struct buffers data, struct blk_request *request)
{
    for (struct iovec *piece = data.pieces; piece < data.pieces + data.count; piece++) {
        piece->iov_len = MIN(piece->iov_len, sizeof(blk->serial) - request->filled_bytes);
        memcpy(piece->iov_base, blk->serial + request->filled_bytes, piece->iov_len);
        request->filled_bytes += (uint32_t)piece->iov_len;
    }
    request->data = data.pieces;
    request->data_count = data.count;
    return VIRTIO_BLK_S_OK;
}

uint8_t blk_parse(const struct blk *blk, struct chain *chain, struct blk_request *ret_request)
{
    struct buffers readable = { chain->pieces, chain->readable };
    struct buffers writable = { chain->pieces + chain->readable, chain->count - chain->readable };
    struct virtio_blk_outhdr header;

    *ret_request = (struct blk_request){ 0 };
    if (writable.count == 0)
        return VIRTIO_BLK_S_IOERR;
    struct iovec *last = &writable.pieces[writable.count - 1];
    ret_request->status = (uint8_t *)last->iov_base + --last->iov_len;
    writable.count -= last->iov_len == 0;
    if (!consume(&readable, &header, sizeof(header)))
        return VIRTIO_BLK_S_IOERR;

    const uint64_t sector = le64toh(header.sector);
    ret_request->type = le32toh(header.type);
    switch (ret_request->type) {
    case VIRTIO_BLK_T_IN:
        return readable.count ? VIRTIO_BLK_S_IOERR
                              : parse_transfer(blk, sector, writable, ret_request);
    case VIRTIO_BLK_T_OUT:
        return writable.count ? VIRTIO_BLK_S_IOERR
                              : parse_transfer(blk, sector, readable, ret_request);
    case VIRTIO_BLK_T_DISCARD:
    case VIRTIO_BLK_T_WRITE_ZEROES:
        return parse_range(blk, readable, ret_request);
    case VIRTIO_BLK_T_GET_ID:
        return fill_serial(blk, writable, ret_request);
    case VIRTIO_BLK_T_FLUSH:
        return VIRTIO_BLK_S_OK;
    default:
        return VIRTIO_BLK_S_UNSUPP;
    }
}

void blk_complete(struct virtqueue *queue, const struct chain *chain,
                  const struct blk_request *request, uint8_t status)
{
    /* A read that failed may have changed its buffers too. */
    const bool has_filled = request->type == VIRTIO_BLK_T_GET_ID ||
                            (request->type == VIRTIO_BLK_T_IN && request->bytes > 0);
    uint32_t written_bytes = status == VIRTIO_BLK_S_OK ? request->filled_bytes : 0;

    for (unsigned i = 0; has_filled && i < request->data_count; i++)
        memory_log_piece(queue->memory, request->data[i]);
    if (request->status) {
        *request->status = status;
        memory_log_piece(queue->memory, (struct iovec){ request->status, 1 });
        written_bytes++;
    }
    virtqueue_complete(queue, chain->head, written_bytes);
}
