/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "faults.h"

#include "admin.h"
#include "files.h"
#include "hazards.h"
#include "workload.h"

enum {
    AFTERMATH_S = 15 /* in which clients may still be reconnecting */
};

bool faults_are_suspended;
uint64_t client_lost_power_ns;

static void (*kinds[4])(void);
static unsigned faults_running;

static void outage(void)
{
    sleep_ms(chance(2) ? chance(800) : chance(4) ? 2000 + chance(5000) : 8000 + chance(6000));
}

static unsigned any_server(void)
{
    return admin_server(chance(pool_volume()->brick_count));
}

static struct client_host *any_client(void)
{
    return &clients[chance(client_count)];
}

void fault_crash(unsigned host, bool is_power_loss)
{
    world_note("FAULT: host %u %s", host, is_power_loss ? "loses power" : "is killed");
    if (is_power_loss && host < MANAGER)
        history_note_power_loss();
    if (is_power_loss && host >= FIRST_CLIENT)
        client_lost_power_ns = env_now_ns();
    host_crash(host, is_power_loss);
}

/* --- crashes ---------------------------------------------------------------------------------- */

static void server_crashes(void)
{
    unsigned host = any_server();

    fault_crash(host, chance(2));
    outage();
    server_boot(host);
}

static void server_crashes_between_system_calls(void)
{
    unsigned host = any_server(), life = host_life(host);
    bool is_power_loss = chance(2);

    world_note("FAULT: host %u will %s shortly", host, is_power_loss ? "lose power" : "be killed");
    if (is_power_loss)
        history_expect_power_loss(true);
    sim_die_at(host, 1 + chance(80), is_power_loss);
    for (unsigned i = 0; i < 50 && host_life(host) == life; i++)
        sleep_ms(20);
    sim_die_at(host, 0, false);
    if (is_power_loss)
        history_expect_power_loss(false);
    outage();
    server_boot(host);
}

static void all_servers_lose_power(void)
{
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        fault_crash(host, true);
    for (unsigned i = 0, first = chance(SERVERS); i < SERVERS; i++) {
        sleep_ms(chance(300));
        server_boot(FIRST_SERVER + (first + i) % SERVERS);
    }
}

/* As a rolling restart that does not wait for heal. */
static void servers_restart_in_turn(void)
{
    unsigned replica = volume_set_size(pool_volume()), set = chance(admin_set_count());

    for (unsigned i = 0, first = chance(replica); i < replica; i++) {
        unsigned brick = set * replica + (first + i) % replica;
        unsigned host = admin_server(MIN(brick, pool_volume()->brick_count - 1));
        fault_crash(host, chance(4) == 0);
        sleep_ms(1000 + chance(4000));
        server_boot(host);
    }
}

static void client_crashes(void)
{
    struct client_host *client = any_client();

    fault_crash(client->program.host, chance(2));
    outage();
    client_mount(client);
}

static void service_crashes(void)
{
    unsigned host = chance(2) ? HEALER : REBALANCER;

    sleep_ms(chance(1000));
    fault_crash(host, chance(2));
    outage();
    server_boot(host);
}

/* A server and the client that runs on it. */
static void server_and_client_lose_power(void)
{
    struct client_host *client = any_client();
    unsigned host = any_server();

    fault_crash(client->program.host, true);
    fault_crash(host, true);
    sleep_ms(6000 + chance(6000));
    server_boot(host);
    client_mount(client);
}

/* --- the network ------------------------------------------------------------------------------ */

static void server_is_unplugged(void)
{
    unsigned host = any_server();

    world_note("FAULT: host %u is unplugged", host);
    host_unplug(host);
    outage();
    world_note("host %u is plugged in", host);
    host_plug(host);
    servers_catch_up();
}

/* It finds glusterd again some time after the bricks. */
static void client_is_unplugged(void)
{
    struct client_host *client = any_client();
    unsigned host = client->program.host;

    world_note("FAULT: host %u is unplugged", host);
    host_unplug(host);
    client_lose_glusterd(client);
    sleep_ms(chance(2) ? 2000 + chance(5000) : 9000 + chance(6000));
    world_note("host %u is plugged in", host);
    host_plug(host);
    sleep_ms(chance(2) * chance(10000));
    client_regain_glusterd(client);
}

static void client_loses_glusterd(void)
{
    struct client_host *client = any_client();

    world_note("FAULT: host %u loses glusterd", client->program.host);
    client_lose_glusterd(client);
    sleep_ms(3000 + chance(12000));
    client_regain_glusterd(client);
}

static void change_links(unsigned host, unsigned servers, unsigned directions,
                         void (*change)(unsigned from, unsigned to))
{
    for (unsigned server = FIRST_SERVER; server < MANAGER; server++) {
        if ((servers >> server & 1) && (directions & 1))
            change(host, server);
        if ((servers >> server & 1) && (directions & 2))
            change(server, host);
    }
}

static void links_fail(void)
{
    unsigned host = chance(6) ? any_client()->program.host : chance(2) ? HEALER : REBALANCER;
    unsigned servers = 1u << any_server(), directions = 1 + chance(3);

    if (chance(3) == 0)
        servers |= 1u << any_server();
    world_note("FAULT: host %u is cut from hosts %#x, directions %u", host, servers, directions);
    change_links(host, servers, directions, network_cut);
    sleep_ms(3000 + chance(8000));
    world_note("host %u reaches hosts %#x again", host, servers);
    change_links(host, servers, directions, network_mend);
}

void faults_choose(void)
{
    static void (*const faults[])(void) = {
        server_crashes,
        server_crashes,
        server_crashes_between_system_calls,
        all_servers_lose_power,
        servers_restart_in_turn,
        client_crashes,
        service_crashes,
        server_and_client_lose_power,
        server_is_unplugged,
        client_is_unplugged,
        client_loses_glusterd,
        links_fail,
        links_fail,
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        kinds[i] = faults[chance(ARRAY_SIZE(faults))];
    if (focus == FOCUS_NAMES)
        kinds[0] = chance(2) ? servers_restart_in_turn : all_servers_lose_power;
    if (focus == FOCUS_DATA)
        kinds[0] = server_and_client_lose_power;
    if (focus == FOCUS_LOCKS) {
        kinds[0] = kinds[1] = client_is_unplugged;
        kinds[2] = server_crashes;
    }
    if (has_hazards) {
        kinds[1] = hazard_choose();
        kinds[3] = hazard_choose();
    }
}

void faults_include(void (*kind)(void))
{
    static unsigned count;

    kinds[count++ % ARRAY_SIZE(kinds)] = kind;
}

static void fault_main(void *unused)
{
    (void)unused;
    disturbance_begin();
    kinds[chance(ARRAY_SIZE(kinds))]();
    run_later(AFTERMATH_S * NS_PER_S, disturbance_end, NULL);
    faults_running--;
}

void fault_start(uint64_t delay_ns)
{
    if (faults_are_suspended)
        return;
    faults_running++;
    run_later(delay_ns + chance(chance(2) ? NS_PER_MS : 20 * NS_PER_MS), fault_main, NULL);
}

void faults_strike_server(uint64_t delay_ns)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        kinds[i] = i % 2 ? server_crashes : server_crashes_between_system_calls;
    fault_start(delay_ns);
}

bool faults_are_over(void)
{
    return faults_running == 0;
}
