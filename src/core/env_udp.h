/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* UDP sockets, for the RPC protocols around NFS. The simulator has none.
 *
 *     AUTO_FD fd = env_udp_listen(&address);
 *     ssize_t bytes = env_udp_receive(fd, buffer, sizeof(buffer), until_ns, &peer);
 */
#pragma once

#include "core/env.h"

must_check int env_udp_listen(const struct env_address *address) nowait;
/* Uses a privileged source port if it can get one. */
must_check int env_udp_connect(const struct env_address *peer) nowait;
/* -ETIMEDOUT at until_ns (0: never). -ESHUTDOWN after env_shutdown. */
ssize_t env_udp_receive(int fd, void *buffer, size_t size, uint64_t until_ns,
                        struct env_address *ret_peer);
must_check int env_udp_send(int fd, const void *data, size_t bytes, const struct env_address *peer)
    nowait;
