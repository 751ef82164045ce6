/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "bulk_links.h"

#include "servers.h"

enum {
    CLEAN_PACKETS = 20,
    FAULT_ODDS = 40,
};

static unsigned from_clients, between_bricks;
static bool has_faults, began_replicated;

enum sim_verdict packet_damage(char *data, size_t bytes)
{
    const uint32_t header_bytes = 128;

    if (chance(2))
        return chance(2) ? SIM_STALL : SIM_RESET;
    const uint32_t at = chance(chance(2) ? MIN(header_bytes, (uint32_t)bytes) : (uint32_t)bytes);
    ((uint8_t *)data)[at] ^= (uint8_t)(1u << chance(8));
    return SIM_DELIVER;
}

static enum sim_verdict watch(unsigned from, unsigned to, char *data, size_t bytes)
{
    if (from >= FIRST_CLIENT && from_clients++ == 0)
        began_replicated = pool_volume()->replica > 1;
    between_bricks += from < MANAGER && to < MANAGER;
    if (!has_faults || from_clients + between_bricks < CLEAN_PACKETS || chance(FAULT_ODDS))
        return SIM_DELIVER;
    return packet_damage(data, bytes);
}

void bulk_links_begin(void)
{
    has_faults = chance(2);
    sim_set_filter(watch);
}

void bulk_links_check(struct app *app)
{
    (void)app;
    if (!from_clients)
        wrong("no client has used a bulk connection");
    if (began_replicated && !between_bricks)
        wrong("no brick has relayed a payload");
}
