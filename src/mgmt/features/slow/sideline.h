/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses the slow brick of a replica set that its clients work without. */
#pragma once

#include "mgmt/config/records/sideline.h"
#include "mgmt/glusterd.h"

/* Whether the tests of a brick in the health report have been slow for that long, and its syncs
 * take ten times as long as those of every other data brick in `bricks`. */
bool syncs_are_slow(const json_t *bricks, const json_t *brick, long long for_ms,
                    long long *ret_peers_us) nowait;

/* Whether a volume in the health report has a client that would go on reading a sidelined brick. */
bool sideline_has_glusterfs_clients(const json_t *volume) nowait;

struct sideline_case {
    const json_t *set, *brick; /* in the health report */
    bool is_allowed;           /* and no other brick of the set is sidelined */
    bool is_busy;              /* maintenance, a scrub or a rebalance is under way */
    int64_t now_s;
    bool has_glusterfs_clients;
};
struct sideline_record sideline_decide(const struct sideline_case *at,
                                       struct sideline_record record) nowait;
/* On the leader, applies that to every brick. Returns whether another report is needed soon. */
bool sidelines_round(struct glusterd *glusterd, const json_t *report);
