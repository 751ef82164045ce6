/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Checks what was read on a lease against the table that came with it. No lock is needed: if a
 * write gets in between, they do not match, and the caller asks the brick.
 *
 *     bytes = env_preadv(lease->fd, iov, count, offset);
 *     if (bytes >= 0 && lease_sums_match(lease, iov, offset, bytes, true)) ... */
#pragma once

#include "graph/leases/held_lease.h"

/* The offsets and sizes of reads on this lease must be multiples of that. */
uint32_t lease_read_unit(const struct held_lease *lease) nowait;
/* Unless it may wait, a table that is not in memory matches nothing. True without a table. */
must_check bool lease_sums_match(struct held_lease *lease, const struct iovec *iov, uint64_t offset,
                                 size_t bytes, bool may_wait);
