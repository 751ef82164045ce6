/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of pages/. That of a file which has been opened is in pages/state.h. */
#pragma once

#include "core/sync.h"
#include "xlators/mount/fuse/state/ids.h"

struct kernel_size {
    _Atomic uint64_t not_least, most; /* the range; the complement makes a zeroed one empty */
    _Atomic uint64_t given;           /* the latest size that the kernel was sent */
    _Atomic uint64_t shown;           /* the same without the checks, which run at any time */
    _Atomic uint64_t certain;         /* the kernel has at least this size */
    _Atomic uint64_t ceiling;         /* and at most this one; unlike `most`, replies lower it */
    _Atomic uint64_t extended;        /* and will have this one once the next thread has run */
    _Atomic uint32_t extender;
    _Atomic unsigned truncations_begun, truncations_ended, raises, planned_raises;
};

struct lock_files {               /* see pages/lock_files.h */
    struct fmutex mutex;          /* orders declarations and their ends */
    _Atomic bool are_needed;      /* the mount has had a writer in passthrough */
    _Atomic uint64_t declared_in; /* the session whose brick knows all of them; or 0 */
};
