/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a mount keeps of each inode that the kernel has been given: its slot on the inode. */
#pragma once

#include "xlators/mount/fuse/pages/size.h"
#include "xlators/mount/fuse/state/state.h"

struct inode_state {
    struct kernel_size size;     /* of a regular file; it and the next belong to pages/ */
    struct pages *_Atomic pages; /* NULL until the first open */
    struct last_attributes last; /* see removed.h */
    _Atomic uint64_t name_key;   /* see mount_points.h */
    _Atomic uint64_t parent_key; /* see moved.h; valid while the next is fuse->parents_epoch */
    _Atomic uint32_t parent_epoch;
    _Atomic bool was_locked;
    _Atomic uint64_t declared_in;   /* see pages/lock_files.h */
    _Atomic bool is_lease_withheld; /* see pages/watch.h */
    _Atomic uint64_t changed_ns;    /* see sync/changes.h; 0: it is synced */
    /* It was just created or truncated, so it has no security.capability. Ends with a close. */
    _Atomic uint64_t no_capability_until_ns;
    struct ledger_record *record; /* it and the next three belong to recovery/; may be NULL */
    _Atomic unsigned fences;      /* handles; see fence.h */
    bool has_lost_locks;          /* in the crash, and so all its handles fail */

    struct fmutex mutex; /* what follows; see pages/passthrough.h */
    _Atomic unsigned opens;
    int32_t backing_id;        /* 0: the file is not in passthrough */
    bool backing_keeps_set_id; /* the kernel writes to it with CAP_FSETID */
};

/* Creates it if necessary. NULL: no memory. */
struct inode_state *inode_state_get(const struct fuse *fuse, struct inode *inode) nowait;
void inode_state_forget(struct xlator *xl, struct inode *inode, void *slot) nowait;
