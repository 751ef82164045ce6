/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_events.h"

#include <limits.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "core/env_internal.h"

enum {
    EVENTS_AT_ONCE = 64
};

int env_events_open(void)
{
    return (int)env_call(epoll_create1(EPOLL_CLOEXEC));
}

int env_events_add(int events, int fd, uint32_t tag)
{
    struct epoll_event event = { .events = tag ? EPOLLIN : EPOLLIN | EPOLLET, .data.u64 = tag };

    return (int)env_call(epoll_ctl(events, EPOLL_CTL_ADD, fd, &event));
}

void env_events_remove(int events, int fd)
{
    (void)epoll_ctl(events, EPOLL_CTL_DEL, fd, NULL); /* fails only if it was not added */
}

static int timeout_ms(uint64_t until_ns)
{
    const uint64_t now_ns = env_now_ns();

    if (until_ns <= now_ns)
        return until_ns ? 0 : -1;
    return (int)MIN((until_ns - now_ns) / NS_PER_MS + 1, (uint64_t)INT_MAX);
}

uint32_t env_events_wait(int events, uint64_t until_ns)
{
    struct epoll_event ready[EVENTS_AT_ONCE];
    const int count = epoll_wait(events, ready, EVENTS_AT_ONCE, timeout_ms(until_ns));
    uint32_t tags = 0;

    for (int i = 0; i < count; i++)
        tags |= (uint32_t)ready[i].data.u64;
    return tags;
}

int env_eventfd_open(void)
{
    return (int)env_call(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
}

void env_eventfd_signal(int fd)
{
    if (fd >= 0)
        (void)eventfd_write(fd, 1); /* a full counter is readable already */
}

ssize_t env_recv_with_fds(int socket, void *data, size_t bytes, struct env_passed_fds *passed)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(passed->fds))];
    } space = { .bytes = { 0 } };
    struct iovec iov = { data, bytes };
    struct msghdr message = {
        .msg_iov = &iov,
        .msg_iovlen = 1,
        .msg_control = &space,
        .msg_controllen = CMSG_LEN((ENV_PASSED_FDS_MAX - passed->count) * sizeof(int)),
    };
    const ssize_t ret = env_call(recvmsg(socket, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC));

    if (ret >= 0 && space.header.cmsg_type == SCM_RIGHTS) {
        const size_t fd_bytes = space.header.cmsg_len - CMSG_LEN(0);
        memcpy(passed->fds + passed->count, space.bytes + CMSG_LEN(0), fd_bytes);
        passed->count += (unsigned)(fd_bytes / sizeof(int));
    }
    return ret >= 0 && (message.msg_flags & MSG_CTRUNC) ? -EBADMSG : ret;
}

ssize_t env_readv_ready(int fd, const struct iovec *iov, int count)
{
    return env_call(readv(fd, iov, count));
}
