/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Unix packet sockets that pass descriptors between processes of one host. Their names are
 * abstract: any user of the same network namespace can connect. The simulator has none.
 *
 *     int channel = env_local_connect(name);
 *     ret = env_local_send(channel, &message, sizeof(message), fd, until_ns); */
#pragma once

#include "core/env.h"

/* False in the simulator and with MORTAR_SAME_HOST=off in the environment. */
bool env_local_is_enabled(void) nowait;
must_check int env_local_listen(const char *name) nowait; /* for env_accept */
must_check int env_local_connect(const char *name) nowait;
/* Two connected stream sockets with buffers for bulk data. */
must_check int env_local_pair(int ret_fds[2]) nowait;
/* Sends one packet, with a copy of fd unless that is negative. Waits for buffer space until
 * until_ns; with 0 it returns -EAGAIN instead. */
must_check int env_local_send(int channel, const void *data, size_t bytes, int fd,
                              uint64_t until_ns);
/* Returns the packet's full length, 0 at the end of the stream, or -EAGAIN. *ret_fd is the attached
 * descriptor or -1; with ret_fd NULL the kernel discards it. */
ssize_t env_local_receive(int channel, void *data, size_t bytes, int *ret_fd) nowait;
/* Whether the peer is still connected and no packet is waiting. */
bool env_local_is_quiet(int channel) nowait;
/* Whether poll(2) reports an error or a hang-up. */
bool env_is_hung_up(int fd) nowait;

/* Reads only what is in the page cache. -EAGAIN: nothing is, and the kernel now reads ahead. */
ssize_t env_read_cached(int fd, const struct iovec *iov, uint64_t offset) nowait;

/* Opens the file of fd again, as a new open file description. */
must_check int env_reopen(int fd, int flags);
/* The same through a private read-only mount, so that the new descriptor cannot be reopened for
 * writing or used to change attributes. Needs CAP_SYS_ADMIN and Linux 5.12. */
must_check int env_reopen_read_only(int fd, int flags);
/* Whether anybody has the file of a read-only descriptor open or mapped for writing. False if the
 * kernel does not tell. A concurrent open for writing with O_NONBLOCK may fail with EAGAIN. */
bool env_file_has_writers(int fd);
/* Whether RLIMIT_FSIZE applies to this process's writes. */
bool env_file_size_is_limited(void) nowait;
