/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The leader's part: it resumes or gives up snapshots whose command has died, has servers do the
 * work that they missed, and runs repairs and schedules. In a pool without such work it sleeps.
 * Locks: `mutex` over `is_woken` and the running snapshots, never across a wait. */
#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/diff.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/schedule.h"
#include "mgmt/features/snapshots/snapshots.h"

enum {
    ROUND_MS = 1000
};

struct snapshot_upkeep {
    struct fcond changed;
    struct fgroup fiber;
    bool is_woken;
    json_t *failures; /* for schedules_run */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static _Atomic bool is_ending; /* the process */

/* --- commands that are running ---------------------------------------------------------------- */

void running_begin(struct glusterd *glusterd, struct running *running, const gfid_t *id)
{
    HOLD(&mutex);

    snapshot_id_format(id, running->id);
    LIST_INSERT_HEAD(&glusterd->running_snapshots, running, link);
}

void running_end(struct running *running)
{
    HOLD(&mutex);

    LIST_REMOVE(running, link);
}

static bool is_running(const struct glusterd *glusterd, const char *id)
{
    HOLD(&mutex);
    const struct running *running = LIST_FIRST(&glusterd->running_snapshots);

    while (running && strcmp(id, running->id) != 0)
        running = LIST_NEXT(running, link);
    return running;
}

json_t *snapshot_running_here(const json_t *request, void *arg)
{
    return json_pack("{s:i, s:b}", "ret", 0, "running", is_running(arg, field(request, "id")));
}

bool running_is_in_pool(struct glusterd *glusterd, const char *id, bool counts_here)
{
    if (counts_here && is_running(glusterd, id))
        return true;
    json_auto_t *replies = servers_call(glusterd, NULL,
                                        json_pack("{s:s, s:s}", "command", "snapshot-running", "id",
                                                  id),
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    for (size_t i = counts_here ? 0 : 1; i < json_array_size(replies); i++)
        if (command_truth(json_array_get(replies, i), "running"))
            return true;
    return !replies;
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
    running_begin(glusterd, &resumption->running, &id);
    if (fgroup_start(&glusterd->snapshot_upkeep->fiber, "resumed snapshot", resumption_run,
                     resumption) < 0)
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

    (void)gfid_parse(record->owner, &owner); /* without one, nobody runs it */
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
    return !snapshot_is(record, SNAPSHOT_READY) || record->repair.is_queued ||
           snapshot_is_only_read(record);
}

static bool leader_round(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO(snapshot) records = snapshots_all(config, SNAPSHOT_ANY);
    bool has_work = false;

    for (struct snapshot *record = records; record && !is_ending; record = record->next) {
        AUTO_FREE char *problem = NULL;
        has_work |= needs_leader(record);
        if (snapshot_is(record, SNAPSHOT_CREATING) && !is_running(glusterd, record->id))
            orphan_end(glusterd, record);
        else if (snapshot_is_only_read(record))
            reading_settle(glusterd, record->id);
        else if (snapshot_is(record, SNAPSHOT_DELETING) &&
                 snapshot_settle(glusterd, record->id, 0, &problem) < 0 && problem)
            log_debug("snapshot", 0, "%s is not removed yet. %s", record->name, problem);
    }
    for (unsigned i = 0; has_work && i < config->volume_count; i++)
        repairs_run(glusterd, config->volumes[i]);
    return schedules_run(glusterd, glusterd->snapshot_upkeep->failures) || has_work;
}

/* A follower looks again as long as there is work, because it may become the leader. */
static bool round_run(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (is_leader(glusterd, config))
        return leader_round(glusterd);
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
static bool round_await(struct snapshot_upkeep *upkeep, bool has_work)
{
    HOLD(&mutex);

    while (!has_work && !upkeep->is_woken && !is_ending)
        fcond_wait(&upkeep->changed, &mutex, "a change");
    const uint64_t until_ns = env_now_ns() + ROUND_MS * NS_PER_MS;
    while (!is_ending &&
           fcond_wait_until(&upkeep->changed, &mutex, "the next round", until_ns) == 0)
        ;
    upkeep->is_woken = false;
    return !is_ending;
}

static void upkeep_run(void *arg)
{
    struct glusterd *glusterd = arg;

    for (bool has_work = true; round_await(glusterd->snapshot_upkeep, has_work);) {
        json_auto_t *error = snapshots_import(glusterd); /* any snapshot command shows it */
        has_work = round_run(glusterd) || error;
    }
}

int snapshots_start(struct glusterd *glusterd)
{
    struct snapshot_upkeep *upkeep = calloc(1, sizeof(*upkeep));

    if (!upkeep)
        return -ENOMEM;
    fcond_init(&upkeep->changed);
    fgroup_init(&upkeep->fiber, 0);
    upkeep->failures = json_object();
    glusterd->snapshot_upkeep = upkeep;
    return fgroup_start(&upkeep->fiber, "snapshot upkeep", upkeep_run, glusterd);
}

void snapshots_wake(struct glusterd *glusterd)
{
    struct snapshot_upkeep *upkeep = glusterd->snapshot_upkeep;

    if (!upkeep)
        return;
    HOLD(&mutex);
    upkeep->is_woken = true;
    fcond_wake_all(&upkeep->changed);
}

void snapshots_end(struct glusterd *glusterd)
{
    is_ending = true;
    snapshots_wake(glusterd);
}

bool snapshots_are_ending(void)
{
    return is_ending;
}

void snapshots_stop(struct glusterd *glusterd)
{
    struct snapshot_upkeep *upkeep = glusterd->snapshot_upkeep;

    if (!upkeep)
        return;
    fgroup_wait(&upkeep->fiber, NULL, NULL);
    fgroup_fini(&upkeep->fiber);
    json_decref(upkeep->failures);
    free(TAKE(glusterd->snapshot_upkeep));
}
