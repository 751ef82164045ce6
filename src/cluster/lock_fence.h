/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a program that has lost an fcntl or flock lock from changing the file. A lock counts while
 * a quorum of the set has it. graph/locks/table.h knows what each brick has granted. */
#pragma once

#include "cluster/cluster.h"
#include "graph/locks/verdict.h"

/* Seat i is brick i. */
struct lock_voters cluster_voters(const struct cluster *cluster) nowait;
/* The bricks that refuse fd, because they have lost a lock that may have protected it. */
brick_set bricks_refusing(const struct cluster *cluster, struct fd *fd) nowait;
/* The bricks that have granted any such lock. */
brick_set bricks_granting(const struct cluster *cluster, const struct inode *inode,
                          struct lock_filter filter) nowait;

/* What the bricks say about a descriptor. */
struct lock_survey {
    brick_set serving;  /* they accept it */
    brick_set refusing; /* they gave one of its locks to somebody else */
};

/* Asks the bricks, and returns whether nobody else can have been granted any of those locks.
 * -EBADFD: somebody can. -ENOTCONN: the bricks that could tell are away. */
must_check int locks_examine(const struct cluster_view *view, struct fd *fd,
                             struct lock_filter filter, struct lock_survey *ret_survey);

/* Whether fd is known, without a request, not to have lost a lock on the view's connections. */
bool fence_is_clear(const struct cluster_view *view, struct fd *fd);
/* Call it before a change through fd, under the burst's lock. Fails as locks_examine. */
must_check int fence_check(struct cluster *cluster, struct fd *fd);
