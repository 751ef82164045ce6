/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bursts of several clients take turns at one inode without a sync. Each keeps its own dirty mark,
 * and a suspended lock that holds healers off (docs/spec/mortar-replication.md). */
#pragma once

#include "xlators/cluster/replicate/burst.h"

/* For struct cluster_ops. */
bool turn_suspend(struct burst *base);
/* Takes a new burst's lock, past the suspended ones. */
must_check int turn_lock(struct replica_burst *burst);
/* Resumes the lock and reads the marks, as turn_discount leaves them. -ESTALE: every brick has
 * deleted the inode. */
must_check int turn_resume(struct replica_burst *burst, struct marks *ret_marks);
/* Takes the marks of suspended bursts off those of a pre-op, if all these bursts are intact. */
void turn_discount(struct replica_burst *burst, struct marks *marks);
