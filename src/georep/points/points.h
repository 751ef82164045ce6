/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A session's recovery points on the primary (docs/spec/mortar-recovery-points.md):
 *
 *     snapshot the primary, send it, have the secondary snapshot itself, delete the first snapshot
 *
 * While no point can be made, and in a session without points, rounds read the live volume. */
#pragma once

#include "georep/primary/sync.h"

struct points {
    /* Given: */
    struct sync *sync;
    const char *volume, *socket;
    const json_t *session; /* its settings */
    int64_t wanted_s;      /* a checkpoint waits for a point from after this time; or 0 */

    json_t *request, *answer;    /* the latest of points_ask */
    json_t *newest;              /* the point that the secondary still equals; or NULL */
    int64_t began_s;             /* of the latest attempt */
    uint64_t began_ns, cost_ns;  /* likewise; what the snapshots of the latest point took */
    uint64_t checked_ns;         /* when the secondary was last asked whether it has the newest */
    bool is_live;                /* until the next attempt */
    char problem[FEED_WHY_SIZE]; /* why that attempt made no point; or "" */
};

/* After sync_connect. -EHOSTDOWN: sync->why has the reason. */
must_check int points_connect(struct points *points);
/* Makes a point, runs a live round or only checks the link. Returns as sync_round does. */
must_check int points_step(struct points *points);
/* A command repeats its request, {id, verifies}, until it gets the answer, which is owned. That
 * follows a new point, or the attempt at one. */
json_t *points_ask(struct points *points, json_t *request) nowait;
/* Whether the primary needs the space of the snapshot that is on its way. */
bool points_lack_room(const struct points *points);
/* Without a link: deletes that snapshot if so, and returns whether it did. */
bool points_make_room(struct points *points);
/* The secondary has been promoted: makes a primary with points read-only. */
void points_yield(struct points *points);
void points_fini(struct points *points) nowait;
