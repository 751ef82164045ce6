/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/survey_cache.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "core/env.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"

static struct {
    uint64_t state, began_ns;
    char *text; /* much smaller than its JSON */
} latest;       /* glusterd has one lane */

uint64_t survey_bricks_digest(struct glusterd *glusterd, const struct volume *volume)
{
    AUTO(config) config = pool_get(glusterd->pool);
    uint64_t digest = 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        struct brick_state state;
        if (!gfid_equal(&volume->bricks[i].node, &config->node))
            continue;
        bricks_state(glusterd->bricks, volume, i, &state);
        if (state.is_online)
            digest = XXH64(&state.pid, sizeof(state.pid), digest);
    }
    return digest;
}

uint64_t survey_cache_state(struct glusterd *glusterd, const struct config *config)
{
    uint64_t state = XXH64(&config->members.epoch.id, sizeof(gfid_t), config->index);

    for (unsigned i = 0; i < config->volume_count; i++)
        state = XXH64(&state, sizeof(state), survey_bricks_digest(glusterd, config->volumes[i]));
    return state;
}

void survey_cache_put(uint64_t state, uint64_t began_ns, const json_t *survey)
{
    if (began_ns < latest.began_ns)
        return;
    free(latest.text);
    latest.text = json_dumps(survey, JSON_COMPACT);
    latest.state = state;
    latest.began_ns = began_ns;
}

json_t *survey_cache_get(uint64_t state, uint64_t age_max_ms)
{
    json_t *survey = NULL;

    if (!latest.text || latest.state != state ||
        (env_now_ns() - latest.began_ns) / NS_PER_MS >= age_max_ms)
        return NULL;
    return command_parse(latest.text, strlen(latest.text), &survey) == 0 ? survey : NULL;
}
