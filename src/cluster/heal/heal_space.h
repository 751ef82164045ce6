/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives sinks the holes and reservations of their source, and tells where no copy has data.
 *
 *     HEAL_SPACE space = { .heal = heal, .source = source, .sinks = sinks, .size = size };
 *     for (uint64_t at = 0; (ret = heal_space_find(&space, SPACE_ALL, &at)) > 0;)
 *         lock the file from `at` on, and call heal_space_repair(&space, SPACE_ALL, &at);
 *
 * A sink that cannot reserve, or has no room, goes without: its contents are right anyway. */
#pragma once

#include "cluster/heal/heal_job.h"
#include "fop/allocation.h"
#include "fop/range_map.h"

enum space_work {
    SPACE_FREE = 1,    /* punch holes where the source has no data */
    SPACE_RESERVE = 2, /* reserve what the source has allocated, and no more; changes no byte */
    SPACE_ALL = SPACE_FREE | SPACE_RESERVE,
};

struct heal_space {
    struct heal *heal;
    unsigned source;
    brick_set sinks;
    const struct range_map *changed; /* NULL: the copies may differ anywhere */
    uint64_t size;
    /* By the block counts, for bricks that cannot tell a reservation from a hole. */
    bool is_dense;       /* the source has no holes */
    brick_set oversized; /* sinks that hold more than the source */

    brick_set unreserved;                        /* sinks that have refused a reservation */
    uint64_t start, end;                         /* of the maps */
    struct allocation *maps[CLUSTER_BRICKS_MAX]; /* NULL: that brick may have data anywhere */
};

/* Drops the maps, as after the sinks were written to. */
void heal_space_forget(struct heal_space *space) nowait;
#define HEAL_SPACE __attribute__((cleanup(heal_space_forget))) struct heal_space

/* Advances *offset to where a sink seems to need work, and returns 1. 0: nowhere. Needs no lock. */
must_check int heal_space_find(struct heal_space *space, enum space_work work, uint64_t *offset);
/* Does some of that work, and advances *offset. Clients must be locked out from there on. */
must_check int heal_space_repair(struct heal_space *space, enum space_work work, uint64_t *offset);

/* The first offset from this one on at which the source or a sink may have data, or else one
 * beyond the end. */
uint64_t heal_space_next_data(struct heal_space *space, uint64_t offset);
/* The same, as far as the maps at hand tell. */
uint64_t heal_space_known_data(const struct heal_space *space, uint64_t offset) nowait;
