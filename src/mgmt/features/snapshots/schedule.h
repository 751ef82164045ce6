/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's schedules, each a line of its `info` file. */
#pragma once

#include "mgmt/config/config.h"

/* [{volume, name, every-s, keep, count, last}, ..]. `last` is the time of its newest snapshot, or
 * of the command that set it. The list is the caller's. */
json_t *schedules_of(const struct volume *volume) nowait;

struct change;
/* Refuses a limit under which the schedules of that volume, or of any, could not go on. */
must_check int schedules_check_room(struct change *change, const struct volume *only) nowait;
