/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the mount knows of the cached pages of a file that has been opened. Private to pages/. */
#pragma once

#include "xlators/mount/fuse/pages/copies.h"
#include "xlators/mount/fuse/pages/held_mtime.h"
#include "xlators/mount/fuse/pages/kept.h"
#include "xlators/mount/fuse/pages/lost.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/pages/second_walk.h"
#include "xlators/mount/fuse/pages/shared_memory.h"
#include "xlators/mount/fuse/pages/shortened.h"
#include "xlators/mount/fuse/pages/size.h"
#include "xlators/mount/fuse/pages/watch.h"
#include "xlators/mount/fuse/pages/write_back.h"
#include "xlators/mount/fuse/state/inode_state.h"

struct pages {
    transient struct kernel_size *size; /* in the inode_state */
    _Atomic uint64_t cached_version;    /* see version.h, as the next two */
    _Atomic bool has_unstored_pages;
    _Atomic uint32_t brick_reboots; /* the graph's, when the pages were last dropped for one */
    transient _Atomic unsigned truncations; /* that are running; see truncation.h */
    _Atomic uint64_t truncated_ns; /* when the latest one ended; 0: the kernel has completed it */
    _Atomic uint32_t truncator;    /* its thread */
    transient _Atomic uint64_t dropped_ns;  /* an open or a lock has dropped all that were older */
    transient _Atomic uint64_t bypassed_ns; /* when the latest write with O_DIRECT ended */
    transient _Atomic uint64_t written_ns;  /* see read_back.h */
    transient struct kept kept;
    transient struct held_mtime held;
    transient struct second_walks second_walks;
    struct watch watch;
    struct lost_pages lost;
    struct fills fills;
    transient struct file_copies copies; /* see pages_handle_transfer */
    transient struct write_backs write_backs;
    transient struct shared_memory shared_memory;
    transient struct shortened shortened;
};

/* Creates them if necessary. NULL: no memory. */
struct pages *pages_get(struct pages_inode *own) nowait;

/* At each open, and for those that a new process inherits. */
void pages_keep_copies(const struct fuse *fuse, struct pages *pages) nowait;

/* NULL: the file was never opened. */
static inline struct pages *pages_of(const struct fuse *fuse, struct inode *inode)
{
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    return state ? state->pages.file : NULL;
}
