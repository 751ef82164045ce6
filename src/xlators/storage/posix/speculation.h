/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* XFS allocates beyond the end of a file that grows by buffered writes, and later frees that
 * without a request. Shard adds up the differences in its blocks' sector counts, and would never
 * see it go. So those counts leave out what lies beyond the end. The extents are read only while
 * a block has both that and holes, since no file is reported with more than its size needs. */
#pragma once

#include "xlators/storage/posix/node.h"
#include "xlators/storage/posix/object.h"

/* Before a change reads the file's attributes. xdata says whether it is shard's. */
void speculation_begin(const struct posix *posix, struct node *node, const struct dict *xdata)
    nowait;
/* After a change that may have made holes, or has extended a file that has some. */
void speculation_suspect(struct node *node) nowait;
/* After a change by shard, which runs beside none of those, has read the attributes. */
void speculation_settle(struct node *node) nowait;
/* Corrects attributes that were just read. */
void speculation_hide(struct node *node, int fd, struct iatt *stat);
/* The same for a lookup, from which shard counts again. */
void speculation_hide_at(const struct posix *posix, const struct object *object, struct iatt *stat);
