/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Replaces the TCP connection to a brick on this host by a unix socket with a lease channel. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* Before SETVOLUME. Returns 0 also if the connection stays as it is. */
must_check int same_host_switch(struct remote *remote, const struct rpc_peer_programs *programs,
                                uint64_t until_ns);
