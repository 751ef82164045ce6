/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What follows from the lines of a volume's snapshot schedules. */
#pragma once

#include "mgmt/config/records/snapshot.h"

#define SCHEDULE_PREFIX "mortar-schedule-"

bool schedules_exist(const struct volume *volume) nowait;
/* Adds the ID of each one that may give way: it is not held, and its schedule has a newer one. */
void snapshots_note_yielding(const struct volume *volume, json_t *ids) nowait;
