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

/* What the bricks say about a descriptor. */
struct lock_survey {
    brick_set serving;  /* they accept it */
    brick_set refusing; /* they gave one of its locks to somebody else */
    bool is_complete;   /* every brick has replied */
    bool is_locking;    /* a lock on the file is being taken */
};

struct lock_survey held_locks_survey(const struct cluster_view *view, struct fd *fd);
/* Whether nobody else can have been granted any of the listed locks. */
bool held_locks_stand(struct cluster *cluster, struct fd *fd, const struct fanout *lists,
                      const struct lock_survey *survey);

/* Whether fd is known, without a request, not to have lost a lock on the view's connections. */
bool fence_is_clear(const struct cluster_view *view, struct fd *fd);
/* Call it before a change through fd, under the burst's lock. -EBADFD: a lock is lost. -ENOTCONN:
 * the bricks that could tell are away. */
must_check int fence_check(struct cluster *cluster, struct fd *fd);
