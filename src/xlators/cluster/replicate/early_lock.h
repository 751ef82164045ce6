/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A name is looked up before it is created or removed. In a shared directory its part lock is tried
 * during that lookup, which saves a round trip (docs/spec/mortar-replication.md#part-locks). */
#pragma once

#include "xlators/cluster/replicate/burst.h"

/* After this client has made or removed the name. That allows one early lock, on any other. */
void early_lock_expect(const struct replica_burst *burst, const char *name, bool is_removal) nowait;
/* Before a lookup. Returns whether the name is being locked in the background. */
bool early_lock_start(struct replicate *rep, struct inode *dir, const char *name) nowait;
/* After that. Releases it unless the same kind of change can follow. */
void early_lock_review(struct replicate *rep, struct inode *dir, int lookup_ret) nowait;
/* Takes over the early lock if it is on the same name. Returns what part_try_lock has; else 0. */
uint32_t early_lock_take(const struct replica_burst *burst, struct cluster_lock *lock);
