/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The fcntl and flock locks that this client holds, as a property of the whole set: a lock
 * counts while a quorum has it. protocol/client knows what each brick has granted. */
#pragma once

#include "cluster/cluster.h"
#include "fop/migration.h"

/* The locks that each child, connected or not, believes to hold; leg i is child i's, and fails with
 * -EBADFD if that child has lost one. Sends no request. With a range: the locks in it that protect
 * fd, which include the fcntl locks of other descriptors. NULL: those taken through fd. */
struct fanout *held_locks_list(struct cluster *cluster, struct fd *fd, const struct lock *range);

static inline const struct dict *held_locks_of(const struct fanout *lists, unsigned child)
{
    return lists->leg[child].reply.fgetxattr.dict;
}

/* The children that list the lock. */
brick_set held_locks_holders(const struct fanout *lists, const struct migration_lock *lock) nowait;
/* The bricks with any lock. */
brick_set held_locks_bricks(const struct fanout *lists) nowait;

/* A lock, unlock or flush in flight. It reaches the bricks one after another, so until it ends they
 * differ about that owner's locks in that range, and this is no sign of a lost lock. */
struct lock_change {
    struct lkowner owner;
    uint64_t start, end; /* inclusive */
    struct cluster_inode *state;
    LIST_ENTRY(lock_change) link;
};

/* Without memory, change->state is NULL. */
void lock_change_begin(struct lock_change *change, const struct cluster_view *view,
                       struct inode *inode, const struct lock *range);
void lock_change_end(struct lock_change *change, struct cluster *cluster);

/* The result of held_locks_list, and the changes that were in flight at that moment. */
struct lock_snapshot {
    struct fanout *lists;
    size_t change_count;
    struct lock_change changes[];
};

/* NULL: no memory. */
struct lock_snapshot *lock_snapshot_new(struct cluster *cluster, struct fd *fd,
                                        const struct lock *range);
void lock_snapshot_free(struct lock_snapshot *snapshot);
AUTO_DEFINE(lock_snapshot, lock_snapshot_free)

/* What the bricks say about a descriptor. */
struct lock_survey {
    brick_set serving;  /* they accept it */
    brick_set refusing; /* they gave one of its locks to somebody else */
    bool is_complete;   /* every brick has replied */
};

struct lock_survey held_locks_survey(const struct cluster_view *view, struct fd *fd);
/* Whether nobody else can have been granted any of the listed locks. */
bool held_locks_stand(struct cluster *cluster, struct fd *fd, const struct lock_snapshot *snapshot,
                      const struct lock_survey *survey);
/* Whether a quorum of the bricks that have granted a request had the owner's fcntl locks that it
 * replaces. Otherwise the request would hide that one of them is lost. */
bool replaced_locks_stood(const struct cluster *cluster, const struct lock_snapshot *before,
                          const struct lock_change *request, brick_set granted);

/* Whether fd is known, without a request, not to have lost a lock on the view's connections. */
bool fence_is_clear(const struct cluster_view *view, struct fd *fd);
/* Call it before a change through fd, under the burst's lock. -EBADFD: a lock is lost. -ENOTCONN:
 * the bricks that could tell are away. */
must_check int fence_check(struct cluster *cluster, struct fd *fd);
