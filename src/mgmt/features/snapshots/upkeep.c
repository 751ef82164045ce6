/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The leader's part: it resumes or gives up snapshots whose command has died, has servers do the
 * work that they missed, and runs repairs and schedules. In a pool without such work it sleeps.
 * Locks: `mutex` over the rest of `upkeep`, never across a wait. */
#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/schedule.h"
#include "mgmt/features/snapshots/snapshots.h"

enum {
    ROUND_MS = 1000
};

static struct {
    pthread_mutex_t mutex;
    struct fcond changed;
    struct fgroup fiber;
    bool is_started, is_woken;
    _Atomic bool is_ending;
    LIST_HEAD(, running) running;
} upkeep = { .mutex = PTHREAD_MUTEX_INITIALIZER };

/* --- commands that are running ---------------------------------------------------------------- */

void running_begin(struct running *running, const gfid_t *id)
{
    HOLD(&upkeep.mutex);

    snapshot_id_format(id, running->id);
    LIST_INSERT_HEAD(&upkeep.running, running, link);
}

void running_end(struct running *running)
{
    HOLD(&upkeep.mutex);

    LIST_REMOVE(running, link);
}

static bool is_running(const char *id)
{
    HOLD(&upkeep.mutex);
    const struct running *running = LIST_FIRST(&upkeep.running);

    while (running && strcmp(id, running->id) != 0)
        running = LIST_NEXT(running, link);
    return running;
}

json_t *snapshot_running_here(const json_t *request, void *arg)
{
    (void)arg;
    return json_pack("{s:i, s:b}", "ret", 0, "running", is_running(field(request, "id")));
}

struct resumption {
    struct glusterd *glusterd;
    struct running running;
};

static void resumption_run(void *arg)
{
    AUTO_FREE struct resumption *resumption = arg;

    snapshot_resume(resumption->glusterd, resumption->running.id);
    running_end(&resumption->running);
}

static void resumption_start(struct glusterd *glusterd, const struct snapshot *record)
{
    struct resumption *resumption = malloc(sizeof(*resumption));
    const gfid_t id = snapshot_volume_id(record);

    if (!resumption)
        return; /* the next round tries again */
    resumption->glusterd = glusterd;
    running_begin(&resumption->running, &id);
    if (fgroup_start(&upkeep.fiber, "resumed snapshot", resumption_run, resumption) < 0)
        resumption_run(resumption);
}

/* --- a round ---------------------------------------------------------------------------------- */

static bool is_leader(struct glusterd *glusterd, const struct config *config)
{
    if (config_is_alone(config))
        return true;
    const unsigned leader = pool_status(glusterd->pool).leader;
    return leader && leader <= config->members.count &&
           gfid_equal(&config->members.list[leader - 1].node, &config->node);
}

static void orphan_end(struct glusterd *glusterd, const struct snapshot *record)
{
    gfid_t owner = gfid_null;

    (void)!gfid_parse(record->owner, &owner); /* without one, nobody runs it */
    json_auto_t *reply = server_call(glusterd, &owner,
                                     json_pack("{s:s, s:s}", "command", "snapshot-running", "id",
                                               record->id),
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    if (command_truth(reply, "running"))
        return;
    if (*record->basis) {
        resumption_start(glusterd, record);
        return;
    }
    int ret = snapshot_abort(glusterd, record->id);
    if (ret < 0)
        log_debug("snapshot", ret, "cannot give up %s yet", record->name);
}

static bool needs_leader(const struct snapshot *record)
{
    return !snapshot_is(record, SNAPSHOT_READY) || record->repair.is_queued;
}

bool snapshots_upkeep(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO(snapshot) records = snapshots_all(config, SNAPSHOT_ANY);
    bool has_work = false;

    for (struct snapshot *record = records; record && !upkeep.is_ending; record = record->next) {
        AUTO_FREE char *problem = NULL;
        has_work |= needs_leader(record);
        if (snapshot_is(record, SNAPSHOT_CREATING) && !is_running(record->id))
            orphan_end(glusterd, record);
        else if (snapshot_is(record, SNAPSHOT_DELETING) &&
                 snapshot_settle(glusterd, record->id, 0, &problem) < 0 && problem)
            log_debug("snapshot", 0, "%s is not removed yet. %s", record->name, problem);
    }
    for (unsigned i = 0; has_work && i < config->volume_count; i++)
        repairs_run(glusterd, config->volumes[i]);
    return schedules_run(glusterd) || has_work;
}

/* A follower looks again as long as there is work, because it may become the leader. */
static bool round_run(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (is_leader(glusterd, config))
        return snapshots_upkeep(glusterd);
    for (unsigned i = 0; i < config->volume_count; i++) {
        AUTO(snapshot) records = snapshots_of(config->volumes[i], SNAPSHOT_ANY);
        json_auto_t *schedules = schedules_of(config->volumes[i]);
        if (json_array_size(schedules) > 0)
            return true;
        for_each_snapshot(record, records)
            if (needs_leader(record))
                return true;
    }
    return false;
}

/* --- the fiber -------------------------------------------------------------------------------- */

/* A command gets the time of one round to do its work itself. */
static bool round_await(bool has_work)
{
    HOLD(&upkeep.mutex);

    while (!has_work && !upkeep.is_woken && !upkeep.is_ending)
        fcond_wait(&upkeep.changed, &upkeep.mutex, "a change");
    const uint64_t until_ns = env_now_ns() + ROUND_MS * NS_PER_MS;
    while (!upkeep.is_ending &&
           fcond_wait_until(&upkeep.changed, &upkeep.mutex, "the next round", until_ns) == 0)
        ;
    upkeep.is_woken = false;
    return !upkeep.is_ending;
}

static void upkeep_run(void *arg)
{
    for (bool has_work = true; round_await(has_work);) {
        json_auto_t *error = snapshots_import(arg); /* any snapshot command shows it */
        has_work = round_run(arg) || error;
    }
}

int snapshots_start(struct glusterd *glusterd)
{
    fcond_init(&upkeep.changed);
    fgroup_init(&upkeep.fiber, 0);
    upkeep.is_ending = false;
    upkeep.is_started = true;
    return fgroup_start(&upkeep.fiber, "snapshot upkeep", upkeep_run, glusterd);
}

void snapshots_wake(void)
{
    HOLD(&upkeep.mutex);

    upkeep.is_woken = true;
    if (upkeep.is_started)
        fcond_wake_all(&upkeep.changed);
}

void snapshots_end(void)
{
    upkeep.is_ending = true;
    snapshots_wake();
}

bool snapshots_are_ending(void)
{
    return upkeep.is_ending;
}

void snapshots_stop(void)
{
    if (!upkeep.is_started)
        return;
    fgroup_wait(&upkeep.fiber, NULL, NULL);
    fgroup_fini(&upkeep.fiber);
    upkeep.is_started = false;
}
