/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Turns successive health reports into events.
 *
 * A finding is raised, or cleared, once the reports have agreed on it for FINDING_SETTLE_MS. That
 * hides the moments in which a brick starts or a peer connects. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

enum {
    FINDING_SETTLE_MS = 2000
};

/* `known` is stored across restarts; `unsettled` is not. Both start as empty objects. */
struct health_state {
    json_t *known;     /* {"findings": {KEY: {the event, since}}, "facts": {KEY: VALUE}} */
    json_t *unsettled; /* {KEY: when the reports first differed from `known`, in ms} */
};

/* Updates the state and returns an array of events. now_ms is of the monotonic clock. */
json_t *health_events(struct health_state *state, const json_t *report, int64_t now_ms) nowait;
/* {VOLUME: the ID of its latest task whose end has been recorded}, among other keys; borrowed. */
static inline const json_t *health_ended_tasks(const struct health_state *state)
{
    return json_object_get(state->known, "facts");
}

/* Makes a shallow copy of a full report say what `part` does of that volume. part NULL: the volume
 * is gone. The result is fit only for health_events. */
void health_events_splice(json_t *copy, const char *volume, const json_t *part) nowait;
