/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether a volume has a trash. Quota and placement count with the space that it can free. */
#pragma once

#include "mgmt/config/volume.h"

#define TRASH_SERVICE "trash"

/* volfile.c */
bool trash_is_on(const struct volume *volume) nowait;
bool trash_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
/* When the newest snapshot that shares blocks with the bricks was taken, or 0. */
int64_t trash_snapshot_time(const struct volume *volume) nowait;
