/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "capacity.h"
#include "dns.h"
#include "faults.h"
#include "hazards.h"
#include "life_cycle.h"
#include "plugins.h"
#include "pool.h"
#include "reflinks.h"
#include "rpc/json_fields.h"
#include "upkeep.h"
#include "verify.h"
#include "workload.h"

enum {
    RUN_LIMIT_S = 1500,
    IDLE_MS = 8000, /* until bricks have noticed a dead client, and its marks count */
    CONFIGS_MAX = 64,
};

static const struct config *configs[CONFIGS_MAX]; /* since both volumes exist */
static unsigned config_count, faults_left, interferences_left, interferences_running;

/* --- faults that last long enough for the leader to act --------------------------------------- */

static unsigned any_server(void)
{
    return admin_server(chance(pool_volume()->brick_count));
}

static void server_stays_down(void)
{
    const unsigned host = any_server();

    fault_crash(host, chance(2));
    sleep_ms(10000 + chance(6 * REPAIR_AFTER_MAX_S * 1000));
    server_boot(host);
}

static void server_stays_unplugged(void)
{
    const unsigned host = any_server();

    world_note("FAULT: host %u is unplugged", host);
    host_unplug(host);
    sleep_ms(10000 + chance(6 * REPAIR_AFTER_MAX_S * 1000));
    world_note("host %u is plugged in", host);
    host_plug(host);
    servers_catch_up();
}

static void disk_stays_slow(void)
{
    const unsigned host = any_server();

    hazard_slow_disk(host, 100 + chance(400));
    sleep_ms(25000 + chance(50000));
    hazard_slow_disk(host, 0);
}

static void server_is_rolled_back(void)
{
    const unsigned host = FIRST_SERVER + chance(5);

    fault_crash(host, true);
    server_roll_back(host, configs[chance(config_count)]);
    sleep_ms(chance(5000));
    server_boot(host);
}

/* A server that boots meanwhile remembers no address. */
static void name_service_fails(void)
{
    const unsigned host = any_server();

    dns_outage_begin();
    sleep_ms(chance(3000));
    if (chance(4)) {
        fault_crash(host, chance(2));
        sleep_ms(chance(3000));
        server_boot(host);
    }
    sleep_ms(5000 + chance(6 * REPAIR_AFTER_MAX_S * 1000));
    dns_outage_end();
}

static void pool_faults_choose(void)
{
    static void (*const kinds[])(void) = {
        server_stays_down, server_stays_down, server_stays_unplugged,
        disk_stays_slow,   disk_stays_slow,   server_is_rolled_back,
    };

    faults_choose();
    for (unsigned left = 2 + chance(2); left > 0; left--)
        faults_include(kinds[chance(ARRAY_SIZE(kinds))]);
    if (dns_is_used)
        faults_include(name_service_fails);
}

static void maybe_start_fault(void)
{
    if (faults_left == 0 || chance(4))
        return;
    faults_left--;
    fault_start(0);
}

/* --- a run ------------------------------------------------------------------------------------ */

static void on_commit(void)
{
    if (config_count < CONFIGS_MAX)
        configs[config_count++] = pool_config;
    clients_notify();
    if (faults_left > 0 && chance(3) == 0) {
        faults_left--;
        fault_start(chance(2) ? 0 : chance(6000) * NS_PER_MS);
    }
}

static void interference_main(void *unused)
{
    (void)unused;
    pool_interfere();
    interferences_running--;
}

static bool is_part_of_change(const json_t *request)
{
    return field_is(request, "verb", "finish") || field_is(request, "command", "heal-ask") ||
           field_is(request, "command", "brick-prepare");
}

/* The leader has decided, and asks other servers for their part before it commits. */
static void on_step(const json_t *request)
{
    if (sim_self() == MANAGER || interferences_left == 0 || !is_part_of_change(request) ||
        chance(3))
        return;
    interferences_left--;
    interferences_running++;
    run_later(0, interference_main, NULL);
    sleep_ms(chance(100));
}

static void applications_work(void)
{
    workload_run(&clients[chance(client_count)], 1 + chance(3));
    sleep_ms(IDLE_MS);
    run_await_cold();
}

/* Applications take turns with the check of health, because a change in flight is no finding. */
static void turns_take(void)
{
    while (!upkeep_is_over() || !faults_are_over() || interferences_running) {
        if (env_now_ns() > RUN_LIMIT_S * NS_PER_S)
            wrong("unavailable: a command hangs");
        maybe_start_fault();
        applications_work();
        for (unsigned left = chance(6); left > 0; left--, sleep_ms(chance(2000)))
            health_verify();
    }
}

/* No fault undoes these. */
static void damage_leave(void)
{
    if (chance(3) == 0)
        return upkeep_reinstall();
    if (chance(4) == 0)
        admin_run(
            json_pack("{s:s, s:[s, s]}", "command", "volume-heal", "words", VOLUME, "disable"));
    if (chance(2))
        fault_crash(any_server(), false);
    applications_work();
}

void pool_run(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 },
        { 1, 3, 0, 1 }, { 2, 3, 0, 0 }, { 2, 3, 0, 0 }, { 2, 3, 0, 1 },
    };

    servers_run_features = true;
    disks_can_clone = pool_has_snapshots = chance(3) == 0;
    dns_is_used = chance(3) == 0;
    capacity_taken_percent = 1; /* so that no real free space steers placement */
    focus = chance(2) ? chance(FOCUSES) : FOCUS_NONE;
    if (chance(2))
        hazards_begin();
    pool_faults_choose();
    plugins_choose();
    plugins_disable("snapshots"); /* that plugin would take the bricks from their supervisor */
    run_begin(shapes[chance(ARRAY_SIZE(shapes))], true);
    pool_prepare();
    audit_begin();
    workload_prepare();
    pool_snapshots_begin();
    configs[config_count++] = pool_config;
    pool_changed = on_commit;
    pool_stepping = on_step;
    interferences_left = chance(3);
    faults_left = 1 + chance(4);
    upkeep_start(1 + chance(5));
    workload_start(3, maybe_start_fault);
    sleep_ms(5000 + chance(10000));
    workload_stop();
    turns_take();
    faults_left = interferences_left = 0;
    pool_snapshots_unschedule();
    damage_leave();
    health_follow_advice();
    definitions_verify();
    run_verify();
    pool_snapshots_verify();
}
