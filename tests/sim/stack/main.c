/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The whole stack under faults and administration: shard, distribute, replicate, the caches,
 * write-behind, heal, rebalance and glusterd's commands. docs/testing.md describes the checks.
 *
 *     sim-stack FIRST COUNT             runs random seeds
 *     sim-stack dispersed FIRST COUNT   the same on dispersed volumes
 *     sim-stack trash FIRST COUNT       the same with the trash, on nearly full disks
 *     sim-stack hazards FIRST COUNT     the same with wrong clocks, addresses and disks
 *     sim-stack pool FIRST COUNT        servers that watch, sideline and repair by themselves
 *     sim-stack sites FIRST COUNT       recovery points, failover and failback
 *     sim-stack expiry FIRST COUNT      the trash, the quarantine and retention, under wrong clocks
 *     sim-stack races FIRST COUNT       clients that race for names, without faults or heal
 *     sim-stack mounts FIRST COUNT      the FUSE bridge under a model of Linux
 *     sim-stack mount-crashes FIRST COUNT   the same, and a mount's process crashes
 *     sim-stack ranges FIRST COUNT      byte-range locks on such mounts
 *     sim-stack strikes FIRST COUNT     crashes that are aimed at requests of clients and of heal
 *     sim-stack tolerance FIRST COUNT   one failure at a time, which no application may notice
 *     sim-stack trash-rush FIRST COUNT  clients that write and delete at once on full disks
 *     sim-stack watched FIRST COUNT     random seeds while somebody runs `gluster top`
 *     sim-stack SEED                    runs one and prints every step
 *     sim-stack SCENARIO FIRST COUNT    runs a directed scenario, or all of a group: "scenarios",
 *                                       "dispersed-scenarios", "backlog-scenarios",
 *                                       "changed-names", "changed-ranges", "fill-scenarios" or
 *                                       "pace-scenarios"
 *     sim-stack SCENARIO SEED           runs it once and prints every step */
#include <ctype.h>
#include <stdlib.h>

#include "compare.h"
#include "disks.h"
#include "expiry.h"
#include "faults.h"
#include "files.h"
#include "hazards.h"
#include "mounts/scenarios.h"
#include "plugins.h"
#include "pool/pool.h"
#include "quorum.h"
#include "scenarios/scenarios.h"
#include "scenarios/top.h"
#include "sites/sites.h"
#include "strikes.h"
#include "tolerance.h"
#include "trash.h"
#include "upkeep.h"
#include "verify.h"
#include "workload.h"

enum {
    RUN_LIMIT_S = 1500,
    TRASH_BURSTS = 4,
    RACE_STEPS = 20,
};

static unsigned faults_left, fault_odds;

/* Faults begin with operations and commits, so that many strike in the middle of something. */
static void maybe_start_fault(void)
{
    if (faults_left == 0 || chance(fault_odds))
        return;
    faults_left--;
    fault_start(0);
}

static void on_commit(void)
{
    clients_notify();
    if (faults_left > 0 && chance(3) == 0) {
        faults_left--;
        fault_start(chance(2) ? 0 : chance(6000) * NS_PER_MS);
    }
}

static void await_quiet(void)
{
    while (!upkeep_is_over() || !faults_are_over()) {
        if (env_now_ns() > RUN_LIMIT_S * NS_PER_S)
            wrong("unavailable: a command hangs");
        sleep_ms(250);
    }
}

static void run_one_of(const struct shape *shapes, unsigned count)
{
    bool is_long = chance(10) == 0; /* most seeds are short, to be cheap */

    client_count = is_long ? 3 : 2;
    focus = chance(4) ? chance(FOCUSES) : FOCUS_NONE;
    faults_choose();
    plugins_choose();
    run_begin(shapes[chance(count)], chance(8) == 0);
    if (clients_trash)
        trash_run_prepare();
    workload_prepare();
    plugins_prepare();
    faults_left = 1 + chance(is_long ? 8 : 4);
    fault_odds = is_long ? 6 : 3;
    pool_changed = on_commit;
    upkeep_start(chance(is_long ? 5 : 3));
    workload_start(is_long ? 8 : 3, maybe_start_fault);
    for (unsigned i = 0; clients_trash && i < TRASH_BURSTS; i++, sleep_ms(chance(3000)))
        trash_run_churn(maybe_start_fault);
    sleep_ms(1000);
    await_quiet();
    workload_stop();
    faults_left = 0;
    await_quiet();
    if (has_hazards)
        quorum_verify();
    if (chance(20) == 0) {
        run_settle();
        upkeep_lose_directory();
    }
    if (clients_trash) {
        run_settle();
        client_await_bricks(&clients[0]);
        trash_run_verify();
    }
    run_verify();
}

static void random_run(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 },
        { 2, 3, 0, 0 }, { 1, 2, 0, 0 }, { 1, 1, 0, 0 }, { 1, 1, 0, 0 }, { 2, 1, 0, 0 },
    };

    run_one_of(shapes, ARRAY_SIZE(shapes));
}

/* With cells 520 bytes apart, a write that tears a stripe damages its neighbours. */
static void dispersed_run(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 1 }, { 1, 3, 0, 1 }, { 2, 3, 0, 1 },
        { 1, 6, 0, 2 }, { 1, 6, 0, 2 }, { 1, 4, 0, 1 },
    };

    if (chance(2))
        cell_distance = 520;
    run_one_of(shapes, ARRAY_SIZE(shapes));
}

static void trash_run(void)
{
    trash_run_begin();
    (chance(4) ? random_run : dispersed_run)();
}

static void hazards_run(void)
{
    hazards_begin();
    (chance(4) ? random_run : dispersed_run)();
}

static void watched_run(void)
{
    top_watch_begin();
    (chance(4) ? random_run : dispersed_run)();
}

/* Without faults, no race among clients may leave anything to heal. */
static void races_run(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 2, 3, 0, 0 }, { 1, 3, 1, 0 } };

    client_count = CLIENTS;
    run_begin(shapes[chance(ARRAY_SIZE(shapes))], false);
    host_crash(HEALER, false);
    workload_prepare();
    workload_race(RACE_STEPS);
    sleep_ms(1500);
    run_await_cold();
    replicas_compare();
    run_verify_tree(&clients[0]);
}

static const struct scenario variants[] = {
    { "dispersed", dispersed_run },   { "trash", trash_run },
    { "hazards", hazards_run },       { "pool", pool_run },
    { "expiry", expiry_run },         { "races", races_run },
    { "strikes", strikes_run },       { "tolerance", tolerance_run },
    { "trash-rush", trash_rush_run }, { "sites", sites_run },
    { "watched", watched_run },       { 0 },
};
static unsigned runs, failures;

static void run_seeds(const struct scenario *scenario, uint64_t first, uint64_t count)
{
    for (uint64_t seed = first; seed < first + count; seed++, runs++) {
        if (seed_run(seed, scenario->run) == 0)
            continue;
        failures++;
        world_print_notes();
        printf("... to repeat it: %s %s%s%llu\n", program_invocation_name, scenario->name ?: "",
               scenario->name ? " " : "", (unsigned long long)seed);
    }
}

static void run_named(const struct scenario *table, const char *group, const char *name,
                      uint64_t first, uint64_t count)
{
    for (const struct scenario *scenario = table; scenario->name; scenario++)
        if (strcmp(name, group) == 0 || strcmp(name, scenario->name) == 0)
            run_seeds(scenario, first, count);
}

int main(int argc, char **argv)
{
    static const struct scenario *const tables[] = { brick_scenarios, lock_scenarios,
                                                     name_scenarios, shard_scenarios,
                                                     snapshot_scenarios };
    const char *name = argc > 1 && !isdigit((unsigned char)argv[1][0]) ? argv[1] : NULL;
    int at = name ? 2 : 1;
    uint64_t first = argc > at ? strtoull(argv[at], NULL, 10) : 1;
    uint64_t count = argc > at + 1 ? strtoull(argv[at + 1], NULL, 10) : 1;

    setenv("MORTAR_TEST_OPTIONS", "on", 1);
    disks_open();
    world_is_loud = argc == at + 1;
    if (!name)
        run_seeds(&(struct scenario){ .run = random_run }, first, count);
    if (name)
        run_named(variants, "variants", name, first, count);
    if (name)
        run_named(mount_scenarios, "mounts", name, first, count);
    if (name)
        run_named(mount_crash_scenarios, "mount-crashes", name, first, count);
    if (name)
        run_named(range_scenarios, "ranges", name, first, count);
    for (size_t i = 0; name && i < ARRAY_SIZE(tables); i++)
        run_named(tables[i], "scenarios", name, first, count);
    if (name)
        run_named(changed_range_scenarios, "changed-ranges", name, first, count);
    if (name)
        run_named(allocation_scenarios, "allocation", name, first, count);
    if (name)
        run_named(dispersed_scenarios, "dispersed-scenarios", name, first, count);
    if (name)
        run_named(dispersed_move_scenarios, "dispersed-moves", name, first, count);
    if (name)
        run_named(backlog_scenarios, "backlog-scenarios", name, first, count);
    if (name)
        run_named(fill_scenarios, "fill-scenarios", name, first, count);
    if (name)
        run_named(changed_name_scenarios, "changed-names", name, first, count);
    if (name)
        run_named(long_task_scenarios, "long-tasks", name, first, count);
    if (name)
        run_named(pace_scenarios, "pace-scenarios", name, first, count);
    if (name)
        run_named(large_image_scenarios, "large-images", name, first, count);
    if (name) {
        run_named(warm_cost_scenarios, "warm-bursts", name, first, count);
        run_named(warm_fault_scenarios, "warm-bursts", name, first, count);
        run_named(interference_scenarios, "interference", name, first, count);
        run_named(path_restore_scenarios, "path-restores", name, first, count);
        run_named(region_scenarios, "regions", name, first, count);
        run_named(link_share_scenarios, "link-shares", name, first, count);
        run_named(link_fault_scenarios, "link-faults", name, first, count);
        run_named(sideline_scenarios, "sidelines", name, first, count);
        run_named(successor_scenarios, "successors", name, first, count);
        run_named(partial_heal_scenarios, "partial-heals", name, first, count);
        run_named(rename_chain_scenarios, "rename-chains", name, first, count);
        run_named(write_run_scenarios, "write-runs", name, first, count);
        run_named(shared_part_scenarios, "part-locks", name, first, count);
        run_named(missed_link_scenarios, "missed-links", name, first, count);
        run_named(wide_lock_scenarios, "wide-locks", name, first, count);
        run_named(full_block_scenarios, "full-blocks", name, first, count);
        run_named(brick_move_scenarios, "brick-moves", name, first, count);
        run_named(access_scenarios, "access", name, first, count);
        run_named(read_only_scenarios, "read-only", name, first, count);
        run_named(top_scenarios, "top", name, first, count);
        run_named(damaged_disk_scenarios, "damaged-disks", name, first, count);
        run_named(dispute_scenarios, "disputes", name, first, count);
    }
    world_close();
    printf("%u passed, %u failed\n", runs - failures, failures);
    return failures || !runs ? 1 : 0;
}
