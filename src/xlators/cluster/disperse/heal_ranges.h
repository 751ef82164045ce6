/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the ranges in which stale fragments differ from current ones
 * (docs/spec/mortar-ranges.md). */
#pragma once

#include "cluster/heal/heal_scope.h"
#include "fop/range_map.h"
#include "xlators/cluster/disperse/burst.h"

/* Needs an exclusive burst without changes, and its survey. SCOPE_RECORDED: the sinks have been
 * rolled back to their committed versions, and are right outside `changed`, which is sorted and has
 * offsets of fragments. The map starts empty, and the caller clears it. */
enum heal_scope fragments_find_ranges(struct heal *heal, const struct disperse_burst *burst,
                                      const struct survey *survey, brick_set sinks,
                                      struct range_map *changed);
