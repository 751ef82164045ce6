/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Divides the used space of a disk among those who have it. */
#pragma once

#include <jansson.h>

#include "mgmt/config/config.h"

/* Its origin comes first, for shared blocks and for the space of a repair. */
bool volume_is_clone(const struct volume *volume) nowait;
/* {volumes: [{volume, files, snapshots, trash}], former, other}, which add up to `used`. The trash
 * is still among the files. NULL: there are no trees. */
json_t *account_divide(json_t *trees, const json_t *owners, long long used) nowait;
void account_move_to_trash(json_t *row, long long bytes) nowait;
