/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/change.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fop/cache_lease.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/hooks.h"
#include "mgmt/command/servers.h"
#include "mgmt/command/topology_change.h"
#include "mgmt/config/topology.h"
#include "mgmt/config/volume.h"
#include "mgmt/feature.h"
#include "mgmt/pool/peers.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/volgen/nfs_service.h"

enum { SETTLE_LIMIT_S = 10, RETRY_LIMIT_S = 90, BACKOFF_MS_MAX = 100 };

struct change change_of(struct glusterd *glusterd, const json_t *request, const char *hook)
{
    return (struct change){ .glusterd = glusterd,
                            .request = request,
                            .name = command_text(request, "volume", ""),
                            .hook = hook,
                            .status = -1,
                            .error = ERROR_MANAGEMENT };
}

void change_fini(struct change *change)
{
    brick_dirs_fini(&change->dirs);
    config_unref(change->before);
    config_unref(change->next);
    json_decref(change->settled);
    json_decref(change->notes);
    free(change->message);
}

/* --- refusals --------------------------------------------------------------------------------- */

int refuse(struct change *change, const char *format, ...)
{
    va_list args;
    char *text = NULL;

    va_start(args, format);
    int bytes = vasprintf(&text, format, args);
    va_end(args);
    if (bytes < 0)
        return -ENOMEM;
    free(change->message);
    change->message = text;
    return -EINVAL;
}

int refuse_unknown_volume(struct change *change)
{
    return refuse(change, "Volume %s does not exist", change->name);
}

/* Explains the errors that only a pool of several servers has. */
static int refuse_for_pool(struct change *change, int ret)
{
    if (ret == -EINPROGRESS)
        return refuse(change, "A majority of the pool's servers did not confirm the change. It "
                              "may still take effect: check when they are available again");
    if (ret == -ESTALE)
        return refuse(change, "Another transaction is in progress. Please try again after some "
                              "time.");
    if ((ret != -ENOLINK && ret != -ETIMEDOUT) || !change->glusterd->peers)
        return ret;
    json_auto_t *why = peers_explain(change->glusterd->peers);
    return why ? refuse(change, "%s", json_string_value(why)) : ret;
}

void change_note(struct change *change, const char *format, ...)
{
    json_auto_t *earlier = change->notes;
    va_list args;

    va_start(args, format);
    json_auto_t *line = json_vsprintf(format, args);
    va_end(args);
    change->notes = json_sprintf("%s%s%s", json_string_value(earlier) ?: "", earlier ? "\n" : "",
                                 json_string_value(line) ?: "");
}

json_t *change_answer(struct change *change, int ret)
{
    char id[UUID_TEXT_SIZE];

    if (ret < 0)
        brick_dirs_undo(&change->dirs);
    else
        brick_dirs_keep(&change->dirs);
    if (ret < 0 && !change->message)
        ret = refuse_for_pool(change, ret);
    if (ret < 0 && change->message)
        return command_error(change->status, change->error, "%s", change->message);
    if (ret < 0)
        return command_error(-1, ERROR_MANAGEMENT, "The configuration in %s cannot be changed: %s",
                             change->glusterd->paths.work_dir, strerror(-ret));
    hooks_after(change);
    return json_pack("{s:i, s:s, s:O*}", "ret", 0, "id", gfid_format(&change->id, id), "notes",
                     change->notes);
}

/* --- the change ------------------------------------------------------------------------------- */

static bool has_peers(struct glusterd *glusterd)
{
    AUTO(config) now = pool_get(glusterd->pool);
    return !config_is_alone(now);
}

/* A fresh copy of what is in force, the volume of the request ready to be changed. */
int change_begin(struct change *change)
{
    if (has_peers(change->glusterd))
        peers_catch_up(change->glusterd->peers);
    AUTO(config) now = pool_get(change->glusterd->pool);

    config_unref(change->before);
    config_unref(change->next);
    change->before = config_ref(now);
    change->last_step = NULL;
    change->volume = NULL;
    change->attempt = gfid_null;
    json_decref(TAKE(change->notes));
    change->next = config_copy(now);
    if (!change->next)
        return -ENOMEM;
    const struct volume *volume = config_volume(change->next, change->name);
    if (!volume)
        return 0;
    change->id = volume->id;
    change->volume = volume_copy(volume);
    return change->volume ? config_put_volume(change->next, change->volume) : -ENOMEM;
}

void change_check_pause(struct change *change)
{
    if (change->is_unlocked)
        return;
    change->is_unlocked = true;
    change->long_checks++;
    fmutex_unlock(&change->glusterd->changing);
}

int change_check_end(struct change *change, int ret)
{
    if (!change->is_unlocked)
        return ret;
    fmutex_lock(&change->glusterd->changing);
    change->is_unlocked = false;
    change->checked_version = ret == 0 ? change->volume->version : 0;
    change->checked_status = ret == 0 ? (int)change->volume->status : 0;
    return ret;
}

bool change_is_checked(const struct change *change)
{
    return change->checked_version && change->checked_version == change->volume->version &&
           change->checked_status == (int)change->volume->status;
}

int change_check_features(struct change *change)
{
    int ret = 0;

    for_each_feature(feature)
        if (ret == 0 && feature->check)
            ret = feature->check(change);
    return ret;
}

/* change->volume is stale when prepare has put another copy in its place. */
const struct volume *change_original(const struct change *change)
{
    if (!change->volume || change->volume != config_volume(change->next, change->name))
        return NULL;
    return config_volume(change->before, change->name);
}

bool change_turns_on(const struct change *change, const char *option)
{
    const struct volume *original = change_original(change);

    return original && !volume_has(original, option) && volume_has(change->volume, option);
}

static const struct volume *volume_at(const struct config *config, unsigned index)
{
    return index < config->volume_count ? config->volumes[index] : NULL;
}

/* Both lists are sorted by name, and share the volumes that are untouched. */
bool change_next_volume(const struct change *change, struct volume_pair *pair)
{
    do {
        const struct volume *before = volume_at(change->before, pair->before_index);
        const struct volume *after = volume_at(change->next, pair->after_index);
        if (!before && !after)
            return false;
        const int order = !before ? 1 : !after ? -1 : strcmp(before->name, after->name);
        pair->before = order <= 0 ? before : NULL;
        pair->after = order >= 0 ? after : NULL;
        pair->before_index += order <= 0;
        pair->after_index += order >= 0;
    } while (pair->before == pair->after);
    return true;
}

static bool has_whole_sets(const struct volume *volume)
{
    return volume->brick_count > 0 && volume->brick_count % MAX(volume_set_size(volume), 1u) == 0;
}

/* What no command and no automatic action may do to a volume. Bricks tell outdated clients by the
 * two epochs. */
static void volumes_assert(const struct change *change)
{
    for_each_changed_volume(pair, change) {
        if (!pair.before || !pair.after || !gfid_equal(&pair.before->id, &pair.after->id))
            continue;
        assert(has_whole_sets(pair.after) || !has_whole_sets(pair.before));
        assert(volume_topology_epoch(pair.after) >= volume_topology_epoch(pair.before));
        assert(volume_restored_epoch(pair.after) == volume_restored_epoch(pair.before) ||
               pair.before->status != VOLUME_STARTED);
    }
}

static int change_try(struct change *change, change_fn *prepare, bool is_rehearsal)
{
    FLOCK(&change->glusterd->changing);
    int ret = change_begin(change);

    if (ret == 0)
        ret = prepare(change);
    assert(!change->is_unlocked);
    if (ret == 0 && !change->is_adoption)
        ret = change_check_features(change);
    if (ret == 0 && change->last_step)
        ret = change->last_step(change);
    if (ret == 0)
        ret = topology_change_prepare(change);
    if (ret == 0 && !change->is_adoption)
        volumes_assert(change);
    if (ret == 0 && !is_rehearsal)
        ret = pool_commit(change->glusterd->pool, change->next);
    if (ret < 0 || is_rehearsal)
        brick_dirs_undo(&change->dirs);
    else
        brick_dirs_settle(&change->dirs);
    if ((ret < 0 && ret != -EINPROGRESS) || is_rehearsal)
        brick_pending_cancel(change);
    return ret;
}

static void features_settle(struct glusterd *glusterd)
{
    for_each_feature(feature)
        if (feature->settle)
            feature->settle(glusterd);
}

json_t *change_settle_here(const json_t *request, void *arg)
{
    (void)request;
    brick_pending_settle(arg);
    features_settle(arg);
    return command_ok();
}

/* So that the next command sees the change on every connected server. */
static void change_settle(struct change *change)
{
    json_decref(change->settled);
    change->settled = servers_call(change->glusterd, NULL,
                                   json_pack("{s:s}", "command", "change-settle"),
                                   env_now_ns() + SETTLE_LIMIT_S * NS_PER_S);
}

static bool has_nfs_server(const struct config *config)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (nfs_service_is_wanted(config, config->volumes[i]))
            return true;
    return false;
}

static void await_services(const struct change *change, const char *step)
{
    json_decref(
        servers_call(change->glusterd, NULL,
                     json_pack("{s:s, s:s}", "command", step, "volume", change->volume->name),
                     env_now_ns() + COMMAND_REFRESH_LIMIT_S * NS_PER_S));
}

void change_await_healers(const struct change *change)
{
    if (change->volume && heal_service_is_wanted(change->next, change->volume))
        await_services(change, "heal-refresh");
}

void change_await_nfs(const struct change *change)
{
    if (change->volume && has_nfs_server(change->next))
        await_services(change, "nfs-refresh");
}

/* New access rules are in force afterwards, also in clients' caches and in the NFS servers. */
void change_await_bricks(const struct change *change)
{
    const uint64_t limit_ns = COMMAND_REFRESH_LIMIT_S * NS_PER_S;

    if (!change->volume || change->volume->status != VOLUME_STARTED)
        return;
    json_decref(bricks_ask_all(change->glusterd, change->volume, ALL_BRICKS,
                               json_pack("{s:s}", "command", "refresh"),
                               env_now_ns() + limit_ns + CACHE_TERM_NS + CACHE_MARGIN_NS));
    change_await_nfs(change);
    change_await_healers(change);
}

/* Any server may run an NFS server, also without a brick. */
static bool concerns_started_volume(const struct change *change)
{
    if (change->volume)
        return change->volume->status == VOLUME_STARTED;
    for (unsigned i = 0; i < change->next->volume_count; i++)
        if (change->next->volumes[i]->status == VOLUME_STARTED)
            return true;
    return false;
}

void change_note_unreached(const struct change *change, const char *effect, json_t *answer)
{
    for (size_t i = 0; i < json_array_size(change->settled); i++) {
        const json_t *reply = json_array_get(change->settled, i);
        const char *notes = command_text(answer, "notes", "");
        if (command_truth(reply, "unreachable") && concerns_started_volume(change))
            json_object_set_new(
                answer, "notes",
                json_sprintf("%s%sWarning: %s was not reached. %s until its glusterd is connected "
                             "again.",
                             notes, *notes ? "\n" : "", command_text(reply, "host", ""), effect));
    }
}

static int change_retry(struct change *change, change_fn *prepare, bool is_rehearsal)
{
    uint64_t until_ns = env_now_ns() + RETRY_LIMIT_S * NS_PER_S;
    unsigned long_checks = change->long_checks;
    uint8_t backoff_ms;
    int ret;

    while ((ret = change_try(change, prepare, is_rehearsal)) == -ESTALE) {
        if (long_checks != change->long_checks) /* their time does not count */
            until_ns = env_now_ns() + RETRY_LIMIT_S * NS_PER_S;
        long_checks = change->long_checks;
        if (env_now_ns() >= until_ns)
            break;
        env_random(&backoff_ms, sizeof(backoff_ms));
        env_sleep(backoff_ms % BACKOFF_MS_MAX * NS_PER_MS);
    }
    return ret;
}

/* Scripts that run before the change may call gluster themselves: nothing is held then. They see
 * only commands that can succeed, hence the rehearsal. */
int change_run(struct change *change, change_fn *prepare)
{
    int ret;

    if (hooks_wait_before(change)) {
        ret = change_retry(change, prepare, true);
        if (ret < 0)
            return ret;
        hooks_before(change);
    }
    ret = change_retry(change, prepare, false);
    if (ret == 0 && has_peers(change->glusterd))
        change_settle(change);
    else if (ret == 0)
        features_settle(change->glusterd);
    return ret;
}

void change_await_rules(const struct change *change, const struct volume *volume)
{
    json_decref(bricks_survey(change->glusterd, volume, json_pack("{s:s}", "command", "refresh")));
}
