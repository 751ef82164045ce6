/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Events for the commands whose effect config_events.h does not report. */
#pragma once

#include "mgmt/glusterd.h"

/* After a command: if it was such a one and has succeeded, all connected servers record it. */
void command_event_record(struct glusterd *glusterd, const json_t *request, const json_t *reply);
/* The step "events-note". */
command_fn command_event_here;
