/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "../snapshots.h"
#include "capacity.h"
#include "disks.h"
#include "dns.h"
#include "faults.h"
#include "hazards.h"
#include "journal/client.h"
#include "life_cycle.h"
#include "mgmt/features/georep/points/points.h"
#include "pool/reflinks.h"
#include "scenarios/bulk.h"
#include "sites.h"
#include "survey.h"
#include "workload.h"

enum {
    SECOND_SITE = FIRST_SERVER + 4, /* its first server */
    SECOND_BRICKS = 3,
    FAULTS_MAX = 4,
    LIMIT_S = 300,
    NEW_FILES = 3,
};

static bool holds_deletes; /* by the latest command's message */

static const struct volume *secondary(void)
{
    return config_volume(pool_config, NEIGHBOUR);
}

/* --- commands --------------------------------------------------------------------------------- */

/* Takes the fields. */
static bool geo_run(const char *volume, const char *verb, json_t *fields)
{
    json_t *request = json_pack("{s:s, s:s, s:s, s:s, s:s}", "command", "geo-replication", "verb",
                                verb, "volume", volume, "host", dns_name(SECOND_SITE), "secondary",
                                NEIGHBOUR);

    json_object_update_new(request, fields);
    json_auto_t *reply = site_command(request);
    const char *message = command_text(reply, "message", "success");
    world_note("ADMIN: %s %s: %.*s", verb, volume, (int)strcspn(message, "\n"), message);
    holds_deletes = strstr(message, "deletes were held");
    return geo_succeeded(reply);
}

/* As health advises. A power cut can look like the loss of a brick's files. */
static void deletes_allow(const char *volume)
{
    json_auto_t *sessions = geo_sessions(config_volume(pool_config, volume));
    const json_t *session = json_array_get(sessions, 0);

    if (session)
        geo_run(volume, "config",
                json_pack("{s:s, s:s, s:s, s:s}", "key", "allow_deletes", "value", "now", "host",
                          field_text(session, "host"), "secondary",
                          field_text(session, "secondary")));
}

static void geo_insist(const char *volume, const char *verb, json_t *fields)
{
    for (const uint64_t since_ns = env_now_ns(); !geo_run(volume, verb, json_deep_copy(fields));) {
        if (env_now_ns() > since_ns + LIMIT_S * NS_PER_S)
            wrong("unavailable: %s never succeeds", verb);
        if (holds_deletes) {
            deletes_allow(VOLUME);
            deletes_allow(NEIGHBOUR);
        }
        sleep_ms(5000);
    }
    json_decref(fields);
}

static void session_begin(void)
{
    json_t *bricks = json_array();

    for (unsigned host = SECOND_SITE; host < SECOND_SITE + SECOND_BRICKS; host++)
        json_array_append_new(bricks, json_sprintf("%s:%s", dns_name(host),
                                                   disk_new_brick_path(host, NEIGHBOUR)));
    demand(admin_run(json_pack("{s:s, s:s, s:i, s:o, s:b}", "command", "volume-create", "volume",
                               NEIGHBOUR, "replica", SECOND_BRICKS, "bricks", bricks, "force",
                               true)) &&
               admin_allow_clients(NEIGHBOUR) &&
               admin_run(json_pack("{s:s, s:s}", "command", "volume-start", "volume", NEIGHBOUR)),
           "creating the secondary");
    demand(geo_run(VOLUME, "create", json_pack("{s:b}", "push-pem", true)) &&
               geo_run(VOLUME, "config",
                       json_pack("{s:s, s:o}", "key", "point_interval", "value",
                                 json_sprintf("%u", 5 + chance(20)))) &&
               geo_run(NEIGHBOUR, "points",
                       json_pack("{s:o, s:b}", "keep", json_sprintf("%ds", RETENTION_S), "force",
                                 true)) &&
               geo_run(VOLUME, "start", NULL),
           "creating the session");
    workers_begin();
}

/* --- faults ----------------------------------------------------------------------------------- */

static void second_site_fails(void)
{
    const unsigned host = SECOND_SITE + chance(SECOND_BRICKS);

    fault_crash(host, chance(2));
    sleep_ms(chance(10000));
    server_boot(host);
}

static void link_fails(void)
{
    world_note("FAULT: the link between the sites is cut");
    workers_disconnect();
}

static void second_clock_jumps(void)
{
    hazard_set_clock(SECOND_MANAGER, hazard_any_offset_s());
    sleep_ms(10000 + chance(30000));
    hazard_set_clock(SECOND_MANAGER, 0);
}

static void on_commit(void)
{
    clients_notify();
    site_clients_notify();
}

static void faults_await(void)
{
    while (!faults_are_over())
        sleep_ms(250);
}

static void applications_work(bool has_faults)
{
    for (unsigned left = 1 + chance(FAULTS_MAX); left > 0; left--) {
        if (has_faults)
            fault_start(chance(10000) * NS_PER_MS);
        workload_run(&clients[chance(client_count)], 1 + chance(6));
        sleep_ms(chance(12000));
    }
    faults_await();
}

/* --- comparing the sites ---------------------------------------------------------------------- */

struct reading {
    const char *volume;
    struct map entries;
};

static void volume_read(void *arg)
{
    struct reading *reading = arg;
    struct volume_client client = { .volume = reading->volume, .kind = "glusterfind" };
    char error[CLIENT_ERROR_SIZE];

    must(volume_client_open(&client, error), "open a volume");
    must(survey_take(client.graph, &reading->entries), "read a volume");
    volume_client_close(&client);
}

static struct map contents_of(const char *volume)
{
    struct reading reading = { .volume = volume };

    host_call(MANAGER, volume_read, &reading);
    return reading.entries;
}

static void contents_verify(const struct map *expected, const char *volume)
{
    const struct map found = contents_of(volume);
    const struct surveyed *row;

    map_each(expected, row) {
        const struct tree_entry *entry = map_key(expected, row);
        const struct surveyed *twin = map_get(&found, entry, tree_entry_bytes(entry));
        if (!twin || twin->digest != row->digest || twin->stat.uid != row->stat.uid)
            wrong("after the failback, %s of %s is %s", entry->name, volume,
                  twin ? "wrong" : "lost");
    }
    if (found.count != expected->count)
        wrong("after the failback, %s has %zu names instead of %zu", volume, found.count,
              expected->count);
}

static void roles_verify(const struct volume *primary, const struct volume *other)
{
    if (volume_has(primary, READ_ONLY_OPTION) || geo_primary_of(primary) || !geo_primary_of(other))
        wrong("%s is not the only primary", primary->name);
}

static void clients_crash(void)
{
    for (unsigned i = 0; i < client_count; i++)
        host_crash(FIRST_CLIENT + i, false);
}

static void clients_move(const char *volume)
{
    clients_crash();
    clients_volume = volume;
    for (unsigned i = 0; i < client_count; i++) {
        client_mount(&clients[i]);
        client_await_bricks(&clients[i]);
    }
}

/* --- the two ways out ------------------------------------------------------------------------- */

/* Nothing may be lost in either direction. */
static void switch_and_return(void)
{
    if (chance(2))
        fault_start(chance(20000) * NS_PER_MS);
    geo_insist(VOLUME, "switch", NULL);
    faults_await();
    roles_verify(secondary(), pool_volume());
    clients_move(NEIGHBOUR);
    run_verify_tree(&clients[0]);
    applications_work(false);
    if (chance(2))
        fault_start(chance(20000) * NS_PER_MS);
    geo_insist(VOLUME, "failback", NULL);
    faults_await();
    roles_verify(pool_volume(), secondary());
    clients_move(VOLUME);
    run_verify();
}

static void first_site_switch(bool is_on)
{
    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        is_on ? server_boot(admin_server(i)) : fault_crash(admin_server(i), true);
    is_on ? server_boot(WORKER_HOST) : fault_crash(WORKER_HOST, true);
}

/* The promoted volume shows a point, and the failback keeps all that it has got since. */
static void disaster_and_return(void)
{
    json_auto_t *point = NULL;

    for (const uint64_t since_ns = env_now_ns(); !(point = geo_point_newest(secondary(), true));)
        admin_wait_to_retry(since_ns, "a recovery point");
    workload_run(&clients[0], chance(6));
    sleep_ms(chance(15000));
    first_site_switch(false);
    clients_crash();
    sleep_ms(8000);
    json_decref(point);
    point = geo_point_newest(secondary(), true);
    const char *name = field_text(point, "name");
    /* It needs force only because the lost servers are in its log. */
    geo_insist(NEIGHBOUR, "promote", json_pack("{s:s, s:b}", "point", name, "force", true));
    taken_verify(point_taken(name), &pool_config, NEIGHBOUR);
    clients_move(NEIGHBOUR);
    first = app_new(&clients[0]);
    bulk_create(0, chance(NEW_FILES), 3000);
    const struct map expected = contents_of(NEIGHBOUR);
    first_site_switch(true);
    sleep_ms(chance(20000));
    if (chance(2))
        fault_start(chance(20000) * NS_PER_MS);
    geo_insist(VOLUME, "failback", NULL);
    faults_await();
    roles_verify(pool_volume(), secondary());
    sleep_ms(5000);
    contents_verify(&expected, VOLUME);
    contents_verify(&expected, NEIGHBOUR);
}

void sites_run(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 1, 3, 0, 1 }, { 2, 1, 0, 0 } };
    static void (*const kinds[])(void) = { second_site_fails, link_fails, second_clock_jumps };

    has_sites = servers_run_features = disks_can_clone = true;
    capacity_taken_percent = 1;
    faults_choose();
    faults_include(kinds[chance(ARRAY_SIZE(kinds))]);
    faults_include(kinds[chance(ARRAY_SIZE(kinds))]);
    run_begin(shapes[chance(ARRAY_SIZE(shapes))], true);
    pool_changed = on_commit;
    pool_changing = points_audit;
    workload_prepare();
    session_begin();
    applications_work(true);
    (chance(2) ? switch_and_return : disaster_and_return)();
}
