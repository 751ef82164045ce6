/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The configuration as the state machine of the log. Every server computes the same state, except
 * for config->node, which is its own UUID. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/pool/change.h"
#include "mgmt/pool/log_file.h"
#include "mgmt/pool/pool_parts.h"
#include "rpc/command.h"

/* --- states and their texts ------------------------------------------------------------------- */

void machine_state_fini(struct machine_state *state)
{
    config_unref(state->now);
    config_unref(state->before);
}

static int state_apply(struct machine_state *state, const char *text)
{
    json_auto_t *change = NULL;
    struct config *next = NULL;

    int ret = command_parse(text, strlen(text), &change);
    if (ret == 0)
        ret = change_apply(state->now, change, &next);
    if (ret == -ENOMEM) { /* the other servers apply it: continuing would diverge */
        log_critical("mgmt", ret, "cannot apply a change of the pool");
        abort();
    }
    if (ret < 0)
        return ret;
    if (next->members.epoch.number > 0)
        next->node = state->now->node;
    config_unref(state->before);
    *state = (struct machine_state){ .now = next, .before = state->now };
    return 0;
}

void machine_state_replay(struct machine_state *state, const json_t *entries)
{
    const gfid_t epoch = state->now->members.epoch.id;

    for (size_t i = 0; i < json_array_size(entries); i++)
        if (state_apply(state, log_entry_text(json_array_get(entries, i))) == 0 &&
            !gfid_equal(&epoch, &state->now->members.epoch.id))
            return;
}

/* {"now": the change from nothing, "back": the change to the state before} */
int machine_state_format(const struct config *now, const struct config *before, char **ret_snapshot)
{
    AUTO(config) nothing = config_new();
    AUTO_FREE char *there = nothing ? change_text(nothing, now) : NULL;
    AUTO_FREE char *back = change_text(now, before);
    char *text;

    if (!there || !back || asprintf(&text, "{\"now\":%s,\"back\":%s}", there, back) < 0)
        return -ENOMEM;
    *ret_snapshot = text;
    return 0;
}

int machine_state_parse(const char *snapshot, struct machine_state *ret_state)
{
    AUTO(config) nothing = config_new();
    json_auto_t *all = NULL;

    if (!nothing)
        return -ENOMEM;
    if (!snapshot) {
        *ret_state = (struct machine_state){ config_ref(nothing), config_ref(nothing) };
        return 0;
    }
    int ret = command_parse(snapshot, strlen(snapshot), &all);
    if (ret == 0)
        ret = change_apply(nothing, json_object_get(all, "now"), &ret_state->now);
    if (ret == 0)
        ret = change_apply(ret_state->now, json_object_get(all, "back"), &ret_state->before);
    return ret < 0 && ret != -ENOMEM ? -EBADMSG : ret;
}

int pool_export_read(const json_t *exported, struct config **ret_config)
{
    MACHINE_STATE state = { 0 };

    int ret = machine_state_parse(command_text(exported, "snapshot", ""), &state);
    if (ret == 0)
        *ret_config = TAKE(state.now);
    return ret;
}

/* --- the log's callbacks ---------------------------------------------------------------------- */

struct config *machine_logged(struct pool *pool)
{
    HOLD(&pool->mutex);
    return config_ref(pool->logged);
}

struct config *machine_before(struct pool *pool)
{
    HOLD(&pool->mutex);
    return config_ref(pool->before);
}

static void state_swap(struct pool *pool, struct machine_state *state)
{
    HOLD(&pool->mutex);
    const struct machine_state old = { pool->logged, pool->before };

    pool->logged = state->now;
    pool->before = state->before;
    pool->must_apply |= old.now && !config_is_alone(old.now);
    fcond_wake_all(&pool->changed);
    *state = old;
}

static int on_apply(const char *text, void *arg)
{
    MACHINE_STATE state = { .now = machine_logged(arg) };

    int ret = state_apply(&state, text);
    if (ret == 0)
        state_swap(arg, &state);
    return ret;
}

static char *on_snapshot(void *arg)
{
    MACHINE_STATE state = { machine_logged(arg), machine_before(arg) };
    char *text;

    return machine_state_format(state.now, state.before, &text) == 0 ? text : NULL;
}

static int on_restore(const char *snapshot, void *arg)
{
    MACHINE_STATE state = { 0 };

    int ret = machine_state_parse(snapshot, &state);
    if (ret == 0)
        state_swap(arg, &state);
    return ret;
}

static char *on_import(const char *snapshot, void *arg)
{
    AUTO(config) logged = machine_logged(arg);
    MACHINE_STATE state = { 0 };
    char *text;

    if (machine_state_parse(snapshot, &state) < 0 ||
        !members_equal(&state.now->members, &logged->members))
        return NULL;
    state.now->node = logged->node;
    return machine_state_format(state.now, state.now, &text) == 0 ? text : NULL;
}

/* A server's number in the log is its position in the list of members. */
static void on_group(struct log_group *ret_group, void *arg)
{
    AUTO(config) logged = machine_logged(arg);
    const struct members *members = &logged->members;

    if (members->epoch.number == 0) {
        *ret_group = (struct log_group){ .count = 1, .self = 1, .is_voter[1] = true };
        return;
    }
    *ret_group = (struct log_group){ .epoch = members->epoch.id, .count = members->count };
    for (unsigned i = 0; i < members->count; i++) {
        ret_group->is_voter[i + 1] = !members->list[i].is_suspended;
        if (gfid_equal(&members->list[i].node, &logged->node))
            ret_group->self = i + 1;
    }
}

static void on_send(unsigned server, json_t *message, void *arg)
{
    struct pool *pool = arg;
    AUTO(config) logged = machine_logged(pool);

    pool->settings.send(&logged->members.list[server - 1].node, message, pool->settings.arg);
}

static bool on_is_connected(unsigned server, void *arg)
{
    struct pool *pool = arg;
    AUTO(config) logged = machine_logged(pool);

    return pool->settings.is_connected(&logged->members.list[server - 1].node, pool->settings.arg);
}

int machine_open(struct pool *pool, char error[POOL_LOG_ERROR_SIZE])
{
    const struct pool_machine machine = {
        on_apply, on_snapshot,           on_restore, on_import, on_group, on_send, on_is_connected,
        pool,     POOL_LOG_APPEND_BYTES,
    };

    int ret = on_restore(NULL, pool);
    return ret < 0 ? ret : pool_log_open(pool->log_dir, &machine, &pool->log, error);
}

int machine_put(struct pool *pool, const struct config *wanted)
{
    AUTO(config) logged = machine_logged(pool);
    int applied = 0;

    if (config_equal(logged, wanted))
        return 0;
    AUTO(config) to = config_copy(wanted);
    if (!to)
        return -ENOMEM;
    to->index = logged->index + 1;
    AUTO_FREE char *text = change_patch_text(logged, to);
    int ret = text ? pool_log_append(pool->log, text, &applied) : -EILSEQ;
    return ret < 0 ? ret : applied;
}
