/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* UDP sockets, for the RPC protocols around NFS. The simulator has none.
 *
 *     AUTO_FD fd = env_udp_listen(&address, false);
 *     ssize_t bytes = env_udp_receive(fd, buffer, sizeof(buffer), until_ns, &peer, &local);
 */
#pragma once

#include "core/env.h"

/* is_dual: a socket of IPv6 takes IPv4 too. */
must_check int env_udp_listen(const struct env_address *address, bool is_dual) nowait;
/* Uses a privileged source port if it can get one. source: an address of this host, or NULL. */
must_check int env_udp_connect(const struct env_address *peer, const struct env_address *source)
    nowait;
/* -ETIMEDOUT at until_ns (0: never). -ESHUTDOWN after env_shutdown. *ret_local is the address at
 * which a listener received it, without a port; its size is 0 if that is not known. */
ssize_t env_udp_receive(int fd, void *buffer, size_t size, uint64_t until_ns,
                        struct env_address *ret_peer, struct env_address *ret_local);
/* local: as env_udp_receive returned it, or NULL. */
must_check int env_udp_send(int fd, const void *data, size_t bytes, const struct env_address *peer,
                            const struct env_address *local) nowait;
