/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* READ and WRITE on a descriptor that a brick on this host has lent. Whatever does not succeed here
 * is sent to the brick, which reports the error.
 *
 *     if (leased_io_try(remote, call, op, args, reply, &bytes))
 *         return bytes; */
#pragma once

#include "graph/leases/held_lease.h"
#include "xlators/protocol/client/state/remote.h"

extern const struct lease_ops client_lease_ops;

/* Requests a descriptor lease for a file that is used often enough. false: nothing was done. */
must_check bool leased_io_try(struct remote *remote, const struct call *call, enum fop op,
                              const void *args, void *reply, int *ret_bytes);
