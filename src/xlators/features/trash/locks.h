/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who may work on the trash. The locks are on the bricks, so they hold between all servers and
 * clients, and end with their holder. */
#pragma once

#include "xlators/features/trash/io.h"

enum {
    TRASH_RESTORE_CHECK_MS = 100 /* for so long, trash_restores_check permits deletions */
};

struct trash_lock {
    const struct trash_io *io;
    const char *domain; /* NULL: it is not held */
    struct lock range;
    uint64_t taken_ns;
};
void trash_unlock(struct trash_lock *lock);
#define TRASH_LOCK __attribute__((cleanup(trash_unlock))) struct trash_lock

/* Returns when all expiry has stopped. This lock excludes no other restore. Call it again
 * while the restore lasts: that replaces a lock which a brick has lost. */
must_check int trash_lock_restore(const struct trash_io *io, struct trash_lock *held);
/* -EBUSY: a restore is running. */
must_check int trash_restores_check(const struct trash_io *io);
/* Keeps two from deleting for the same shortfall. -EAGAIN: another has held it for too long. */
must_check int trash_lock_reclaim(const struct trash_io *io, struct trash_lock *ret_lock);
/* The owner of a job, by its key. -EBUSY: it has another. */
must_check int trash_lock_job(const struct trash_io *io, uint64_t key, struct trash_lock *ret_lock);
