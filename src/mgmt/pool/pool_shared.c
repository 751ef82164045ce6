/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The configuration of a server that has peers.
 * Promises: a committed change is final. Each server puts it in force even if its files cannot be
 *           written, and keeps trying to write them. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/pool/change.h"
#include "mgmt/pool/peer_key.h"
#include "mgmt/pool/pool_parts.h"

enum {
    COMMIT_LIMIT_S = 20,
    SLOW_TIMEOUTS = 6,
    LEADER_POLL_MS = 20,
    REPEAT_MS = 500,
    FILES_RETRY_S = 2,
};

/* --- applying --------------------------------------------------------------------------------- */

static void apply_locked(struct pool *pool)
{
    AUTO(config) now = pool_get(pool);
    AUTO(config) logged = machine_logged(pool);
    const bool were_files_known = pool->are_files_known;

    if (now == logged && were_files_known)
        return;
    int ret = files_write(pool, were_files_known ? now : NULL, logged, logged->index);
    if (ret < 0 && now != logged)
        log_warn("mgmt", ret, "cannot update the files of %s: will try again", pool->dir);
    if (now != logged)
        pool_publish(pool, logged);
}

/* Returns whether the files need another attempt. */
static bool apply(struct pool *pool)
{
    FLOCK(&pool->changing);
    AUTO(config) now = pool_get(pool);

    if (config_is_alone(now))
        return false;
    apply_locked(pool);
    return !pool->are_files_known;
}

static bool applier_wait(struct pool *pool, bool must_retry)
{
    HOLD(&pool->mutex);
    const uint64_t until_ns = env_now_ns() + FILES_RETRY_S * NS_PER_S;

    while (!pool->must_apply && !pool->is_closing) {
        if (!must_retry)
            fcond_wait(&pool->changed, &pool->mutex, "a committed change");
        else if (fcond_wait_until(&pool->changed, &pool->mutex, "free space", until_ns) < 0)
            break;
    }
    pool->must_apply = false;
    return !pool->is_closing;
}

void pool_applier_run(void *arg)
{
    while (applier_wait(arg, apply(arg)))
        ;
}

static bool has_reached(const struct config *config, const struct epoch *epoch, uint64_t index)
{
    enum epoch_order order = epoch_compare(&config->members.epoch, config->index, epoch, index);

    return order == EPOCH_NEWER || (order == EPOCH_SAME && config->index >= index);
}

static int logged_await(struct pool *pool, const struct epoch *epoch, uint64_t index,
                        uint64_t until_ns)
{
    HOLD(&pool->mutex);
    int ret = 0;

    while (ret == 0 && !has_reached(pool->logged, epoch, index))
        ret = fcond_wait_until(&pool->changed, &pool->mutex, "the pool's log", until_ns);
    return ret;
}

int pool_await(struct pool *pool, const struct epoch *epoch, uint64_t index, uint64_t until_ns)
{
    const int error = pool_log_status(pool->log).error;

    int ret = logged_await(pool, epoch, index, error ? env_now_ns() : until_ns);
    if (ret < 0)
        return error ? error : ret;
    apply(pool);
    return 0;
}

/* --- proposing -------------------------------------------------------------------------------- */

/* Once the log has moved on from `before`: whether the change after it was this proposal. */
static int outcome_of(struct pool *pool, const struct config *before, uint64_t id)
{
    AUTO(config) logged = machine_logged(pool);

    apply(pool);
    if (logged->members.proposals[(before->index + 1) % PROPOSALS_KEPT] == id)
        return 0;
    return logged->index - before->index > PROPOSALS_KEPT ? -EINPROGRESS : -ESTALE;
}

/* With slow disks it takes longer, and an election or two may come first. */
static bool has_time_to_commit(struct pool *pool, uint64_t began_ns)
{
    const uint64_t extra_ms = (uint64_t)SLOW_TIMEOUTS * pool_log_status(pool->log).slowness_ms;

    return env_now_ns() < began_ns + COMMIT_LIMIT_S * NS_PER_S + extra_ms * NS_PER_MS;
}

int pool_propose(struct pool *pool, const struct config *before, struct config *next)
{
    const struct epoch *epoch = &before->members.epoch;
    const uint64_t began_ns = env_now_ns();
    bool was_passed = false;
    uint64_t id;
    int ret = 0;

    env_random(&id, sizeof(id));
    next->index = before->index + 1;
    next->members.proposals[next->index % PROPOSALS_KEPT] = id;
    AUTO_FREE char *text = change_patch_text(before, next);
    if (!text)
        return -EILSEQ;
    while (has_time_to_commit(pool, began_ns) &&
           (ret = pool->settings.may_commit(pool->settings.arg)) == 0) {
        bool is_passed = pool_log_propose(pool->log, &epoch->id, text);
        uint64_t wait_ns = (is_passed ? REPEAT_MS : LEADER_POLL_MS) * NS_PER_MS;
        was_passed |= is_passed;
        if (logged_await(pool, epoch, next->index, env_now_ns() + wait_ns) < 0)
            continue;
        ret = outcome_of(pool, before, id);
        return was_passed ? ret : -ESTALE;
    }
    if (was_passed)
        return -EINPROGRESS;
    return ret < 0 ? ret : pool_log_status(pool->log).error ?: -ETIMEDOUT;
}

int pool_fence(struct pool *pool, const struct config *base)
{
    AUTO(config) next = config_copy(base);

    return next ? pool_propose(pool, base, next) : -ENOMEM;
}

/* --- the log, for peers ----------------------------------------------------------------------- */

void pool_receive(struct pool *pool, const char *key, const json_t *message)
{
    AUTO(config) logged = machine_logged(pool);
    const struct member *sender = members_find_key(&logged->members, key);
    const gfid_t epoch = uuid_field(message, "epoch");

    if (sender && gfid_equal(&epoch, &logged->members.epoch.id))
        pool_log_receive(pool->log, (unsigned)(sender - logged->members.list) + 1, message);
}

const char *pool_key(struct pool *pool)
{
    return pool->key;
}

struct log_status pool_status(struct pool *pool)
{
    return pool_log_status(pool->log);
}

json_t *pool_export(struct pool *pool)
{
    return pool_log_export(pool->log);
}

struct replacing {
    struct pool *pool;
    pool_replace_fn *make;
    void *arg;
};

static int replacement_make(const json_t *pending, char **ret_snapshot, void *arg)
{
    const struct replacing *replacing = arg;
    struct pool *pool = replacing->pool;
    AUTO(config) logged = machine_logged(pool);
    MACHINE_STATE latest = { .now = config_ref(logged) };
    AUTO(config) next = NULL;

    machine_state_replay(&latest, pending);
    int ret = replacing->make(logged, latest.now, &next, replacing->arg);
    if (ret < 0)
        return ret;
    assert(!gfid_equal(&next->members.epoch.id, &logged->members.epoch.id));
    next->node = logged->node;
    pool->are_files_known = false;
    ret = files_set_written(pool, 0); /* the new index may equal the old one */
    /* Without its log a server has forgotten its votes, so old epochs must not recognise it. */
    if (ret == 0 && next->members.epoch.number == 0)
        ret = peer_key_load(pool->dir_fd, true, pool->key);
    return ret < 0 ? ret : machine_state_format(next, next, ret_snapshot);
}

int pool_replace(struct pool *pool, const json_t *exported, bool keeps_copy, pool_replace_fn *make,
                 void *arg)
{
    FLOCK(&pool->changing);

    int ret = pool_log_replace(pool->log, exported, keeps_copy, replacement_make,
                               &(struct replacing){ pool, make, arg });
    if (ret == 0 && pool->now)
        apply_locked(pool);
    return ret;
}
