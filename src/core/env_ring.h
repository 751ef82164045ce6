/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An io_uring for file I/O outside the lanes. One thread at a time may use it.
 *
 *     env_ring_add(ring, &io);
 *     count = env_ring_run(ring, true, done);     // submits the batch and collects completions */
#pragma once

#include "core/env.h"

enum {
    ENV_RING_DEPTH = 127, /* the caller keeps at most this many in flight */
};

struct env_ring;

struct env_ring_io {
    int fd;
    bool is_write;
    const struct iovec *iov;
    int iov_count;
    uint64_t offset;
    int result; /* bytes or -errno, once it is complete */
};

/* NULL: the kernel refuses io_uring, or MORTAR_ENV=plain is set. */
struct env_ring *env_ring_new(void);
void env_ring_free(struct env_ring *ring); /* NULL is fine */
void env_ring_add(struct env_ring *ring, struct env_ring_io *io);
/* Once, before env_ring_start. It makes env_ring_free slow. false: the kernel refuses. */
must_check bool env_ring_allow_start(struct env_ring *ring);
/* From any thread: starts I/O on an O_DIRECT descriptor now, by Linux AIO, which neither interrupts
 * that thread later nor ends with it. env_ring_run collects it. Its result is -EAGAIN if it would
 * have had to wait. false: it was not started. */
must_check bool env_ring_start(struct env_ring *ring, struct env_ring_io *io);
/* With may_wait it blocks until something completes or env_ring_wake is called. */
unsigned env_ring_run(struct env_ring *ring, bool may_wait,
                      struct env_ring_io *ret_done[ENV_RING_DEPTH]);
void env_ring_wake(struct env_ring *ring) nowait; /* from any thread */
/* It is readable while env_ring_run has something to collect. */
int env_ring_fd(const struct env_ring *ring) nowait;
/* Once. Keeps a file open until the ring's last I/O has ended, which can be after this process. */
must_check int env_ring_keep_open(struct env_ring *ring, int fd);
bool env_ring_has_unsubmitted(const struct env_ring *ring) nowait;
