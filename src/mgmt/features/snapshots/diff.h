/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot diff. The bricks of both sides run the walk of `volume du`, as a listing. */
#pragma once

#include "mgmt/features/du/diff.h"
#include "mgmt/features/snapshots/commands.h"

/* A snapshot that a command reads. One that is not activated is so only while it has readers. */
struct reading {
    struct glusterd *glusterd;
    struct snapshot *record;
    struct volume *volume; /* the one that serves it */
    struct running running;
};

/* Returns the command's failure, or NULL. Call reading_end either way. */
json_t *reading_begin(struct reading *reading, struct glusterd *glusterd, const char *name);
void reading_end(struct reading *reading);
#define READING __attribute__((cleanup(reading_end))) struct reading
/* Deactivates it if its readers have all ended or died. */
void reading_settle(struct glusterd *glusterd, const char *id);

/* The same as du_compare, with the checks that a snapshot needs. */
json_t *reading_compare(const struct reading *older, const struct volume *newer, const char *path,
                        struct du_diff **ret_diff);

command_fn snapshot_diff;
