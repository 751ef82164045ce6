/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Describes a change of the pool's configuration as events. */
#pragma once

#include "mgmt/config/config.h"

/* An array, which may be empty. NULL: out of memory.
 * ended_tasks: as from health_ended_tasks; NULL: not known. */
json_t *config_events(const struct config *before, const struct config *now,
                      const json_t *ended_tasks) nowait;
