/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one record of the fcntl and flock locks that a client's programs have on a file
 * (docs/spec/mortar-locks.md). Its rows say what a program was promised, and its grants what each
 * brick has given.
 *
 *     .fops = { .lk = lock_table_lk, .flush = lock_table_flush }  // the topmost keeps the rows
 *     ret = lock_grants_update(inode, &brick, &lock);             // protocol/client, the grants
 *
 * verdict.h compares the two, and reconcile.h removes the difference. */
#pragma once

#include "graph/locks/rows.h"

/* For a translator that has `any`, and that can be the first to see a program's locks. */
fop_lk_fn lock_table_lk;
fop_flush_fn lock_table_flush;

/* The rows that were taken through fd end with it. */
void lock_table_release(const struct fd *fd) nowait;
void lock_table_free(struct lock_table *table) nowait;
/* Whether a program holds such a lock, or has lost one. */
bool lock_table_has(const struct inode *inode, struct lock_filter filter) nowait;

/* The locks that may protect what is done through fd. */
static inline struct lock_filter locks_protecting(const struct fd *fd)
{
    return (struct lock_filter){ .fd = fd, .or_fcntl = true };
}

/* --- grants ----------------------------------------------------------------------------------- */

struct lock_brick {
    const struct xlator *xl;
    _Atomic uint32_t grant_count; /* of all files */
    _Atomic uint32_t watched;     /* the connection that it ends if we fall silent (watch.h) */
};

/* The brick has granted the lock, or is about to be sent the unlock. -ENOLCK: there is no memory,
 * and nothing has changed. */
must_check int lock_grants_update(struct inode *inode, struct lock_brick *brick,
                                  const struct lock_row *lock) nowait;
/* Returns whether there were any. */
bool lock_grants_drop(const struct inode *inode, struct lock_brick *brick,
                      struct lock_filter filter) nowait;
/* Copies the next one. Its descriptor stays valid only while the brick drops no grant. */
must_check bool lock_grants_next(const struct inode *inode, const struct lock_brick *brick,
                                 struct lock_walk *walk, struct lock_row *ret_grant) nowait;
/* Whether the brick at or below xl has granted any such lock; or all of this one. */
bool lock_grants_have(const struct inode *inode, const struct xlator *xl, struct lock_filter filter)
    nowait;
bool lock_grants_cover(const struct inode *inode, const struct xlator *xl,
                       const struct lock_row *lock) nowait;
