/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a mount keeps of a file that has been opened or locked, or of a directory: its slot on the
 * inode. */
#pragma once

#include "xlators/mount/fuse/lost_pages.h"
#include "xlators/mount/fuse/refilled_pages.h"
#include "xlators/mount/fuse/watch.h"

struct inode_state {
    _Atomic bool was_locked;
    _Atomic uint64_t cached_version; /* see page_cache.h */
    _Atomic bool has_unstored_pages; /* likewise */
    _Atomic uint32_t brick_reboots;  /* the graph's, when the pages were last dropped for one */
    _Atomic uint64_t parent_key;     /* see moved.h; valid while the next is fuse->parents_epoch */
    _Atomic uint32_t parent_epoch;
    struct watch watch;
    struct lost_pages lost;
    struct fills fills;
    _Atomic unsigned truncations_begun, truncations_ended, size_stores; /* see short_read.h */
    _Atomic unsigned truncations;  /* that are running; see short_read.h */
    _Atomic uint64_t truncated_ns; /* when the latest one ended; 0: the kernel has completed it */
    _Atomic uint32_t truncator;    /* its thread */
    /* It was just created or truncated, so it has no security.capability. Ends with a close. */
    _Atomic uint64_t no_capability_until_ns;

    struct fmutex mutex; /* what follows; see passthrough.h */
    _Atomic unsigned opens;
    int32_t backing_id;        /* 0: the file is not in passthrough */
    bool backing_keeps_set_id; /* the kernel writes to it with CAP_FSETID */
};

/* Creates it if necessary. NULL: no memory. */
struct inode_state *inode_state_get(const struct fuse *fuse, struct inode *inode) nowait;
void inode_state_forget(struct xlator *xl, struct inode *inode, void *slot) nowait;
