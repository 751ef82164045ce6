/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/survey_cache.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "core/env.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"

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
            digest = XXH64(&state.pid, sizeof(state.pid), digest + state.has_trouble);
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

static json_t *cache_renew(struct survey_cache *cache, uint64_t state, json_t *(*ask)(void *arg),
                           void *arg)
{
    const uint64_t began_ns = env_now_ns();
    json_t *result = ask(arg);

    if (began_ns < cache->began_ns)
        return result;
    free(cache->text);
    cache->text = json_dumps(result, JSON_COMPACT);
    cache->state = state;
    cache->began_ns = began_ns;
    return result;
}

/* A change of the pool makes the servers' rounds coincide, so one asks and the others wait. */
json_t *survey_cache_get(struct survey_cache *cache, uint64_t state, uint64_t age_max_ms,
                         json_t *(*ask)(void *arg), void *arg)
{
    const uint64_t now_ms = env_now_ns() / NS_PER_MS;
    json_t *result = NULL;

    if (!cache->has_mutex)
        fmutex_init(&cache->asking);
    cache->has_mutex = true;
    if (age_max_ms > 0)
        fmutex_lock(&cache->asking);
    else if (!fmutex_trylock(&cache->asking))
        return cache_renew(cache, state, ask, arg);
    if (age_max_ms == 0 || !cache->text || cache->state != state ||
        cache->began_ns / NS_PER_MS + age_max_ms <= now_ms ||
        command_parse(cache->text, strlen(cache->text), &result) < 0)
        result = cache_renew(cache, state, ask, arg);
    fmutex_unlock(&cache->asking);
    return result;
}
