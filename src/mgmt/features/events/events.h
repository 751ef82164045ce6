/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This server's history of the pool: what changed, and when (docs/guide/events.md).
 *
 *     configuration changes -> config_events -+
 *                                             +-> journal -> `gluster events`, console, webhooks
 *     monitor -> health reports -> health_events
 *
 * Every server keeps its own, so the history needs no majority. All of it runs on lane 0. */
#pragma once

#include "mgmt/glusterd.h"

struct events {
    struct journal *journal;
    struct webhooks *webhooks;
    struct monitor *monitor;
};

/* Sets glusterd->events. The other two follow even if it fails: events_stop before the peers and
 * bricks are shut down, events_close once no command or change can run. */
must_check int events_open(struct glusterd *glusterd);
void events_stop(struct glusterd *glusterd);
void events_close(struct glusterd *glusterd);

/* Takes over an array of events, and returns when they are stored. */
void events_record(struct glusterd *glusterd, json_t *events);
void events_config_changed(struct glusterd *glusterd, const struct config *before,
                           const struct config *now);
/* The name that events give this server. */
const char *events_server_name(struct glusterd *glusterd, char name[MEMBER_NAME_SIZE]) nowait;

/* The commands "events" and "webhook", and the step "events-wake". */
command_fn events_list, events_webhook, events_wake_here;
