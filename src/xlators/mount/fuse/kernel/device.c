/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/kernel/device.h"

#include <errno.h>
#include <poll.h>

#include "core/buf_pages.h"
#include "core/env.h"
#include "core/env_events.h"
#include "core/offload.h"
#include "xlators/mount/fuse/kernel/request.h"
#include "xlators/mount/fuse/kernel/traffic.h"

enum {
    PAUSE_NS = 10 * NS_PER_MS,
    /* So many requests, or bytes, are read before the first of them must get its turn. */
    TURN_REQUESTS = 16,
    TURN_BYTES = 1 << 20,
};

/* A WRITE's headers are 80 bytes: its data begins where the landing buffer does, on a page, and can
 * go to an O_DIRECT descriptor without a copy. */
static ssize_t device_read(struct device *device, bool may_wait)
{
    struct iovec iov[2] = {
        { .iov_base = device->head, .iov_len = sizeof(device->head) },
        { .iov_base = device->landing->data, .iov_len = FUSE_REQUEST_BYTES_MAX },
    };

    /* A process that is being killed takes no page fault, and Linux then fails the request. */
    buf_populate(device->landing);
    return may_wait ? env_readv(device->fd, iov, 2) : env_readv_ready(device->fd, iov, 2);
}

struct read_job {
    struct device *device;
    ssize_t ret;
};

static void read_job(void *arg)
{
    struct read_job *job = arg;

    job->ret = device_read(job->device, false);
}

/* Reading a request copies its data, and its size is known only afterwards. So a large WRITE
 * predicts another. The lane does the waiting, because the next request may be far away. */
static ssize_t device_read_after(struct device *device, ssize_t previous_bytes)
{
    struct read_job job = { device, 0 };

    if (previous_bytes <= 0 || !offload_is_due((uint64_t)previous_bytes))
        return device_read(device, true);
    (void)env_poll(device->fd, POLLIN, 0); /* a failure shows in the read */
    if (!offload_is_due((uint64_t)previous_bytes))
        return device_read(device, true);
    offload_stream(OFFLOAD_FUSE_REQUEST, device, read_job, &job);
    return job.ret;
}

/* The connection's end, by umount(8) or abort, and what we cannot go on from. */
static bool read_is_final(ssize_t ret)
{
    switch (ret) {
    case -ENOENT: /* the request was taken back while it was read */
    case -EINTR:
    case -EAGAIN:
        return false;
    case -ENOMEM:
        env_sleep(PAUSE_NS);
        return false;
    default:
        return true;
    }
}

static void device_copy(struct device *device, size_t bytes)
{
    size_t in_head = MIN(bytes, sizeof(device->head));
    struct iovec iov[2] = {
        { .iov_base = device->head, .iov_len = in_head },
        { .iov_base = device->landing->data, .iov_len = bytes - in_head },
    };
    traffic_copy(device->fuse, TRAFFIC_FROM_KERNEL, iov, 2);
}

static void device_handle(struct device *device, size_t bytes)
{
    int ret;

    device_copy(device, bytes);
    struct request *req = request_new(device, bytes, &ret);

    if (req)
        device->fuse->dispatcher->start(req);
    else
        log_error(device->fuse->xl, ret, "cannot process a kernel request of %zu bytes", bytes);
}

static void device_end(struct device *device, ssize_t ret)
{
    struct fuse *fuse = device->fuse;
    void (*ended)(void *arg) = NULL;

    if (ret != 0 && ret != -ENODEV && ret != -ECONNABORTED)
        log_error(fuse->xl, (int)ret, "cannot read the kernel's requests: the mount stops");
    buf_unref(TAKE(device->landing));
    {
        HOLD(&fuse->mutex);
        assert(fuse->readers > 0);
        fuse->readers--;
        if (!fuse->end_seen && !fuse->stopping)
            ended = fuse->ended;
        fuse->end_seen = true;
        fuse->was_unmounted |= ret == 0 || ret == -ENODEV || ret == -ECONNABORTED;
        fcond_wake_all(&fuse->changed);
    }
    if (ended)
        ended(fuse->ended_arg);
}

static void reader_park(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    fuse->handover.parked++;
    while (fuse->handover.stops_readers)
        fcond_wait(&fuse->changed, &fuse->mutex, "fuse: hand-over");
    fuse->handover.parked--;
}

void readers_release(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    fuse->handover.stops_readers = false;
    fcond_wake_all(&fuse->changed);
}

static void device_run(void *arg)
{
    struct device *device = arg;
    ssize_t ret = 0;

    for (size_t requests = 0, bytes = 0;;) {
        if (device->fuse->handover.stops_readers)
            reader_park(device->fuse);
        ret = device_read_after(device, ret);
        if (ret > 0)
            device_handle(device, (size_t)ret);
        else if (read_is_final(ret))
            break;
        bytes += (size_t)MAX(ret, 0);
        if (++requests == TURN_REQUESTS || bytes >= TURN_BYTES) {
            requests = bytes = 0;
            fiber_yield();
        }
    }
    device_end(device, ret);
}

int device_start(struct fuse *fuse, int fd, struct lane *lane)
{
    assert(fuse->device_count < FUSE_DEVICES_MAX);
    struct device *device = &fuse->devices[fuse->device_count];

    *device = (struct device){
        .fuse = fuse, .fd = fd, .lane = lane, .landing = buf_get(FUSE_REQUEST_BYTES_MAX)
    };
    {
        HOLD(&fuse->mutex);
        fuse->readers++;
        fuse->device_count++;
    }
    int ret = fiber_start_on(lane, "fuse reader", device_run, device);
    if (ret == 0)
        return 0;
    buf_unref(device->landing);
    env_close(fd);
    HOLD(&fuse->mutex);
    fuse->readers--;
    fuse->device_count--;
    return ret;
}

ssize_t device_write(struct fuse *fuse, int fd, const struct iovec *iov, int count)
{
    traffic_copy(fuse, TRAFFIC_TO_KERNEL, iov, count);
    return env_writev(fd, iov, count);
}

void devices_close(struct fuse *fuse)
{
    for (uint32_t i = 0; i < fuse->device_count; i++)
        env_close(fuse->devices[i].fd);
    fuse->device_count = 0;
}
