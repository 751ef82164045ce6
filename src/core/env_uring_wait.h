/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Waits for an io_uring without counting as I/O wait.
 *
 * Linux charges a wait in io_uring_enter as iowait while any request is pending, and an event loop
 * always has a poll or a receive pending. An idle server would look as if its disks were busy. */
#pragma once

#include <liburing.h>
#include <time.h>

/* Whether the kernel can be told so. If not, the ring is polled, which is slow for a ring with
 * IORING_SETUP_DEFER_TASKRUN. */
bool uring_has_idle_wait(const struct io_uring *ring);
/* Submits what is queued and waits for one completion. `timeout` may be NULL. It may return early.
 * Errors are those of io_uring_enter. */
int uring_submit_and_idle(struct io_uring *ring, const struct timespec *timeout);
