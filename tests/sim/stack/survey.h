/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* All that a volume holds, read through one of the pool's own clients. */
#pragma once

#include "core/map.h"
#include "journal/tree.h"

struct surveyed {
    struct iatt stat;
    uint64_t digest; /* of a file's size and data */
};

/* That client, on MANAGER. With is_settled it has the latest volfile and all its bricks. */
struct graph *survey_graph(bool is_settled);
/* Fills a map from struct tree_entry to struct surveyed. Call it on the client's host. */
must_check int survey_take(struct graph *graph, struct map *ret_entries);
