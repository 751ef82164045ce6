/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `snapshot diff` and `snapshot restore` of a path, on every kind of volume. The server that runs
 * the restore crashes in the middle of it. */
#include "../capacity.h"
#include "../life_cycle.h"
#include "../pool/reflinks.h"
#include "../scenarios/steps.h"
#include "fop/path_restore.h"
#include "library.h"
#include "mgmt/config/records/snapshot.h"
#include "rpc/json_fields.h"
#include "trees.h"

#define INSIDE "/in"
#define OUTSIDE "/inn" /* a comparison of prefixes would take it for a part */
#define SAVED "good"

enum {
    FILL_CHANGES = 70,
    DAMAGE_CHANGES = 60,
    CRASHES_MAX = 3,
    SETTLE_LIMIT_S = 60,
};

static json_t *saved, *damaged, *outside;
static unsigned victim; /* the server that gets the commands */
static bool has_crashed;

static json_t *snapshot_ask(const char *verb, const char *name)
{
    json_t *reply = server_command(victim,
                                   json_pack("{s:s, s:s, s:s, s:s, s:s, s:b}", "command",
                                             "snapshot", "verb", verb, "name", name, "volume",
                                             VOLUME, "path", INSIDE, "no-timestamp", true));

    world_note("ADMIN: snapshot %s %s on host %u: %s", verb, name, victim,
               reply ? command_text(reply, "message", "success") : "no reply");
    return reply;
}

/* The bricks keep a crashed program's locks and open files for a while. */
static json_t *snapshot_demand(const char *verb, const char *name)
{
    for (unsigned pause_s = 1;; sleep_ms(1000ULL * pause_s), pause_s *= 2) {
        json_auto_t *reply = snapshot_ask(verb, name);
        if (command_number(reply, "ret", -1) == 0)
            return TAKE(reply);
        demand(has_crashed && pause_s < SETTLE_LIMIT_S, verb);
    }
}

static void damage_begin(void)
{
    static const struct shape shapes[] = {
        { 3, 1, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 3, 0, 1 }, { 2, 3, 0, 0 },
    };

    servers_run_features = disks_can_clone = true;
    capacity_taken_percent = 1;
    if (chance(2))
        plugins_enable("shard");
    begin(shapes[world_seed % ARRAY_SIZE(shapes)]);
    victim = admin_server(chance(pool_volume()->brick_count));
    tree_change(INSIDE, FILL_CHANGES);
    tree_change(OUTSIDE, FILL_CHANGES / 4);
    saved = tree_describe(INSIDE);
    json_decref(snapshot_demand("create", SAVED));
    tree_change(INSIDE, DAMAGE_CHANGES);
    tree_change(OUTSIDE, DAMAGE_CHANGES / 4);
    damaged = tree_describe(INSIDE);
    outside = tree_describe(OUTSIDE);
}

/* --- the diff --------------------------------------------------------------------------------- */

static bool is_named(const char *listed, const char *path, bool or_above)
{
    const size_t bytes = strlen(listed) - strlen(INSIDE);

    return *listed && strncmp(path, listed + strlen(INSIDE), bytes) == 0 &&
           (!path[bytes] || (or_above && path[bytes] == '/'));
}

static bool is_listed(const json_t *reply, const char *path)
{
    for_each_in(row, reply, "changes") {
        const bool has_moved = field_is(row, "change", "renamed");
        if (is_named(field_text(row, "path"), path, has_moved) ||
            is_named(field_text(row, "from"), path, true))
            return true;
    }
    return false;
}

/* A file's first name changes with its other names. */
static bool is_same(const json_t *one, const json_t *other)
{
    json_auto_t *like = json_copy((json_t *)one);

    json_object_set(like, "first", json_object_get(other, "first"));
    return json_equal(like, other);
}

static void diff_check(void)
{
    json_auto_t *reply = snapshot_demand("diff", SAVED), *all = json_copy(saved);
    const char *path;
    json_t *unused;

    json_object_update(all, damaged);
    json_object_foreach(all, path, unused)
    {
        if (!is_same(json_object_get(saved, path), json_object_get(damaged, path)) &&
            !is_listed(reply, path))
            wrong("the diff lacks " INSIDE "%s", path);
    }
}

/* --- the restore ------------------------------------------------------------------------------ */

static void restore_check(const json_t *expected, const char *what)
{
    tree_check(INSIDE, expected, what);
    tree_check(OUTSIDE, outside, "a restore has left its path");
}

/* A server that has crashed leaves that to the leader. */
static void deactivation_await(void)
{
    for (unsigned waited_s = 0;; waited_s++, sleep_ms(1000)) {
        AUTO(snapshot) records = snapshots_of(pool_volume(), SNAPSHOT_READY);
        bool is_any = false;
        for_each_snapshot(record, records)
            is_any |= record->active == ANSWER_YES;
        if (!is_any)
            return;
        demand(waited_s < SETTLE_LIMIT_S, "deactivating the snapshots");
    }
}

/* Then it takes the restore back. */
static void a_restored_directory_equals_the_snapshot(void)
{
    damage_begin();
    diff_check();
    json_auto_t *reply = snapshot_demand("restore-path", SAVED);
    restore_check(saved, "a restore is incomplete");
    if (field_is_known(reply, "undo"))
        json_decref(snapshot_demand("restore-path", field_text(reply, "undo")));
    restore_check(damaged, "the undo snapshot does not bring back the state");
    deactivation_await();
}

static void victim_crash(void *unused)
{
    (void)unused;
    fault_crash(victim, chance(2));
    has_crashed = true;
}

static void crash_schedule(void)
{
    restore_starting = NULL;
    has_crashed = false;
    run_later(chance((uint32_t)MIN(restore_took_ns, (uint64_t)UINT32_MAX)), victim_crash, NULL);
}

/* Each name has the data from one side, in full. */
static void halves_check(void)
{
    json_auto_t *found = tree_describe(INSIDE);
    const char *path;
    json_t *row;

    json_object_foreach(found, path, row)
    {
        const char *data = field_text(row, "data");
        if (*path && !name_is_restore_temporary(strrchr(path, '/') + 1) &&
            !field_is(json_object_get(saved, path), "data", data) &&
            !field_is(json_object_get(damaged, path), "data", data))
            wrong("a crash has left " INSIDE "%s as %s", path, data);
    }
    tree_check(OUTSIDE, outside, "a restore has left its path");
}

/* The first two restores only measure how long one takes. */
static void a_restore_resumes_after_crashes(void)
{
    damage_begin();
    json_auto_t *reply = snapshot_demand("restore-path", SAVED);
    if (field_is_known(reply, "undo"))
        json_decref(snapshot_demand("restore-path", field_text(reply, "undo")));
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        sim_disk_sync(host);
    for (unsigned left = 1 + chance(CRASHES_MAX); left > 0; left--) {
        restore_starting = crash_schedule;
        json_decref(snapshot_ask("restore-path", SAVED));
        if (TAKE(restore_starting))
            continue;
        while (!has_crashed)
            sleep_ms(10);
        sleep_ms(chance(3000));
        server_boot(victim);
        deactivation_await();
        run_settle();
        halves_check();
    }
    json_decref(snapshot_demand("restore-path", SAVED));
    restore_check(saved, "a resumed restore is incomplete");
    deactivation_await();
    run_settle();
}

const struct scenario path_restore_scenarios[] = {
    { "restore-path", a_restored_directory_equals_the_snapshot },
    { "restore-path-crashes", a_restore_resumes_after_crashes },
    { 0 },
};
