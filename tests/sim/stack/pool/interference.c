/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Something happens while the pool acts by itself: a permission is withdrawn, DNS fails, or health
 * is asked. */
#include "capacity.h"
#include "dns.h"
#include "life_cycle.h"
#include "mgmt/config/records/snapshot.h"
#include "pool.h"
#include "reflinks.h"
#include "scenarios/steps.h"

static const char *step_key, *step_value;
static json_t *command;
static bool has_interfered;

static void command_main(void *unused)
{
    (void)unused;
    demand(admin_run(command), "the command");
    has_interfered = true;
}

static void on_step(const json_t *request)
{
    if (sim_self() == MANAGER || !field_is(request, step_key, step_value))
        return;
    pool_stepping = NULL;
    run_later(0, command_main, NULL);
    sleep_ms(500);
}

/* The audit judges what the leader commits afterwards. Takes the request. */
static void interfere_at(const char *key, const char *value, json_t *request)
{
    step_key = key;
    step_value = value;
    command = request;
    pool_stepping = on_step;
    sleep_ms(40000);
    demand(has_interfered, "the interference");
}

static void audited_begin(void)
{
    servers_run_features = disks_can_clone = true;
    capacity_taken_percent = 1;
    begin(replica_3);
    audit_begin();
    pool_snapshots_begin();
    make_file(ROOT, NAME_A, 0);
}

static void a_volume_that_becomes_exempt_keeps_its_brick(void)
{
    audited_begin();
    demand(admin_run(json_pack("{s:s, s:s}", "command", "pool-manage", "repair-after", "2s")),
           "pool manage");
    crash_brick(0);
    interfere_at("command", "brick-prepare",
                 world_seed % 2
                     ? json_pack("{s:s, s:s}", "command", "pool-manage", "repair-after", "off")
                     : json_pack("{s:s, s:b}", "command", "pool-manage", "off", true));
}

static void fail_dns_once(void)
{
    pool_changed = NULL;
    dns_outage_begin();
}

/* No heal daemon has the address of the new brick's server. */
static void a_new_brick_stays_during_a_dns_outage(void)
{
    dns_is_used = true;
    audited_begin();
    demand(admin_run(json_pack("{s:s, s:s}", "command", "pool-manage", "repair-after", "20s")),
           "pool manage");
    const unsigned dead = admin_server(0);
    pool_changed = fail_dns_once;
    crash_brick(0);
    sleep_ms(180000);
    demand(admin_server(0) != dead, "the first repair");
    dns_outage_end();
}

/* No index lists a file before self-heal has seen the brick. */
static void an_empty_brick_of_a_dispersed_set_is_not_healthy(void)
{
    servers_run_features = true;
    capacity_taken_percent = 1;
    begin((struct shape){ 1, 3, 0, 1 });
    make_file(ROOT, NAME_A, 0);
    sleep_ms(8000);
    client_lose_glusterd(&clients[0]); /* the heal waits for its topology epoch to end */
    demand(admin_replace_brick(chance(3)), "replace-brick");
    for (unsigned i = 0; i < 20; i++, sleep_ms(200))
        health_verify();
    client_regain_glusterd(&clients[0]);
    health_follow_advice();
}

static json_t *schedule_request(int keep)
{
    return json_pack("{s:s, s:s, s:s, s:i, s:i, s:b}", "command", "snapshot", "verb", "schedule",
                     "name", "often", "every-s", 15, "keep", keep, "off", keep == 0);
}

static void a_schedule_that_changes_deletes_nothing_by_its_old_count(void)
{
    audited_begin();
    demand(admin_run(schedule_request(1)), "snapshot schedule");
    while (snapshot_count(pool_volume()) == 0)
        sleep_ms(500);
    interfere_at("verb", "finish", schedule_request(world_seed % 2 ? 5 : 0));
}

static bool snapshot_exists(const struct snapshot *record)
{
    AUTO(snapshot) now = snapshot_get(pool_config, record->id);

    return snapshot_is(now, SNAPSHOT_READY);
}

/* All servers may be short at once, and one may crash. The audit judges each deletion. */
static void scheduled_snapshots_stay_on_a_full_disk(void)
{
    audited_begin();
    for (unsigned name = NAME_B; name <= NAME_D; name++)
        make_file(ROOT, name, 0);
    demand(admin_run(schedule_request(50)), "snapshot schedule");
    while (snapshot_count(pool_volume()) < 5)
        sleep_ms(500);
    json_t *rarely = schedule_request(50);
    json_object_set_new(rarely, "every-s", json_integer(366 * 86400));
    demand(admin_run(rarely), "snapshot schedule");
    sleep_ms(5000);
    AUTO(snapshot) records = snapshots_of(pool_volume(), SNAPSHOT_READY);
    for (unsigned brick = chance(3); brick < 3; brick++)
        capacity_taken_on[admin_server(brick)] = 98;
    if (chance(2))
        faults_strike_server(chance(4000) * NS_PER_MS);
    sleep_ms(60000);
    for_each_snapshot(record, records)
        demand(snapshot_exists(record), "keeping every snapshot");
    memset(capacity_taken_on, 0, sizeof(capacity_taken_on));
    while (!faults_are_over())
        sleep_ms(250);
}

const struct scenario interference_scenarios[] = {
    { "exempt-during-repair", a_volume_that_becomes_exempt_keeps_its_brick },
    { "repair-without-dns", a_new_brick_stays_during_a_dns_outage },
    { "health-of-empty-brick", an_empty_brick_of_a_dispersed_set_is_not_healthy },
    { "schedule-during-snapshot", a_schedule_that_changes_deletes_nothing_by_its_old_count },
    { "snapshots-stay", scheduled_snapshots_stay_on_a_full_disk },
    { 0 },
};
