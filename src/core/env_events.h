/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An event loop for a thread that is no lane. The simulator has none.
 *
 *     ret = env_events_add(events, socket, TAG_SOCKET);
 *     if (env_events_wait(events, until_ns) & TAG_SOCKET) ... */
#pragma once

#include "core/env.h"

enum {
    ENV_PASSED_FDS_MAX = 8
};

struct env_passed_fds {
    unsigned count;
    int fds[ENV_PASSED_FDS_MAX];
};

must_check int env_events_open(void);
/* `tag` is a bit that env_events_wait reports while fd is readable. With 0, each write to fd only
 * ends the wait, so an eventfd need not be read. */
must_check int env_events_add(int events, int fd, uint32_t tag);
/* Closing is not enough for a descriptor that another process shares. */
void env_events_remove(int events, int fd);
/* Returns the ready tags, and may return early. until_ns 0 means no limit. */
uint32_t env_events_wait(int events, uint64_t until_ns);

must_check int env_eventfd_open(void);
void env_eventfd_signal(int fd) nowait; /* ignores a negative fd */

/* Like env_recv_ready, and appends the descriptors that arrive. -EBADMSG: there are too many. */
ssize_t env_recv_with_fds(int socket, void *data, size_t bytes, struct env_passed_fds *passed);

/* As env_readv on an O_NONBLOCK descriptor, but -EAGAIN where that would wait. */
ssize_t env_readv_ready(int fd, const struct iovec *iov, int count) nowait;
