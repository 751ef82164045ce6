/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_uring_wait.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>

#include "core/env.h"

/* Newer than liburing 2.3. Stable kernels have them too, so the version says nothing. */
#ifndef IORING_FEAT_NO_IOWAIT
#define IORING_FEAT_NO_IOWAIT (1U << 17)
#endif
#ifndef IORING_ENTER_NO_IOWAIT
#define IORING_ENTER_NO_IOWAIT (1U << 7)
#endif

bool uring_has_idle_wait(const struct io_uring *ring)
{
    static _Atomic int is_disabled = -1;

    if (is_disabled < 0) {
        const char *choice = env_variable("MORTAR_URING_WAIT");
        is_disabled = choice && strcmp(choice, "poll") == 0;
    }
    return !is_disabled && (ring->features & IORING_FEAT_NO_IOWAIT);
}

static int submit_and_poll(struct io_uring *ring, const struct timespec *timeout)
{
    struct pollfd readable = { .fd = ring->ring_fd, .events = POLLIN };
    const int ret = io_uring_submit(ring);

    if (ret < 0 || io_uring_cq_ready(ring) || io_uring_sq_ready(ring))
        return ret;
    return ppoll(&readable, 1, timeout, NULL) < 0 ? -errno : 0;
}

/* liburing 2.3 cannot pass the flag, so the queue's tail is published here. */
int uring_submit_and_idle(struct io_uring *ring, const struct timespec *timeout)
{
    if (!uring_has_idle_wait(ring))
        return submit_and_poll(ring, timeout);

    const struct __kernel_timespec left = { .tv_sec = timeout ? timeout->tv_sec : 0,
                                            .tv_nsec = timeout ? timeout->tv_nsec : 0 };
    struct io_uring_getevents_arg arg = { .ts = timeout ? (uintptr_t)&left : 0 };
    unsigned flags = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG | IORING_ENTER_NO_IOWAIT;

    if (ring->enter_ring_fd != ring->ring_fd)
        flags |= IORING_ENTER_REGISTERED_RING;
    ring->sq.sqe_head = ring->sq.sqe_tail;
    __atomic_store_n(ring->sq.ktail, ring->sq.sqe_tail, __ATOMIC_RELEASE);
    return io_uring_enter2((unsigned)ring->enter_ring_fd, io_uring_sq_ready(ring), 1, flags,
                           (sigset_t *)&arg, sizeof(arg));
}
