/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses a connection's transport. `transport-type rdma` requires RDMA. With `prefer-rdma` a brick
 * on another host is reached over RDMA where both ends can, and over TCP where they cannot. */
#pragma once

#include "graph/dump.h"
#include "xlators/protocol/client/state/remote.h"

/* For a client that requires RDMA: fails, and logs why, if this host or the options rule it out. */
must_check int remote_rdma_check(struct remote *remote);
/* Before SETVOLUME: moves the connection to RDMA or to the brick's unix socket, or leaves it. */
must_check int remote_transport_choose(struct remote *remote, const struct remote_target *target,
                                       const struct rpc_peer_programs *programs, uint64_t until_ns);
/* "rdma", "unix" or "tcp", of the latest connection. */
const char *remote_transport_name(struct remote *remote) nowait;
void remote_transport_dump(struct remote *remote, struct dump *dump);
