/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses the slow brick of a replica set that its clients work without. */
#pragma once

#include "mgmt/glusterd.h"

#define SIDELINE_OPTION "cluster.sideline"

/* --- sideline_record.c ------------------------------------------------------------------------ */

/* Stored in the pool's configuration. */
enum sideline_state {
    SIDELINE_IN,
    SIDELINE_OUT,
    SIDELINE_TOLERATED, /* it was only overloaded, and stays in */
};

struct sideline_record {
    enum sideline_state state;
    unsigned count;  /* times that it has been sidelined */
    int64_t since_s; /* wall clock of the latest change */
};

/* Zeros if there is none. */
struct sideline_record sideline_record_get(const struct volume *volume, unsigned brick) nowait;
/* A count of 0 removes it. */
must_check int sideline_record_put(struct volume *volume, unsigned brick,
                                   struct sideline_record record) nowait;
/* Whether the layout and the options allow it. */
bool sideline_is_allowed(const struct volume *volume) nowait;
bool sideline_is_forced(const struct volume *volume, unsigned brick) nowait;
/* The sidelined brick of that brick's set, as an index in the volume; or -1. */
int sideline_choice(const struct volume *volume, unsigned brick) nowait;
/* Why that is no value for SIDELINE_OPTION, or NULL. */
const char *sideline_option_check(const struct volume *volume, const char *value) nowait;

/* --- sideline_rules.c ------------------------------------------------------------------------- */

/* Whether the tests of a brick in the health report have been slow for that long, and its syncs
 * take ten times as long as those of every other data brick in `bricks`. */
bool syncs_are_slow(const json_t *bricks, const json_t *brick, long long for_ms,
                    long long *ret_peers_us) nowait;

/* Whether a volume in the health report has a client that would go on reading a sidelined brick. */
bool sideline_has_older_clients(const json_t *volume) nowait;

struct sideline_case {
    const json_t *set, *brick; /* in the health report */
    bool is_allowed;           /* and no other brick of the set is sidelined */
    bool is_busy;              /* maintenance, a scrub or a rebalance is under way */
    int64_t now_s;
    bool has_older_clients;
};
struct sideline_record sideline_decide(const struct sideline_case *at,
                                       struct sideline_record record) nowait;
/* On the leader, applies that to every brick. Returns whether another report is needed soon. */
bool sidelines_round(struct glusterd *glusterd, const json_t *report);
