/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads and writes that bypass the graph and use a leased descriptor. Anything unusual, including
 * any failure, is left to the graph, which also obtains the lease.
 *
 *     if (!leased_transfer(file, call, deed, &ret))     // inside the gate
 *         ret = deed_do(file, call, deed); */
#pragma once

#include "api/data.h"
#include "api/ring.h"
#include "graph/leases/lease_io.h"

/* Inside the gate: a reference to the lease on which the transfer can run, or NULL. It runs at
 * ret_query->offset. */
struct held_lease *leased_begin(const struct file *file, const struct call *call,
                                const struct deed *deed, struct lease_query *ret_query);
/* Takes the system call's result. Returns it, or -EIO if the data fails lease_sums_match. */
must_check long leased_check(struct held_lease *lease, const struct lease_query *query,
                             const struct iovec *iov, long result, bool may_wait);
/* Takes that result, and the attributes of the leased file since then, which may be
 * NULL. false: the transfer has to be repeated through the graph. */
must_check bool leased_end(struct file *file, const struct lease_query *query,
                           const struct deed *deed, long result, const struct iatt *stat) nowait;
/* Both, with the system call on this thread. Does not fill in the attributes. */
must_check bool leased_transfer(struct file *file, const struct call *call, const struct deed *deed,
                                long *ret_bytes);
/* All transfers of a batch have ended, so those of one lease share an fstat. NULL: it failed. */
const struct iatt *leased_batch_stat(struct ring_batch *batch, const struct held_lease *lease);
