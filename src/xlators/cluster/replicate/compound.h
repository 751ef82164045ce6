/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A burst's lock and dirty mark in one request (fop/compound.h). Each function records what the
 * bricks did in burst->lock.held and burst->marked, so that a partial result can be undone. */
#pragma once

#include "xlators/cluster/replicate/burst.h"

/* Whether all members run compounds. GlusterFS's brick would run a change without its lock. */
bool compound_is_supported(const struct cluster_view *view) nowait;
/* The same, and they are a quorum. */
bool compound_is_possible(const struct cluster_view *view) nowait;
/* The same, and they are all bricks. */
bool compound_reaches_all(const struct cluster_view *view) nowait;
/* Returns whether every member is now locked and marked. */
bool compound_lock_and_mark(struct replica_burst *burst, const struct mark_delta *delta,
                            struct marks *ret_marks);
/* Sends the change with the lock and the mark. NULL: no memory. */
struct fanout *compound_send_early(struct replica_burst *burst, const struct mark_delta *delta,
                                   const struct early_change *early, struct marks *ret_marks);
/* The same as compound_lock_and_mark, with the write as a third step. */
bool compound_lock_mark_and_write(struct replica_burst *burst, const struct mark_delta *delta,
                                  struct early_change *early, struct marks *ret_marks);
/* Adds delta on the targets. What is left in burst->lock.held is still to be unlocked. */
void compound_mark_and_unlock(struct replica_burst *burst, brick_set targets,
                              const struct mark_delta *delta);
/* Clears the dirty marks of two bursts that have the same bricks. Locks may be left as above. */
void compound_clear_both(struct replica_burst *data, struct replica_burst *metadata);
/* A copy of a CREATE's xdata that also locks the new file and marks it dirty, for one burst or two.
 * NULL: no memory. */
struct dict *compound_create_request(const struct replica_burst *data,
                                     const struct replica_burst *metadata, const struct dict *xdata)
    nowait;
/* Reads the replies to that or an early change. Returns whether all members locked and marked. */
bool compound_take_pre_op(struct replica_burst *burst, const struct fanout *fan,
                          struct marks *ret_marks) nowait;

/* early_setattr.c */
bool early_setattr_is_possible(const struct replica_burst *burst, const struct early_change *early);
/* Like compound_lock_and_mark. A mark that must stay for self-heal is not in burst->marked. */
bool early_setattr_run(struct replica_burst *burst, const struct mark_delta *delta,
                       struct early_change *early, struct marks *ret_marks);
