/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/monitor.h"

#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/base/alarm.h"
#include "mgmt/base/local_file.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/task.h"
#include "mgmt/feature.h"
#include "mgmt/features/events/events.h"
#include "mgmt/features/events/health_events.h"
#include "mgmt/features/events/journal.h"
#include "mgmt/health/health.h"
#include "mgmt/health/survey_cache.h"
#include "mgmt/pool/peers.h"
#include "mgmt/process/bricks.h"
#include "rpc/json_fields.h"

#define STATE_FILE "health.json"

enum {
    FIRST_REPORT_S = 5, /* peers connect and bricks start meanwhile */
    SOON_MS = FINDING_SETTLE_MS + 100,
    QUIET_INTERVAL_MS = 30000,
    BUSY_INTERVAL_MS = 10000,
    REVIEW_INTERVAL_MS = 4000,
    UNUSED_INTERVAL_MS = 120000, /* for a healthy pool without clients, from so many bricks on */
    UNUSED_BRICKS_MIN = 32,
    /* Every server asks every other, so intervals grow with each so many servers or bricks. */
    SERVERS_PER_STEP = 16,
    BRICKS_PER_STEP = 256,
    /* Changed volumes are examined by themselves, up to this number and one in so many. */
    CHANGED_MAX = 8,
    CHANGED_SHARE = 4,
};

struct monitor {
    struct glusterd *glusterd;
    struct alarm alarm;
    uint64_t first_ns, due_ns; /* of the first report that counts, and of the next */
    uint64_t interval_min_ns;  /* for tests that use no events */
    uint64_t peers_digest;
    json_t *brick_digests; /* by volume */
    json_t *changed;       /* the names of the volumes to examine at changed_ns, as keys */
    uint64_t changed_ns;
    uint64_t round_ns;              /* when the latest scheduled report began */
    bool is_routine;                /* nothing new has brought the next report forward */
    uint64_t wakes, wakes_reported; /* the second as it was when the report was begun */

    struct fmutex reporting; /* what follows */
    json_t *report;
    uint64_t report_ns; /* when its oldest part may have been seen */
    json_t *view;       /* the latest recorded report, with the volumes examined since */
    struct health_state state;
    json_t *saved; /* state.known, as it is on disk */
};

static uint64_t interval_ns(const struct monitor *monitor, uint64_t base_ms)
{
    AUTO(config) config = pool_get(monitor->glusterd->pool);
    unsigned bricks = 0;

    for (unsigned i = 0; i < config->volume_count; i++)
        bricks += config->volumes[i]->brick_count;
    return MAX(base_ms * NS_PER_MS, monitor->interval_min_ns) *
           (1 + MAX(config->members.count / SERVERS_PER_STEP, bricks / BRICKS_PER_STEP));
}

static void report_within(struct monitor *monitor, uint64_t base_ms)
{
    const uint64_t latest_ns = env_now_ns() + interval_ns(monitor, base_ms);

    monitor->is_routine &= base_ms >= BUSY_INTERVAL_MS;
    monitor->due_ns = MAX(monitor->first_ns, MIN(monitor->due_ns, latest_ns));
    alarm_ring(&monitor->alarm);
}

void monitor_wake(struct monitor *monitor)
{
    monitor->wakes++;
    report_within(monitor, SOON_MS);
}

void monitor_wake_for(struct monitor *monitor, const char *volume)
{
    AUTO(config) config = pool_get(monitor->glusterd->pool);
    const size_t most = MIN(config->volume_count / CHANGED_SHARE, CHANGED_MAX);

    if (!monitor->view || json_object_set_new(monitor->changed, volume, json_true()) < 0 ||
        json_object_size(monitor->changed) > most) {
        json_object_clear(monitor->changed);
        monitor_wake(monitor);
        return;
    }
    monitor->wakes++;
    monitor->changed_ns = MIN(monitor->changed_ns, env_now_ns() + interval_ns(monitor, SOON_MS));
    alarm_ring(&monitor->alarm);
}

void monitor_follow(struct monitor *monitor, const struct config *before, const struct config *now)
{
    if (!before || before->options_version != now->options_version ||
        !members_equal(&before->members, &now->members)) {
        monitor_wake(monitor);
        return;
    }
    for (unsigned i = 0; i < now->volume_count; i++)
        if (config_volume(before, now->volumes[i]->name) != now->volumes[i])
            monitor_wake_for(monitor, now->volumes[i]->name);
    for (unsigned i = 0; i < before->volume_count; i++)
        if (!config_volume(now, before->volumes[i]->name))
            monitor_wake_for(monitor, before->volumes[i]->name);
}

/* --- reports ---------------------------------------------------------------------------------- */

/* The IDs tell one completed task from the next. */
static void task_ids_add(json_t *report, const struct config *config)
{
    struct volume_task task;

    for_each_in(row, report, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        if (volume && task_get(volume, &task))
            json_object_set_new(json_object_get(row, "rebalance"), "id", uuid_to_json(&task.id));
    }
}

static bool report_is_quiet(const json_t *report)
{
    for_each_in(volume, report, "volumes")
        if (field_is(json_object_get(volume, "rebalance"), "state", "running"))
            return false;
    return field_is(report, "status", "healthy");
}

static bool is_large_and_unused(const json_t *report)
{
    unsigned bricks = 0;

    for_each_in(volume, report, "volumes")
        for_each_in(set, volume, "sets")
            for_each_in(brick, set, "bricks") {
                if (field_number(brick, "clients") > 0)
                    return false;
                bricks++;
            }
    return bricks >= UNUSED_BRICKS_MIN;
}

/* The events are stored first: after a crash one may be repeated, but none is lost. */
static void view_record_locked(struct monitor *monitor)
{
    struct glusterd *glusterd = monitor->glusterd;
    const int64_t now_ms = (int64_t)(env_now_ns() / NS_PER_MS);

    events_record(glusterd, health_events(&monitor->state, monitor->view, now_ms));
    if (json_object_size(monitor->state.unsettled) > 0)
        report_within(monitor, SOON_MS);
    if (json_equal(monitor->saved, monitor->state.known) ||
        local_file_write(glusterd->paths.work_dir, EVENTS_DIR, STATE_FILE, monitor->state.known) <
            0)
        return; /* the next report tries again */
    json_decref(monitor->saved);
    monitor->saved = json_deep_copy(monitor->state.known);
}

static void report_renew_locked(struct monitor *monitor, struct tolerance tolerance)
{
    const uint64_t age_ms = (uint64_t)tolerance.age_max_ms +
                            (tolerance.is_routine ? BRICK_REPORT_AGE_MAX_MS : 0);

    json_decref(TAKE(monitor->report));
    monitor->wakes_reported = monitor->wakes;
    AUTO(config) before = pool_get(monitor->glusterd->pool);
    monitor->report = health_report_recent(monitor->glusterd, tolerance);
    monitor->report_ns = env_now_ns() - age_ms * NS_PER_MS;
    AUTO(config) after = pool_get(monitor->glusterd->pool);
    if (before == after)
        task_ids_add(monitor->report, after);
    if (!monitor->report || env_now_ns() < monitor->first_ns || monitor->alarm.is_stopped)
        return;
    json_decref(monitor->view);
    monitor->view = json_copy(monitor->report);
    if (monitor->view)
        view_record_locked(monitor);
    if (!report_is_quiet(monitor->report))
        report_within(monitor, BUSY_INTERVAL_MS);
}

json_t *monitor_report(struct monitor *monitor, uint64_t age_max_ns)
{
    FLOCK(&monitor->reporting);

    if (!monitor->report || env_now_ns() - monitor->report_ns >= age_max_ns)
        report_renew_locked(monitor, (struct tolerance){ 0 });
    return json_incref(monitor->report);
}

/* While nothing is new, the bricks' own reports will do, and so will what another server has asked
 * for since our last round. The leader acts on its reports, so it does not take the latter. */
static json_t *round_report(struct monitor *monitor)
{
    FLOCK(&monitor->reporting);
    AUTO(config) config = pool_get(monitor->glusterd->pool);
    const bool shares = monitor->is_routine &&
                        config->members.count >= HEALTH_SHARING_SERVERS_MIN &&
                        !peers_is_leader(monitor->glusterd, config);
    const uint64_t age_ms = (env_now_ns() - monitor->round_ns) / NS_PER_MS;
    const struct tolerance tolerance = { monitor->is_routine, shares ? (unsigned)age_ms : 0 };

    monitor->is_routine = true;
    monitor->round_ns = env_now_ns();
    json_object_clear(monitor->changed);
    report_renew_locked(monitor, tolerance);
    return json_incref(monitor->report);
}

static void volume_examine_locked(struct monitor *monitor, const char *volume)
{
    AUTO(config) before = pool_get(monitor->glusterd->pool);
    json_auto_t *part = health_report(monitor->glusterd, volume);
    AUTO(config) after = pool_get(monitor->glusterd->pool);

    if (before == after)
        task_ids_add(part, after);
    if (part || !config_volume(after, volume))
        health_events_splice(monitor->view, volume, part);
    if (part && !report_is_quiet(part))
        report_within(monitor, BUSY_INTERVAL_MS);
}

/* A finding that comes or goes is confirmed by a full report, which is then due. */
static void changed_examine(struct monitor *monitor)
{
    FLOCK(&monitor->reporting);
    json_auto_t *names = monitor->changed;

    monitor->changed = json_object();
    monitor->changed_ns = UINT64_MAX;
    if (json_object_size(names) == 0 || json_object_size(monitor->state.unsettled) > 0)
        return;
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at))
        volume_examine_locked(monitor, json_object_iter_key(at));
    if (monitor->view && !monitor->alarm.is_stopped)
        view_record_locked(monitor);
}

const json_t *monitor_ended_tasks(const struct monitor *monitor)
{
    return health_ended_tasks(&monitor->state);
}

bool monitor_is_quiet(const struct monitor *monitor)
{
    return monitor->wakes == monitor->wakes_reported && report_is_quiet(monitor->report);
}

/* --- what this server knows without asking ---------------------------------------------------- */

static uint64_t digest_add(uint64_t digest, int64_t value)
{
    return (digest ^ (uint64_t)value) * 0x100000001b3ull; /* FNV-1a */
}

static uint64_t peers_digest(struct peers *peers, const struct config *config)
{
    uint64_t digest = digest_add(1, peers_may_commit(peers));

    for (unsigned i = 0; i < config->members.count; i++)
        digest = digest_add(digest, peers_state(peers, &config->members.list[i].node, NULL));
    return digest;
}

static json_t *volumes_with_changed_bricks(struct monitor *monitor, const struct config *config)
{
    json_auto_t *before = monitor->brick_digests;
    json_t *names = json_array();

    monitor->brick_digests = json_object();
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        const json_int_t digest = (json_int_t)survey_bricks_digest(monitor->glusterd, volume);
        field_put(monitor->brick_digests, volume->name, json_integer(digest));
        if (digest != field_number(before, volume->name))
            json_array_append_new(names, json_string(volume->name));
    }
    return names;
}

static void local_state_check(struct monitor *monitor)
{
    struct glusterd *glusterd = monitor->glusterd;
    AUTO(config) config = pool_get(glusterd->pool);
    const uint64_t peers = peers_digest(glusterd->peers, config);
    json_auto_t *volumes = volumes_with_changed_bricks(monitor, config);

    if (peers != monitor->peers_digest)
        monitor_wake(monitor);
    if (json_array_size(volumes) > 0) /* wakes this server too */
        json_decref(
            servers_call(glusterd, NULL,
                         json_pack("{s:s, s:O}", "command", "events-wake", "volumes", volumes),
                         env_now_ns() + NS_PER_S));
    monitor->peers_digest = peers;
}

static uint64_t next_ns(const struct monitor *monitor, uint64_t check_ns)
{
    const uint64_t report_ns = MIN(monitor->due_ns, monitor->changed_ns);

    return MIN(check_ns, report_ns);
}

static void monitor_run(void *arg)
{
    struct monitor *monitor = arg;
    uint64_t check_ns = env_now_ns() + NS_PER_S;

    while (alarm_wait(&monitor->alarm, next_ns(monitor, check_ns))) {
        if (env_now_ns() >= monitor->due_ns) {
            /* Set first, so that a change during the report brings the next one forward. */
            monitor->due_ns = env_now_ns() + interval_ns(monitor, UNUSED_INTERVAL_MS);
            json_auto_t *report = round_report(monitor);
            if (!is_large_and_unused(report))
                report_within(monitor, QUIET_INTERVAL_MS);
            for_each_feature(feature)
                if (feature->review && feature->review(monitor->glusterd, report))
                    report_within(monitor, REVIEW_INTERVAL_MS);
        } else if (env_now_ns() >= monitor->changed_ns) {
            changed_examine(monitor);
        } else if (env_now_ns() >= check_ns) {
            local_state_check(monitor);
            check_ns = env_now_ns() + interval_ns(monitor, 1000);
        }
    }
}

/* --- starting and stopping -------------------------------------------------------------------- */

int monitor_new(struct glusterd *glusterd, struct monitor **ret_monitor)
{
    struct monitor *monitor = calloc(1, sizeof(*monitor));

    if (!monitor)
        return -ENOMEM;
    monitor->glusterd = glusterd;
    monitor->changed = json_object();
    monitor->changed_ns = UINT64_MAX;
    monitor->first_ns = monitor->due_ns = env_now_ns() + FIRST_REPORT_S * NS_PER_S;
    (void)option_parse_time_ns(env_variable("MORTAR_MONITOR_INTERVAL") ?: "0",
                               &monitor->interval_min_ns);
    fmutex_init(&monitor->reporting);
    int ret = local_file_read(glusterd->paths.work_dir, EVENTS_DIR, STATE_FILE, &monitor->saved);
    if (ret < 0 && ret != -ENOENT)
        log_warn("events", ret, "cannot read " STATE_FILE "; current findings are raised again");
    monitor->state.known = json_is_object(monitor->saved) ? json_deep_copy(monitor->saved)
                                                          : json_object();
    *ret_monitor = monitor;
    return alarm_start(&monitor->alarm, "monitor", monitor_run, monitor);
}

void monitor_stop(struct monitor *monitor)
{
    if (monitor)
        alarm_stop(&monitor->alarm);
}

void monitor_free(struct monitor *monitor)
{
    if (!monitor)
        return;
    fmutex_fini(&monitor->reporting);
    json_decref(monitor->report);
    json_decref(monitor->view);
    json_decref(monitor->changed);
    json_decref(monitor->brick_digests);
    json_decref(monitor->saved);
    json_decref(monitor->state.known);
    json_decref(monitor->state.unsettled);
    free(monitor);
}
