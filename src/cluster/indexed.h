/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The inodes in the bricks' pending indexes. On a dispersed set those have every file and directory
 * that is being changed, so on a busy volume they are short, but never empty. */
#pragma once

#include "cluster/cluster.h"
#include "core/map.h"

/* Adds their gfids as keys. -E2BIG: a brick has more than about `most`. */
must_check int indexed_read(const struct cluster_view *view, brick_set bricks, uint32_t most,
                            struct map *gfids);
