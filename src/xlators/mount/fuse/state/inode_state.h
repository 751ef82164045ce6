/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a mount keeps of each inode that the kernel has been given: its slot on the inode. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

struct inode_state {
    struct pages_inode pages;
    struct names_inode names;
    struct crash_inode crash;
    _Atomic bool was_locked;
    transient _Atomic uint64_t changed_ns; /* see sync/changes.h; 0: it is synced */
    /* It was just created or truncated, so it has no security.capability. Ends with a close. */
    transient _Atomic uint64_t no_capability_until_ns;
    /* Likewise: it was just created, and has inherited no ACL. */
    transient _Atomic uint64_t no_acl_until_ns;
};

/* Creates it if necessary. NULL: no memory. */
struct inode_state *inode_state_get(const struct fuse *fuse, struct inode *inode) nowait;
void inode_state_free(struct inode_state *state) nowait;

/* --- inode->kernel_view, which belongs to permissions/ --------------------------------------- */

/* Linux never refreshes the owner before chmod or chown, and discards a reply that overlaps a write
 * or another reply. So it may believe in a former owner for any time, who could then make the file
 * set-user-ID. After a change by another client, the new owner counts as known only to a thread
 * that has received it again, until the reply to a SETATTR, which Linux always applies.
 * kernel_view.witness is one of these values, or that thread's ID plus one. */
#define WITNESS_EVERYBODY 0U
#define WITNESS_NOBODY UINT32_MAX
#define WITNESS_NEXT (UINT32_MAX - 1) /* nobody, but older replies are void: the next one counts */

/* Linux also discards a reply that an invalidation overlaps, and then checks the former
 * permissions. So rights that a reply has taken away are in doubt until one check is known to have
 * begun after the last invalidation. */
enum doubt {
    DOUBT_NONE,
    DOUBT_INVALIDATION,
    DOUBT_WRITES, /* also: they may overlap every reply while the file is open */
};

/* Replies to requests that the kernel has begun before end_ns may not reach its attributes. */
void view_note_invalidation(struct inode *inode, uint64_t end_ns) nowait;
/* Whether the kernel may have other permissions than the view. */
bool view_is_in_doubt(const struct inode *inode) nowait;
