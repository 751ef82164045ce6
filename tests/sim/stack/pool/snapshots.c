/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots of VOLUME that a schedule takes and deletes, that the leader repairs, and a restore. */
#include "../snapshots.h"
#include "capacity.h"
#include "faults.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/snapshots/schedule.h"
#include "pool.h"

#define SCHEDULE "often"

enum {
    KEEP_MAX = 2,
    MANUAL_MAX = 2,
    SETTLE_LIMIT_S = 300,
};

bool pool_has_snapshots;

static json_t *takens; /* by ID, as integers */

static struct taken *taken_of(const struct snapshot *record)
{
    return (struct taken *)(uintptr_t)field_number(takens, record->id);
}

static bool snapshot_run(const char *verb, const char *name, json_t *fields)
{
    json_t *request = json_pack("{s:s, s:s, s:s*}", "command", "snapshot", "verb", verb, "name",
                                name);

    json_object_update_new(request, fields);
    return admin_run(request);
}

/* --- the administrator ------------------------------------------------------------------------ */

static void schedule_set(void)
{
    snapshot_run("schedule", SCHEDULE,
                 json_pack("{s:i, s:i}", "every-s", 10 + chance(30), "keep", 1 + chance(KEEP_MAX)));
}

static bool schedule_end(void)
{
    return snapshot_run("schedule", SCHEDULE, json_pack("{s:b}", "off", true));
}

static void create(void)
{
    static unsigned count;

    if (count < MANUAL_MAX)
        snapshot_run("create", (char[]){ 'm', (char)('0' + count++), '\0' },
                     json_pack("{s:b}", "no-timestamp", true));
}

void pool_snapshots_begin(void)
{
    takens = json_object();
    if (pool_has_snapshots && chance(2))
        create();
    if (pool_has_snapshots)
        schedule_set();
}

void pool_snapshots_administer(void)
{
    AUTO(snapshot) oldest = snapshots_of(pool_volume(), SNAPSHOT_READY);
    const unsigned choice = chance(8);

    if (choice <= 1)
        schedule_set();
    else if (choice == 2)
        schedule_end();
    else if (choice == 3 || !oldest)
        create();
    else if (choice >= 6)
        snapshot_run(oldest->is_held ? "release" : "hold", oldest->name,
                     json_pack("{s:b}", "force", true));
    else
        snapshot_run(choice == 4 ? "activate" : "delete", oldest->name, NULL);
}

void pool_snapshots_repair(void)
{
    AUTO(snapshot) records = snapshots_of(pool_volume(), SNAPSHOT_READY);
    json_t *names = json_array();

    for_each_snapshot(record, records)
        json_array_append_new(names, json_string(record->name));
    snapshot_run("repair", NULL, json_pack("{s:s, s:o}", "action", "start", "names", names));
}

/* 0: there is no schedule. */
static long long keep_count(void)
{
    json_auto_t *schedules = schedules_of(pool_volume());

    return field_number(json_array_get(schedules, 0), "keep");
}

void pool_snapshots_unschedule(void)
{
    for (const uint64_t since_ns = env_now_ns(); keep_count() > 0 && !schedule_end();)
        admin_wait_to_retry(since_ns, "snapshot schedule off");
}

/* --- each commit ------------------------------------------------------------------------------ */

static void deletion_audit(const struct snapshot *record)
{
    long long newer = 0;

    for_each_snapshot(other, record->next)
        newer += other->schedule && snapshot_is(other, SNAPSHOT_READY);
    world_note("LEADER: snapshot %s is deleted", record->name);
    if (!record->schedule || keep_count() == 0 || newer < keep_count())
        wrong("snapshot %s expires early: %lld are newer, and the schedule keeps %lld",
              record->name, newer, keep_count());
}

static void record_audit(const struct snapshot *before, const struct snapshot *after)
{
    if (snapshot_is(before, SNAPSHOT_CREATING) && snapshot_is(after, SNAPSHOT_READY)) {
        world_note("snapshot %s is ready", after->name);
        taken_end(taken_of(after));
    }
    if (!snapshot_is(before, SNAPSHOT_READY))
        return;
    if (before->is_held && !snapshot_is(after, SNAPSHOT_READY))
        wrong("snapshot %s is deleted although it is held", before->name);
    if (!snapshot_is(after, SNAPSHOT_READY) && sim_self() != MANAGER)
        deletion_audit(before);
    if (after && before->repair.is_running != after->repair.is_running)
        world_note("LEADER: the repair of snapshot %s %s %s", after->name,
                   after->repair.is_running ? "begins" : "ends", after->repair_error ?: "");
}

void pool_snapshots_audit(const struct config *next)
{
    AUTO(snapshot) before = snapshots_of(pool_volume(), SNAPSHOT_ANY);
    AUTO(snapshot) creating = snapshots_all(next, SNAPSHOT_CREATING);

    for_each_snapshot(record, creating)
        if (!taken_of(record))
            field_put(takens, record->id, json_integer((intptr_t)taken_begin(record->name)));
    for_each_snapshot(record, before) {
        AUTO(snapshot) after = snapshot_get(next, record->id);
        record_audit(record, after);
    }
}

/* --- at the end ------------------------------------------------------------------------------- */

static bool has_work(void)
{
    AUTO(snapshot) records = snapshots_of(pool_volume(), SNAPSHOT_ANY);

    for_each_snapshot(record, records)
        if (!snapshot_is(record, SNAPSHOT_READY) || record->repair.is_queued)
            return true;
    return false;
}

static void work_await(void)
{
    for (unsigned waited_s = 0; has_work(); waited_s++, sleep_ms(1000))
        if (waited_s == SETTLE_LIMIT_S)
            wrong("unavailable: the work on a snapshot does not end");
}

static void snapshot_verify(const struct snapshot *record)
{
    world_note("snapshot %s is read", record->name);
    if (record->active != ANSWER_YES && !snapshot_run("activate", record->name, NULL))
        wrong("a snapshot is unreadable: %s cannot be activated", record->name);
    taken_verify(taken_of(record), &pool_config, NULL);
    snapshot_run("deactivate", record->name, NULL);
}

static void volume_switch(const char *command, enum volume_status status)
{
    for (const uint64_t since_ns = env_now_ns(); pool_volume()->status != status;)
        if (!admin_run(json_pack("{s:s, s:b}", "command", command, "force", true)))
            admin_wait_to_retry(since_ns, command);
}

static void restore_verify(const struct snapshot *record)
{
    for (unsigned i = 0; i < client_count; i++)
        host_crash(FIRST_CLIENT + i, false);
    volume_switch("volume-stop", VOLUME_STOPPED);
    if (chance(4))
        faults_strike_server(chance(40) * NS_PER_MS);
    for (const uint64_t since_ns = env_now_ns();
         record->is_held && !snapshot_run("release", record->name, NULL);)
        admin_wait_to_retry(since_ns, "snapshot release");
    for (const uint64_t since_ns = env_now_ns(); !snapshot_run("restore", record->name, NULL);)
        admin_wait_to_retry(since_ns, "snapshot restore");
    volume_switch("volume-start", VOLUME_STARTED);
    while (!faults_are_over())
        sleep_ms(250);
    work_await();
    health_follow_advice();
    definitions_verify();
    taken_verify_again(taken_of(record), &pool_config, VOLUME);
}

void pool_snapshots_verify(void)
{
    work_await();
    AUTO(snapshot) records = snapshots_of(pool_volume(), SNAPSHOT_READY);
    const struct snapshot *chosen = NULL;
    unsigned count = 0;

    for_each_snapshot(record, records) {
        snapshot_verify(record);
        chosen = chance(++count) == 0 ? record : chosen;
    }
    if (chosen)
        restore_verify(chosen);
}
