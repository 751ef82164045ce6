/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files that programs both map and lock, as SQLite in WAL mode and LMDB do. Such programs expect to
 * see each other's stores at once, which holds only within a mount. So the mount marks the file
 * (fop/mapping_mark.h), and the bricks then keep other mounts out (features/locks/mapped.c).
 *
 * FUSE is not told of mmap. The mount looks for one before a program gives up a write lock, because
 * others may then rely on what it has stored. A write-back proves one too. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

struct shared_memory {      /* in struct pages. A new process finds all of it out again */
    _Atomic bool is_mapped; /* since the first of its current opens */
    _Atomic unsigned marks; /* handles that have one */
    _Atomic unsigned looks; /* for a mapping */
    _Atomic uint64_t next_look_ns;
    _Atomic uint64_t
        current_notices; /* the watch's, when the pages were last known to be current */
};

/* Before a request for an fcntl lock or an unlock is noted. */
void shared_memory_lock_begin(const struct request *req, struct handle *handle, uint32_t type);
/* After an unlock has been noted, and before it is sent. */
void shared_memory_unlock(struct fuse *fuse, const struct handle *handle);
void shared_memory_note_write_back(const struct handle *handle) nowait;
bool shared_memory_needs_mark(const struct fuse *fuse, const struct handle *handle) nowait;
void shared_memory_note_mark(struct handle *handle) nowait;
/* Whether no other mount can get a lock on the file now, and none has changed a cached page. */
bool shared_memory_is_exclusive(const struct handle *handle) nowait;
/* Before the handle's open stops counting. */
void shared_memory_release(const struct handle *handle) nowait;
