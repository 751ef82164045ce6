/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The latest result of this server's questions about all volumes. The routine rounds of other
 * servers share it, so that a brick is asked equally often in a pool of any size. Commands never
 * use it.
 *
 *     reply = survey_cache_get(cache, survey_cache_state(glusterd, config), age_ms, ask, arg);
 */
#pragma once

#include "mgmt/glusterd.h"

/* Changes when a local brick of the volume starts, ends or stops responding, and when trouble
 * enters or leaves its reports. 0: none is online. */
uint64_t survey_bricks_digest(struct glusterd *glusterd, const struct volume *volume) nowait;
/* Changes with any of those, and with the configuration. */
uint64_t survey_cache_state(struct glusterd *glusterd, const struct config *config) nowait;
/* Returns a result of that state and at most that age, or else a new one from `ask`. It is owned.
 * With an age of 0 it never waits for another caller. */
json_t *survey_cache_get(struct survey_cache *cache, uint64_t state, uint64_t age_max_ms,
                         json_t *(*ask)(void *arg), void *arg);
