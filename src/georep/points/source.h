/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The snapshot of the primary that a session is sending. sync->snapshot describes it:
 * {id, time, before, after, created, request, options}.
 *
 * Whoever sends anything else deletes it first. So while it exists, the secondary has nothing that
 * is newer, and an interrupted point can resume from it. */
#pragma once

#include "georep/points/points.h"
#include "journal/client.h"

/* Sends glusterd a verb about the session. Takes the request. Returns the reply, or after a failure
 * NULL, with the reason in points->problem. */
json_t *primary_ask(struct points *points, const char *verb, json_t *request);

/* Resumes the snapshot or takes one, and makes it the source of rounds. false: the reason is
 * in points->problem. The client must be zeroed, and closed in either case. */
must_check bool source_open(struct points *points, struct volume_client *client);
void source_close(struct points *points, struct volume_client *client);
/* Also one that another server has taken. */
must_check bool source_delete(struct points *points);
/* Whether the journals have every record since then. */
bool journals_reach(struct graph *graph, const json_t *position);
