/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set of locks on the bricks that is taken and released as a whole.
 *
 *     LOCKSET locks = lockset_init(dht);
 *     lockset_add_name(&locks, hashed, parent, name);
 *     ret = lockset_take(&locks);                 // released at the end of the block
 *
 * All locks are first tried in parallel. On a conflict they are taken one by one in a global order,
 * which is also that of GlusterFS clients. Inodes and names are borrowed. */
#pragma once

#include "fop/keys.h"
#include "xlators/cluster/distribute/distribute.h"

struct lockset {
    struct call call;
    struct brick_lock *locks;
    uint32_t count;
    int error;          /* of an add, reported by lockset_take */
    bool is_incomplete; /* a guard was left out because its subvolume lacks the directory */
};

struct lockset_request {
    struct fgroup group;
    struct lockset *set;
    int (*take)(struct lockset *set);
    int ret;
};

struct lockset lockset_init(struct dht *dht) nowait;
/* Excludes other multi-step operations on the name, and changes of the parent's layout. */
void lockset_add_name(struct lockset *set, struct subvol *hashed, struct inode *parent,
                      const char *name) nowait;
/* Covers steps on a subvolume that is not the name's hashed one (name_fence.h). */
void lockset_add_guard(struct lockset *set, struct subvol *subvol, struct inode *parent,
                       const char *name) nowait;
/* Excludes all of those in the directory, and entry transactions of cluster/replicate. */
void lockset_add_layout(struct lockset *set, struct subvol *subvol, struct inode *dir) nowait;
/* Orders changes and repairs of a directory's mode, owner and xattrs. */
void lockset_add_attributes(struct lockset *set, struct subvol *authority, struct inode *dir)
    nowait;
/* Excludes LINK and the switch-over of a migration from each other. */
void lockset_add_links(struct lockset *set, struct subvol *cached, struct inode *file) nowait;
/* Excludes transactions and heals of cluster/replicate on the file, if there are replicas. */
void lockset_add_replicas(struct lockset *set, struct subvol *subvol, struct inode *file) nowait;
/* Hands the held locks of `from`, which has the same owner, to `set`. Without memory they are
 * released. */
void lockset_adopt(struct lockset *set, struct lockset *from);
/* Moves the lock of that name into a set of its own, which borrows the arguments. Without memory
 * that set is empty, and the lock stays. */
struct lockset lockset_detach_name(struct lockset *set, struct inode *parent, const char *name)
    nowait;
/* On failure nothing is held. */
must_check int lockset_take(struct lockset *set);
/* The same without waiting, and so in any order. -EAGAIN. */
must_check int lockset_try(struct lockset *set);
/* Runs lockset_take or lockset_try beside the caller's next request, which must not need the
 * locks. lockset_request_end waits for the result, and must follow. */
void lockset_request_begin(struct lockset_request *request, struct lockset *set,
                           int (*take)(struct lockset *set));
must_check int lockset_request_end(struct lockset_request *request);
/* Leaves the set empty and usable. */
void lockset_release(struct lockset *set);
/* The same without waiting for the replies, at the end of an application's operation. */
void lockset_release_later(struct dht *dht, struct lockset *set, const struct call *call);

#define LOCKSET __attribute__((cleanup(lockset_release))) struct lockset
