/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads and commits the configuration.
 * Promises: what was acknowledged outlives any crash. On a server without peers a commit is in the
 *           log, in the files and in force, or in none of them. For peers see pool_shared.c. */
#include "mgmt/pool/pool.h"

#include <errno.h>

#include "core/log.h"
#include "mgmt/pool/change.h"
#include "mgmt/pool/pool_parts.h"

/* --- reading ---------------------------------------------------------------------------------- */

struct config *pool_get(struct pool *pool)
{
    pool->readers++;
    struct config *config = config_ref(pool->now);
    pool->readers--;
    return config;
}

void pool_publish(struct pool *pool, const struct config *config)
{
    struct config *old = atomic_exchange(&pool->now, config_ref(config));

    while (pool->readers > 0) /* one of them may be about to take its reference to the old one */
        fiber_yield();
    config_unref(TAKE(pool->replaced));
    if (pool->settings.changed)
        pool->settings.changed(old, config, pool->settings.arg);
    config_unref(old);
}

/* --- changing --------------------------------------------------------------------------------- */

/* A brick's stored definition is compared with the pool's by version, so stopping the volume and
 * starting it again must not make the pool's look newer. */
static bool only_stops_or_restarts(const struct volume *old, struct volume *volume)
{
    const typeof(volume->status) status = volume->status;

    volume->status = old->status;
    const bool is_same = old->status != VOLUME_CREATED && volume_equal(old, volume);
    volume->status = status;
    return is_same;
}

/* A copy of next with the versions that it gets. 1, or 0: it says what is in force. */
static int count_versions(const struct config *now, const struct config *next,
                          struct config **ret_config)
{
    AUTO(config) counted = config_copy(next);

    if (!counted)
        return -ENOMEM;
    for (unsigned i = 0; i < next->volume_count; i++) {
        const struct volume *old = config_volume(now, next->volumes[i]->name);
        if (old && volume_equal(old, next->volumes[i]))
            continue;
        struct volume *volume = volume_copy(next->volumes[i]);
        if (!volume)
            return -ENOMEM;
        if (!old || !only_stops_or_restarts(old, volume))
            volume->version = old ? old->version + 1 : MAX(volume->version, 1u);
        int ret = config_put_volume(counted, volume);
        if (ret < 0)
            return ret;
    }
    if (!options_equal(&now->options, &counted->options))
        counted->options_version = now->options_version + 1;
    if (config_equal(now, counted))
        return 0;
    *ret_config = TAKE(counted);
    return 1;
}

static int files_put(struct pool *pool, const struct config *before, const struct config *now)
{
    AUTO(config) logged = machine_logged(pool);

    return files_write(pool, before, now, logged->index);
}

/* After a change failed half-way: everything says again what is in force. */
static void take_back(struct pool *pool, const struct config *now, const struct config *refused)
{
    int ret = machine_put(pool, now);
    if (ret < 0)
        log_warn("mgmt", ret, "a failed change may remain in %s: the next change undoes it",
                 pool->log_dir);
    ret = files_put(pool, refused, now);
    if (ret < 0)
        log_warn("mgmt", ret,
                 "a failed change may remain in the files of %s: the next change or restart "
                 "repairs them",
                 pool->dir);
}

/* What a failure left is mended before the next entry: from one entry to the next is all that a
 * start can finish. */
static int mend(struct pool *pool, const struct config *now)
{
    int ret = machine_put(pool, now);
    return ret < 0 || pool->are_files_known ? ret : files_put(pool, NULL, now);
}

static int commit_alone(struct pool *pool, const struct config *before, const struct config *next)
{
    FLOCK(&pool->changing);

    int ret = pool->now == before ? mend(pool, before) : -ESTALE;
    if (ret == 0)
        ret = machine_put(pool, next);
    if (ret < 0)
        return ret;
    AUTO(config) logged = machine_logged(pool);
    ret = files_put(pool, before, logged);
    if (ret < 0 && config_is_alone(logged)) {
        take_back(pool, before, logged);
        return ret;
    }
    pool_publish(pool, logged);
    return 0;
}

int pool_commit(struct pool *pool, struct config *next)
{
    AUTO(config) before = pool_get(pool);
    AUTO(config) counted = NULL;

    if (next->index != before->index ||
        (!config_is_alone(before) &&
         !gfid_equal(&next->members.epoch.id, &before->members.epoch.id)))
        return -ESTALE;
    int ret = count_versions(before, next, &counted);
    if (ret <= 0)
        return ret;
    ret = files_check_space(pool);
    if (ret < 0)
        return ret;
    if (counted->members.count > 0 && !members_equal(&counted->members, &before->members))
        epoch_advance(&counted->members.epoch);
    return config_is_alone(before) ? commit_alone(pool, before, counted)
                                   : pool_propose(pool, before, counted);
}
