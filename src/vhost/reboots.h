/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether bricks may have lost unflushed writes of an earlier process. libgfapi notices that only
 * for its own.
 *
 *     reboots_note(fs, &record->boots);                     // before the writes
 *     bool is_lost = reboots_lost_data(fs, &record->boots); // after the next process's flush */
#pragma once

#include "api/glfs.h"
#include "vhost/inflight.h"

void reboots_note(glfs_t *fs, struct boots *boots);
bool reboots_lost_data(glfs_t *fs, const struct boots *boots);
