/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What an operation may change, as far as its arguments tell. Bricks recall it from other clients,
 * and the client that sends the operation drops it from its own cache. */
#pragma once

#include "fop/cache_lease.h"
#include "graph/change_clock.h"
#include "graph/fop_call.h"

struct footprint {
    unsigned name_count; /* 0: it changes the inode `gfid` */
    struct inode *parent[2];
    const char *name[2];
    bool removes; /* the last name's inode, if there is one, loses that name */
    gfid_t gfid;
};

/* false: the operation changes nothing that is cached. */
must_check bool footprint_of(enum fop op, const void *args, struct footprint *ret_footprint) nowait;

/* Inodes are on the clock by lease number. A name also changes its directory's listing. */
void cache_change_tick(struct change_clock *clock, const struct cache_change *change) nowait;
