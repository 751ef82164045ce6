/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lets a frontend stop the changes of programs that have lost a lock, whichever files they change
 * (docs/spec/mortar-locks.md#former-holders). The frontend knows the programs. protocol/client
 * knows the connections, and is the last to see a request that was queued or is sent again.
 *
 *     watch->doubts++;                                   // a brick may have given a lock away
 *     ret = watch->admit(watch->arg, call, fd);          // before each change, if it is armed
 */
#pragma once

#include <stdint.h>

#include "core/auto.h"

struct call;
struct fd;
struct inode_table;

struct lock_watch {
    _Atomic bool is_armed; /* a program has had a lock */
    /* fd may be NULL. -EBADFD: the caller has lost a lock. Any other error: that is not known. */
    int (*admit)(void *arg, const struct call *call, struct fd *fd);
    void *arg;
    _Atomic uint32_t doubts;
    const struct inode_table *table; /* stands for its graph, and outlasts edits of that */
    struct lock_watch *next;
};

/* A process has one, and only the simulator several. They come and go while no graph runs. */
void lock_watch_add(struct lock_watch *watch) nowait;
void lock_watch_remove(struct lock_watch *watch) nowait;
/* NULL: there is none, or it is not armed. */
struct lock_watch *lock_watch_of(const struct inode_table *table) nowait;
