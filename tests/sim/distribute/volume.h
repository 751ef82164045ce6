/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A distributed volume in the simulator: three bricks, or two sets of three replicas. */
#pragma once

#include "../world.h"
#include "xlators/cluster/distribute/rebalance/rebalance.h"

enum {
    BRICKS_MAX = 6,
    FIRST_BRICK = 1,
    CLIENTS = FIRST_BRICK + BRICKS_MAX,
    MIGRATOR,
    HEALER
}; /* hosts */

extern unsigned replicas; /* 1 or 3; set before volume_open */
extern unsigned sets;     /* 0: as above. More than BRICKS_MAX bricks take the hosts that follow */
extern bool is_sharded;   /* with blocks of 4 MiB */
extern bool is_cached;    /* clients keep names and attributes under leases; not with shards */
/* Called before each request of the migrator, with the host of the brick that it goes to. */
extern void (*before_request)(unsigned host, enum fop op);
extern unsigned
    allocations_left; /* FALLOCATE requests, the last of which gets ENOSPC; 0: none does */

unsigned brick_count(void);
int must(int ret, const char *what); /* fails the seed on an error */
void volume_open(void);              /* instead of world_open */
void volume_begin(void);             /* first in each seed */
void volume_start_bricks(void);      /* those that are not running */
/* Starts a graph on the calling host and waits for its bricks. options: of cluster/distribute. */
void volume_mount(struct mount *mount, const char *options);
struct dht *dht_of(const struct mount *mount);
