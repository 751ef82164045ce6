/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/page_queue.h"

#include <unistd.h>

#include "xlators/mount/fuse/device.h"

enum {
    BATCH_BYTES = 512 << 10,
    GATHER_BYTES = 128 << 10,
    SHARED_BYTES_MIN = 32 << 10, /* smaller writes are gathered */
    QUEUED_BYTES_MAX = 32 << 20, /* of the arena */
    THREADS_MAX = 4,
};

static _Atomic uint64_t queued_bytes;

static void batch_free(struct page_batch *batch)
{
    queued_bytes -= payload_room(&batch->data);
    payload_fini(&batch->data);
    free(batch);
}

static void batch_add(struct page_batch *batch, struct buf *buf, uint32_t offset, uint32_t bytes)
{
    queued_bytes += buf->capacity;
    payload_add(&batch->data, buf, offset, bytes);
    batch->spare_bytes = 0;
}

/* copy: the write is small for its buffer, or its memory belongs to the ring. */
static bool batch_gather(struct page_batch *batch, const char *data, uint32_t bytes)
{
    if (bytes > batch->spare_bytes) {
        struct buf *buf = buf_try_get(MAX(bytes, (uint32_t)GATHER_BYTES));
        if (!buf)
            return false;
        memcpy(buf->data, data, bytes);
        batch_add(batch, buf, 0, bytes);
        batch->spare_bytes = buf->capacity - bytes;
        return true;
    }
    struct iovec *last = &batch->data.iov[batch->data.segs - 1];
    memcpy((char *)last->iov_base + last->iov_len, data, bytes);
    last->iov_len += bytes;
    batch->data.bytes += bytes;
    batch->spare_bytes -= bytes;
    return true;
}

static bool move_partial_page(struct page_batch *from, struct page_batch *to)
{
    const uint32_t whole = from->data.bytes - from->data.bytes % (uint32_t)getpagesize();
    const uint64_t room = payload_room(&from->data);
    size_t to_skip = whole;

    for (uint32_t i = 0; i < from->data.segs; i++) {
        const struct iovec *iov = &from->data.iov[i];
        const size_t skipped = MIN(to_skip, iov->iov_len);
        to_skip -= skipped;
        if (skipped < iov->iov_len &&
            !batch_gather(to, (char *)iov->iov_base + skipped, (uint32_t)(iov->iov_len - skipped)))
            return false;
    }
    to->offset = from->offset + whole;
    payload_truncate(&from->data, whole);
    queued_bytes -= room - payload_room(&from->data);
    return true;
}

static bool make_room(struct page_queue *queue, uint64_t offset)
{
    struct page_batch *last = queue->last;

    if (last && last->data.bytes < BATCH_BYTES && last->data.segs < PAYLOAD_SEGS_MAX)
        return true;
    struct page_batch *batch = calloc(1, sizeof(*batch));
    if (!batch)
        return false;
    batch->offset = offset;
    *(last ? &last->next : &queue->first) = batch;
    queue->last = batch;
    return !last || move_partial_page(last, batch);
}

static bool is_worth_sharing(const struct buf *buf, uint32_t bytes)
{
    return bytes >= SHARED_BYTES_MIN &&
           (bytes >= buf->capacity / 2 || queued_bytes < QUEUED_BYTES_MAX / 4);
}

bool page_queue_add(struct page_queue *queue, const struct request *req, uint32_t skipped)
{
    const struct fuse_write_in *in = request_in(req);
    const char *data = req->landed ? req->landed->data : req->landed_data;
    const uint32_t bytes = in->size - skipped;

    if (bytes == 0)
        return true;
    if (queued_bytes >= QUEUED_BYTES_MAX || !make_room(queue, in->offset + skipped))
        return false;
    struct page_batch *batch = queue->last;
    assert(batch->offset + batch->data.bytes == in->offset + skipped);
    if (!req->landed || (in->offset > 0 && !is_worth_sharing(req->landed, bytes)))
        return batch_gather(batch, data + skipped, bytes);
    batch_add(batch, buf_ref(req->landed), skipped, bytes);
    return true;
}

struct page_batch *page_queue_take(struct page_queue *queue)
{
    struct page_batch *batch = queue->first;

    if (batch == queue->last)
        *queue = (struct page_queue){ 0 };
    else
        queue->first = batch->next;
    return batch;
}

void page_queue_clear(struct page_queue *queue)
{
    while (queue->first)
        batch_free(page_queue_take(queue));
}

/* --- storing ---------------------------------------------------------------------------------- */

/* WRITEs wait for these threads, and those that drop pages wait for WRITEs. */
static struct pool *pool;

static void pool_create(void)
{
    if (pool_new("store", THREADS_MAX, &pool) < 0)
        pool = pool_default();
}

struct store {
    struct fuse *fuse;
    struct fuse_notify_store_out where;
    const struct payload *data;
};

static void store_hop(void *arg)
{
    struct store *store = arg;
    struct fuse_out_header out = { .len = sizeof(out) + sizeof(store->where) + store->data->bytes,
                                   .error = FUSE_NOTIFY_STORE };
    struct iovec iov[2 + PAYLOAD_SEGS_MAX] = { { &out, sizeof(out) },
                                               { &store->where, sizeof(store->where) } };

    memcpy(&iov[2], store->data->iov, store->data->segs * sizeof(*iov));
    /* Pages that the kernel does not take are read when they are needed. */
    (void)device_write(store->fuse, store->fuse->devices[0].fd, iov, 2 + (int)store->data->segs);
}

void page_batch_store(struct fuse *fuse, const struct inode *inode, struct page_batch *batch)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct store store = {
        fuse,
        { .nodeid = inode_nodeid(inode), .offset = batch->offset, .size = batch->data.bytes },
        &batch->data,
    };

    assert(batch->offset % (uint64_t)getpagesize() == 0);
    pthread_once(&once, pool_create);
    hop(pool, store_hop, &store);
    batch_free(batch);
}
