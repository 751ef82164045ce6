/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Concurrent changes reach the bricks in different orders. A brick advances a time by 1 ns for a
 * change whose stamp is older, so the copies can end a burst some nanoseconds apart. They are then
 * set to the times of the copy that is read, which this client's programs have seen. */
#pragma once

#include "fop/cluster_keys.h"
#include "fop/keys.h"
#include "xlators/cluster/replicate/txn.h"

static inline uint64_t ns_of(struct iatt_time time)
{
    return (uint64_t)time.sec * NS_PER_S + time.nsec;
}

/* After a change has succeeded on `survivors`. */
void times_note(const struct txn *txn, struct fanout *fan, brick_set survivors) nowait;
/* Before the burst's unlock. Sends nothing if the copies agree. */
void times_align(struct replica_burst *burst);
/* The same at a close or fsync, because a snapshot may follow before the burst ends. */
void times_settle(struct replicate *rep, const struct fd *fd);
