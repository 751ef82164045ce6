/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sends from which the network card reads the buffers themselves. Only io_uring has them here.
 *
 *     sent = env_send_zero_copy(&state, fd, iov, bufs, count);
 *     if (sent == 0) sent = env_send(fd, iov, count);
 *
 * The kernel reads the buffers until the peer has acknowledged them, even after the socket was
 * closed. They stay referenced until it reports that, and nobody may write to them meanwhile. */
#pragma once

#include "core/buf.h"

struct env_zero_copy; /* what is known about one socket; NULL at first */

/* As env_send, or 0: nothing was sent, and the caller must copy. That is so for small messages,
 * while too much memory is held, and for ever once the kernel has reported that it copied.
 * bufs[i] contains iov[i]. Where it is NULL, the piece is copied if it is small. */
ssize_t env_send_zero_copy(struct env_zero_copy **state, int fd, const struct iovec *iov,
                           struct buf *const *bufs, int count);
void env_zero_copy_unref(struct env_zero_copy *state) nowait; /* NULL is fine */

struct env_zero_copy_stats {
    uint64_t sends, copied_sends; /* that the kernel has reported */
    uint64_t held_bytes;
};
struct env_zero_copy_stats env_zero_copy_stats(void) nowait;
