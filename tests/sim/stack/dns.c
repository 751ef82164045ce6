/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "dns.h"

#include "servers.h"

typeof(env_resolve) __real_env_resolve;

bool dns_is_used;

static unsigned outages;
static unsigned known_in_life[HOSTS][MANAGER + 1]; /* by who has asked, and for whom */

const char *dns_name(unsigned host)
{
    static char names[MANAGER + 1][SIM_ADDRESS_SIZE];

    if (!dns_is_used)
        return sim_address(host, names[host]);
    snprintf(names[host], sizeof(names[host]), "server%u", host % HOSTS);
    return names[host];
}

void dns_outage_begin(void)
{
    world_note("FAULT: the name service fails");
    outages++;
}

void dns_outage_end(void)
{
    if (--outages == 0)
        world_note("the name service works");
}

bool dns_hides(unsigned server, unsigned host)
{
    return outages && known_in_life[host][server] != host_life(host);
}

REPLACE(env_resolve);
int __wrap_env_resolve(const char *name, uint16_t port, int family,
                       struct env_address *ret_addresses, int max)
{
    char address[SIM_ADDRESS_SIZE];

    for (unsigned host = FIRST_SERVER; dns_is_used && name && host <= MANAGER; host++) {
        if (strcmp(name, dns_name(host)) != 0)
            continue;
        if (dns_hides(host, sim_self()))
            return -ENONET;
        known_in_life[sim_self()][host] = host_life(sim_self());
        return __real_env_resolve(sim_address(host, address), port, family, ret_addresses, max);
    }
    return __real_env_resolve(name, port, family, ret_addresses, max);
}

REPLACE(env_resolve_unless);
int __wrap_env_resolve_unless(const char *name, uint16_t port, int family,
                              struct env_address *ret_addresses, int max,
                              const _Atomic bool *is_given_up)
{
    return *is_given_up ? -ECANCELED : __wrap_env_resolve(name, port, family, ret_addresses, max);
}
