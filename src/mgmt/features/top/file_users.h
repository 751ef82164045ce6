/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume locks`: who has which files open or locked. */
#pragma once

#include "mgmt/glusterd.h"

command_fn volume_locks;
/* Its rows at or below `top`, which is escaped, from the bricks' replies. It accepts any JSON.
 * NULL: no memory. */
json_t *file_users_merge(const json_t *replies, const char *top, json_t *warnings);

/* An object whose keys are the gfids of the files that are open for writing. It appends to
 * `warnings` why that may be incomplete. NULL: no memory. */
json_t *files_being_written(struct glusterd *glusterd, const struct volume *volume,
                            json_t *warnings);
