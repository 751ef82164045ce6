/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_ring.h"

#include <errno.h>
#include <liburing.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>

#include "core/env_uring_wait.h"

struct env_ring {
    struct io_uring uring;
    int wake_fd;
    bool is_wake_armed;
    aio_context_t aio;        /* 0: none */
    _Atomic unsigned started; /* in flight there */
};

struct env_ring *env_ring_new(void)
{
    const char *backend = env_variable("MORTAR_ENV");

    if (backend && strcmp(backend, "plain") == 0)
        return NULL;
    AUTO_FREE struct env_ring *ring = calloc(1, sizeof(*ring));
    AUTO_FD wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (!ring || wake_fd < 0 || io_uring_queue_init(ENV_RING_DEPTH + 1, &ring->uring, 0) < 0)
        return NULL;
    ring->wake_fd = TAKE_FD(wake_fd);
    if (!(ring->uring.features & IORING_FEAT_RSRC_TAGS)) /* Linux 5.13, as multishot poll */
        env_ring_free(TAKE(ring));
    return TAKE(ring);
}

void env_ring_free(struct env_ring *ring)
{
    if (!ring)
        return;
    if (ring->aio)
        syscall(SYS_io_destroy, ring->aio); /* fails in a forked child, which has none */
    io_uring_queue_exit(&ring->uring);
    close(ring->wake_fd);
    free(ring);
}

void env_ring_add(struct env_ring *ring, struct env_ring_io *io)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(&ring->uring);

    assert(sqe);
    if (io->is_write)
        io_uring_prep_writev(sqe, io->fd, io->iov, (unsigned)io->iov_count, io->offset);
    else
        io_uring_prep_readv(sqe, io->fd, io->iov, (unsigned)io->iov_count, io->offset);
    io_uring_sqe_set_data(sqe, io);
}

bool env_ring_allow_start(struct env_ring *ring)
{
    assert(!ring->aio);
    return syscall(SYS_io_setup, ENV_RING_DEPTH, &ring->aio) == 0;
}

bool env_ring_start(struct env_ring *ring, struct env_ring_io *io)
{
    struct iocb request = {
        .aio_data = (uintptr_t)io,
        .aio_rw_flags = RWF_NOWAIT,
        .aio_lio_opcode = io->is_write ? IOCB_CMD_PWRITEV : IOCB_CMD_PREADV,
        .aio_fildes = (uint32_t)io->fd,
        .aio_buf = (uintptr_t)io->iov,
        .aio_nbytes = (uint64_t)io->iov_count,
        .aio_offset = (int64_t)io->offset,
        .aio_flags = IOCB_FLAG_RESFD,
        .aio_resfd = (uint32_t)ring->wake_fd,
    };
    struct iocb *list[] = { &request };

    assert(ring->aio);
    ring->started++;
    if (syscall(SYS_io_submit, ring->aio, 1, list) == 1)
        return true;
    ring->started--;
    return false;
}

static unsigned collect_started(struct env_ring *ring, struct env_ring_io **ret_done, unsigned room)
{
    struct io_event events[ENV_RING_DEPTH];
    struct timespec no_wait = { 0 };
    long count = ring->started ? syscall(SYS_io_getevents, ring->aio, 0, room, events, &no_wait)
                               : 0;

    for (long i = 0; i < count; i++) {
        ret_done[i] = (struct env_ring_io *)(uintptr_t)events[i].data;
        ret_done[i]->result = (int)events[i].res;
        ring->started--;
    }
    return (unsigned)MAX(count, 0);
}

/* A multishot poll reports every write to the eventfd, so the counter is never read. */
static void arm_wake(struct env_ring *ring)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(&ring->uring);

    assert(sqe);
    io_uring_prep_poll_multishot(sqe, ring->wake_fd, POLLIN);
    io_uring_sqe_set_data(sqe, NULL);
    ring->is_wake_armed = true;
}

unsigned env_ring_run(struct env_ring *ring, bool may_wait,
                      struct env_ring_io *ret_done[ENV_RING_DEPTH])
{
    struct io_uring_cqe *cqe;
    unsigned count = 0;

    if (!ring->is_wake_armed)
        arm_wake(ring);
    int ret = may_wait ? uring_submit_and_idle(&ring->uring, NULL) : io_uring_submit(&ring->uring);
    if (ret < 0 && ret != -EINTR)
        env_sleep(NS_PER_MS); /* the kernel is short of memory; the next run submits again */
    while (io_uring_peek_cqe(&ring->uring, &cqe) == 0) {
        struct env_ring_io *io = io_uring_cqe_get_data(cqe);
        if (io) {
            assert(count < ENV_RING_DEPTH);
            io->result = cqe->res;
            ret_done[count++] = io;
        } else if (!(cqe->flags & IORING_CQE_F_MORE)) {
            ring->is_wake_armed = false;
        }
        io_uring_cqe_seen(&ring->uring, cqe);
    }
    return count + collect_started(ring, ret_done + count, ENV_RING_DEPTH - count);
}

void env_ring_wake(struct env_ring *ring)
{
    (void)eventfd_write(ring->wake_fd, 1); /* 64 bits do not overflow */
}

int env_ring_fd(const struct env_ring *ring)
{
    return ring->uring.ring_fd;
}

int env_ring_keep_open(struct env_ring *ring, int fd)
{
    return io_uring_register_files(&ring->uring, &fd, 1);
}

bool env_ring_has_unsubmitted(const struct env_ring *ring)
{
    return io_uring_sq_ready(&ring->uring) > 0;
}
