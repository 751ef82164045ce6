/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Descriptors that the brick has lent to clients on its host (docs/spec/mortar-leases.md).
 *
 * Each one carries an OFD lock on a byte of its own, far beyond any data. The kernel keeps it
 * as long as any process or FUSE mount has the descriptor, so the brick can tell when a lease has
 * really ended, also after the death of its holder or of the brick itself. */
#pragma once

#include "graph/leases/lease_ops.h"
#include "xlators/storage/posix/posix.h"

extern const struct lease_ops posix_lease_ops;
unsigned posix_bypass(struct xlator *xl, struct inode *inode, struct xlator **child) nowait;

/* Takes over the leases that the previous process left in the journal. */
must_check int lend_start(struct posix *posix);
/* After the brick's fibers have ended. Leases that are still in use stay in the journal. */
void lend_stop(struct posix *posix);
