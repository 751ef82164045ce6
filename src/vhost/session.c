/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/session.h"

#include <errno.h>
#include <stdlib.h>

#include "vhost/flusher.h"

enum { /* Beyond either limit, requests wait in their rings. */
    REQUESTS_MAX = ENV_RING_DEPTH,
    TRANSFER_BYTES_MAX = 32 << 20, /* their copies must not exhaust the arena */
};

struct request {
    struct vhost_session *session;
    struct virtqueue *queue;
    struct blk_request blk;
    struct flush_waiter waiter;
    struct io_job job;
    struct chain chain;
};

struct vhost_session {
    struct device *device;
    struct io_queue *io;
    struct disk disk;
    struct flusher flusher;
    unsigned next_queue, idle_count;
    uint64_t transfer_bytes;
    struct request *idle[REQUESTS_MAX];
    struct request requests[REQUESTS_MAX];
};

/* --- one request ------------------------------------------------------------------------------ */

static uint64_t transfer_bytes(const struct request *request)
{
    return request->blk.data ? request->blk.bytes : 0;
}

static void request_end(struct request *request, uint8_t status)
{
    struct vhost_session *session = request->session;

    blk_complete(request->queue, &request->chain, &request->blk, status);
    session->transfer_bytes -= transfer_bytes(request);
    session->idle[session->idle_count++] = request;
}

static void request_flushed(struct flush_waiter *waiter, int result)
{
    request_end(container_of(waiter, struct request, waiter),
                result < 0 ? VIRTIO_BLK_S_IOERR : VIRTIO_BLK_S_OK);
}

static void request_done(struct io_job *job)
{
    struct request *request = container_of(job, struct request, job);
    struct vhost_session *session = request->session;
    const bool is_change = job->deed.op != FOP_READV;
    const bool lacks_holes = job->deed.op == FOP_DISCARD && job->result == -EOPNOTSUPP;

    if (lacks_holes && request->blk.type == VIRTIO_BLK_T_WRITE_ZEROES) {
        job->deed.op = FOP_ZEROFILL;
        io_queue_start(session->io, session->disk.fd, job);
        return;
    }
    if (is_change)
        flusher_end_change(&session->flusher);
    if (lacks_holes) {
        request_end(request, VIRTIO_BLK_S_UNSUPP);
    } else if (job->result != (long)transfer_bytes(request)) {
        disk_note_error(&session->disk, job->result < 0 ? (int)job->result : -ENODATA,
                        is_change ? "write" : "read");
        request_end(request, VIRTIO_BLK_S_IOERR);
    } else if (is_change && !(session->device->features & FEATURE(VIRTIO_BLK_F_FLUSH))) {
        flusher_request(&session->flusher, &request->waiter); /* this driver knows of no cache */
    } else {
        request_end(request, VIRTIO_BLK_S_OK);
    }
}

static void request_submit(struct vhost_session *session, struct request *request)
{
    const struct blk_request *blk = &request->blk;
    struct deed *deed = &request->job.deed;

    assert(session->disk.state == DISK_ACTIVE);
    assert(blk->offset + blk->bytes <= session->disk.blk->bytes);
    *deed = (struct deed){ .iov = blk->data,
                           .iov_count = (int)blk->data_count,
                           .offset = blk->offset,
                           .size = blk->bytes };
    if (blk->data)
        deed->op = blk->type == VIRTIO_BLK_T_IN ? FOP_READV : FOP_WRITEV;
    else
        deed->op = blk->may_unmap ? FOP_DISCARD : FOP_ZEROFILL;
    if (deed->op != FOP_READV)
        flusher_begin_change(&session->flusher);
    io_queue_start(session->io, session->disk.fd, &request->job);
}

/* false: the queue has none. */
static bool request_start(struct vhost_session *session, struct virtqueue *queue)
{
    assert(session->idle_count > 0);
    struct request *request = session->idle[session->idle_count - 1];
    if (!virtqueue_take(queue, &request->chain))
        return false;
    session->idle_count--;
    request->session = session;
    request->queue = queue;
    request->job.done = request_done;
    request->waiter.done = request_flushed;

    const uint8_t status = blk_parse(session->disk.blk, &request->chain, &request->blk);
    session->transfer_bytes += transfer_bytes(request);
    if (status != VIRTIO_BLK_S_OK || session->disk.state != DISK_ACTIVE)
        request_end(request, status ?: VIRTIO_BLK_S_IOERR);
    else if (request->blk.type == VIRTIO_BLK_T_FLUSH && !session->disk.blk->is_read_only)
        flusher_request(&session->flusher, &request->waiter);
    else if (request->blk.bytes == 0)
        request_end(request, VIRTIO_BLK_S_OK);
    else
        request_submit(session, request);
    return true;
}

/* --- all queues ------------------------------------------------------------------------------- */

static bool takes_requests(const struct vhost_session *session)
{
    return (session->disk.state == DISK_ACTIVE || session->disk.state == DISK_REFUSED) &&
           session->idle_count > 0 && session->transfer_bytes < TRANSFER_BYTES_MAX;
}

/* One from each queue in turn, and a limited number, so that a guest cannot keep us here. */
static unsigned start_requests(struct vhost_session *session)
{
    struct device *device = session->device;
    unsigned started = 0, empty = 0;

    while (empty < device->queue_count && started < REQUESTS_MAX && takes_requests(session)) {
        struct virtqueue *queue = &device->queues[session->next_queue++ % device->queue_count];
        const bool had_request = virtqueue_is_running(queue) && request_start(session, queue);
        started += had_request;
        empty = had_request ? 0 : empty + 1;
    }
    return started;
}

static void notify_guest(struct vhost_session *session)
{
    for (unsigned i = 0; i < session->device->queue_count; i++)
        virtqueue_notify(&session->device->queues[i]);
}

static void maintain_disk(struct vhost_session *session)
{
    struct disk *disk = &session->disk;

    if (disk->state != DISK_ACTIVE && device_is_running(session->device)) {
        disk_activate(disk);
        flusher_start(&session->flusher); /* what a killed process has left */
    }
    if (disk->state == DISK_REFUSED && session->io->in_flight == 0)
        disk_unlock(disk);
    if (disk->state == DISK_ACTIVE && disk->must_announce) {
        device_announce_config(session->device);
        disk->must_announce = false;
    }
    if (session->flusher.due_ns && env_now_ns() >= session->flusher.due_ns)
        flusher_start(&session->flusher);
}

bool session_run(struct vhost_session *session)
{
    maintain_disk(session);
    const unsigned started = start_requests(session);
    if (io_queue_run(session->io) + started == 0)
        return false;
    notify_guest(session);
    return true;
}

bool session_prepare_wait(struct vhost_session *session)
{
    for (unsigned i = 0; i < session->device->queue_count && takes_requests(session); i++) {
        struct virtqueue *queue = &session->device->queues[i];
        if (virtqueue_is_running(queue) && !virtqueue_prepare_wait(queue))
            return false;
    }
    return io_queue_prepare_wait(session->io);
}

uint64_t session_due_ns(const struct vhost_session *session)
{
    if (session->disk.state == DISK_WAITING && device_is_running(session->device))
        return session->disk.retry_ns;
    return session->flusher.due_ns;
}

/* --- stopping --------------------------------------------------------------------------------- */

/* A migration carries only the ring's position, which is already past the replayed requests. If
 * the volume is out of reach, they fail. */
static void finish_replay(struct vhost_session *session, struct virtqueue *queue)
{
    while (queue->replay_count > 0 && !queue->fault && request_start(session, queue))
        io_queue_drain(session->io);
}

static void drain(void *arg, struct virtqueue *stopping)
{
    struct vhost_session *session = arg;

    io_queue_drain(session->io);
    if (stopping) {
        disk_await_resumption(&session->disk);
        finish_replay(session, stopping);
    }
    assert(session->idle_count == REQUESTS_MAX);
    notify_guest(session);
}

static void suspend(void *arg)
{
    struct vhost_session *session = arg;

    flusher_start(&session->flusher);
    io_queue_drain(session->io);
    disk_suspend(&session->disk);
    if (session->device->memory.is_logging) /* only a migration needs the log */
        disk_hand_over(&session->disk);
}

struct vhost_session *session_open(struct session_config *config, struct io_queue *io, int events,
                                   int socket)
{
    AUTO_FREE struct vhost_session *session = calloc(1, sizeof(*session));
    const struct device_hooks hooks = { session, drain, suspend };

    if (!session)
        return NULL;
    session->device = device_new(socket, events, &config->blk, &hooks);
    if (!session->device)
        return NULL;
    session->io = io;
    session->disk = (struct disk){ .image = &config->image,
                                   .blk = &config->blk,
                                   .device = session->device,
                                   .lock_wait_ns = config->lock_wait_ns };
    session->flusher = (struct flusher){ .disk = &session->disk, .io = io };
    for (unsigned i = 0; i < REQUESTS_MAX; i++)
        session->idle[session->idle_count++] = &session->requests[i];
    return TAKE(session);
}

void session_close(struct vhost_session *session)
{
    if (!session)
        return;
    drain(session, NULL);
    suspend(session);
    disk_unlock(&session->disk);
    device_free(session->device);
    free(session);
}

bool session_receive(struct vhost_session *session)
{
    const int ret = device_receive(session->device);

    return ret == 0 || ret == -EAGAIN;
}

void session_resize(struct vhost_session *session)
{
    drain(session, NULL);
    disk_resize(&session->disk);
}
