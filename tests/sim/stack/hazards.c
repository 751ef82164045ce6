/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "hazards.h"

#include "admin.h"
#include "capacity.h"
#include "faults.h"
#include "life_cycle.h"

enum {
    DAY_S = 86400
};

bool has_hazards;

static bool had_wrong_clock;
static int64_t offsets_s[HOSTS];
static struct disk_speed speeds[HOSTS];

static unsigned any_server(void)
{
    return admin_server(chance(pool_volume()->brick_count));
}

/* --- clocks ----------------------------------------------------------------------------------- */

void hazard_set_clock(unsigned host, int64_t offset_s)
{
    if (offset_s)
        world_note("FAULT: the clock of host %u is off by %+lld s", host, (long long)offset_s);
    else
        world_note("the clock of host %u is right", host);
    had_wrong_clock |= offset_s != 0;
    offsets_s[host] = offset_s;
    sim_set_clock(host, offset_s);
}

int64_t hazard_clock_offset_s(unsigned host)
{
    return offsets_s[host];
}

bool hazard_clocks_were_right(void)
{
    return !had_wrong_clock;
}

int64_t hazard_any_offset_s(void)
{
    static const unsigned limits_s[] = { 10, 600, DAY_S, 400 * DAY_S };
    const int64_t offset_s = 1 + chance(limits_s[chance(ARRAY_SIZE(limits_s))]);

    return chance(2) ? offset_s : -offset_s;
}

/* In half of the cases it stays wrong. */
static void clock_jumps(void)
{
    const unsigned host = chance(2) ? any_server() : MANAGER + chance(HOSTS - MANAGER);

    hazard_set_clock(host, hazard_any_offset_s());
    sleep_ms(chance(10000));
    if (chance(2))
        hazard_set_clock(host, 0);
}

/* --- addresses -------------------------------------------------------------------------------- */

static void addresses_exchange(unsigned a, unsigned b)
{
    fault_crash(a, chance(4) == 0);
    fault_crash(b, chance(4) == 0);
    hosts_exchange_addresses(a, b);
}

/* If one of the two stays off, the other has only reused its address. */
static void addresses_are_exchanged(void)
{
    const unsigned a = any_server(), b = any_server();

    if (a == b || !host_has_own_address(a) || !host_has_own_address(b))
        return;
    addresses_exchange(a, b);
    world_note("FAULT: hosts %u and %u exchange their addresses", a, b);
    server_boot(a);
    if (chance(2))
        server_boot(b);
    sleep_ms(3000 + chance(12000));
    addresses_exchange(a, b);
    world_note("hosts %u and %u have their own addresses", a, b);
    server_boot(a);
    server_boot(b);
}

/* --- disks ------------------------------------------------------------------------------------ */

struct disk_speed hazard_disk(unsigned host)
{
    return speeds[host];
}

void hazard_slow_disk(unsigned host, unsigned sync_ms)
{
    if (sync_ms)
        world_note("FAULT: a sync on host %u takes %u ms", host, sync_ms);
    else
        world_note("the disk of host %u is fast", host);
    speeds[host] = (struct disk_speed){ sync_ms,
                                        sync_ms ? speeds[host].slow_since_ns ?: env_now_ns() : 0,
                                        sync_ms ? 0 : env_now_ns() };
    sim_slow_disk(host, sync_ms * NS_PER_MS);
}

static void disk_is_slow(void)
{
    const unsigned host = any_server();

    hazard_slow_disk(host, 100 + chance(chance(2) ? 500 : 4000));
    sleep_ms(3000 + chance(15000));
    hazard_slow_disk(host, 0);
}

static void disk_fills(void)
{
    const unsigned host = any_server();

    capacity_taken_on[host] = 99 + chance(2);
    world_note("FAULT: the disk of host %u is %u%% full", host, capacity_taken_on[host]);
    sleep_ms(3000 + chance(15000));
    world_note("the disk of host %u has space", host);
    capacity_taken_on[host] = 0;
}

/* --- choosing --------------------------------------------------------------------------------- */

void hazards_begin(void)
{
    has_hazards = true;
    bricks_share_path = !servers_run_features; /* placement gives each a path of its own */
    for (unsigned host = FIRST_SERVER; host < HOSTS; host++)
        if (chance(12) == 0)
            hazard_set_clock(host, hazard_any_offset_s());
}

void (*hazard_choose(void))(void)
{
    static void (*const hazards[])(void) = {
        clock_jumps, addresses_are_exchanged, addresses_are_exchanged, disk_is_slow, disk_fills,
    };

    return hazards[chance(ARRAY_SIZE(hazards))];
}
