/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A disk can cut a replica short or add to it, and features/bitrot-stub can tell which one. */
#pragma once

#include "xlators/cluster/replicate/replicate.h"

/* Whether the data bricks of the set have more than one size. */
bool sizes_differ(const struct replicate *rep, brick_set set, const uint64_t size[REPLICAS_MAX])
    nowait;
/* The data bricks of the set for which the given size is not known to be damaged. It asks them. */
brick_set sizes_intact(const struct cluster_view *view, struct fd *fd, brick_set set,
                       const uint64_t size[REPLICAS_MAX]);
/* Under the file's lock, where only a repair changes a size: whether each of these data bricks
 * still has the given size, and knows of no damage to it. */
bool sizes_confirmed(const struct cluster_view *view, struct fd *fd, brick_set set,
                     const uint64_t size[REPLICAS_MAX]);
