/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies whose times differ by nanoseconds (cluster/times.h) get those of the copy that is read,
 * which this client's programs have seen. */
#pragma once

#include "xlators/cluster/replicate/txn.h"

/* After a change has succeeded on `survivors`. */
void times_note(const struct txn *txn, struct fanout *fan, brick_set survivors) nowait;
/* Before the burst's unlock. Sends nothing if the copies agree. */
void times_align(struct replica_burst *burst);
/* The same at a close or fsync, because a snapshot may follow before the burst ends. */
void times_settle(struct replicate *rep, const struct fd *fd);
