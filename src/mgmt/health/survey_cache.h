/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This server's latest survey of all volumes. The routine rounds of other servers share it, so that
 * a brick is asked equally often in a pool of any size. Commands never use it.
 *
 *     const uint64_t state = survey_cache_state(glusterd, config);
 *     reply = survey_cache_get(state, age_max_ms);
 */
#pragma once

#include "mgmt/glusterd.h"

/* Changes when a local brick of the volume starts, ends, or stops responding. 0: none is online. */
uint64_t survey_bricks_digest(struct glusterd *glusterd, const struct volume *volume) nowait;
/* Changes with any of those, and with the configuration. */
uint64_t survey_cache_state(struct glusterd *glusterd, const struct config *config) nowait;
/* state and began_ns: from before the survey's first question. */
void survey_cache_put(uint64_t state, uint64_t began_ns, const json_t *survey) nowait;
/* Owned. NULL: it is older, or of another state. */
json_t *survey_cache_get(uint64_t state, uint64_t age_max_ms) nowait;
