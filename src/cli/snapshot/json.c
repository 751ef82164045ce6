/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Views of snapshots. */
#include "cli/snapshot/snapshot.h"

const struct view_field snapshot_changed_json[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "uuid", "uuid"),
    FIELD(COUNT, "restored", "restored"),
    FIELD(TEXT, "undoSnapshot", "undo"),
    { 0 },
};

static const struct view_field brick_json[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "method", "method"),
    FIELD(POSITIVE, "pid", "pid"),
    FIELD(COUNT, "freesBytes", "frees"),
    { 0 },
};

static const struct view_field snapshot_json[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "uuid", "uuid"),
    FIELD(TEXT, "volume", "volume"),
    FIELD(TEXT, "description", "description"),
    FIELD(TIME, "created", "time"),
    FIELD(BOOL, "active", "active"),
    FIELD(BOOL, "held", "held"),
    FIELD(TEXT, "schedule", "schedule"),
    FIELD(COUNT, "pauseMicroseconds", "pause-us"),
    FIELD(COUNT, "freesBytes", "frees"),
    FIELD(BOOL, "freesIsEstimate", "estimated"),
    NESTED(LIST_OR_NULL, "bricks", "bricks", brick_json),
    { 0 },
};

const struct view_field snapshots_json[] = {
    FIELD(TEXTS, "snapshots", "snapshots"),
    NESTED(LIST, "details", "details", snapshot_json),
    { 0 },
};

static const struct view_field schedule_json[] = {
    FIELD(TEXT, "volume", "volume"),
    FIELD(TEXT, "name", "name"),
    FIELD(COUNT, "everySeconds", "every-s"),
    FIELD(COUNT, "atSeconds", "at-s"),
    FIELD(COUNT, "keep", "keep"),
    FIELD(COUNT, "taken", "count"),
    { 0 },
};

const struct view_field snapshot_schedules_json[] = {
    NESTED(LIST, "schedules", "schedules", schedule_json),
    { 0 },
};
