/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The simulated machines, and how the test runs code on them. Applications, faults and the
 * administrator are fibers of SIM_WORLD, so that their bookkeeping survives any crash. */
#pragma once

#include "../world.h"

enum {
    SERVERS = 9, /* each has one disk for one brick */
    CLIENTS = 3,
    FIRST_SERVER = 1,
    MANAGER = FIRST_SERVER + SERVERS, /* a server without bricks; it never fails */
    HEALER,
    REBALANCER,
    FIRST_CLIENT,
    HOSTS = FIRST_CLIENT + CLIENTS,
};

/* Returns ret, and fails the seed if it is an error. */
int must(int ret, const char *what);
void sleep_ms(uint64_t ms);
/* Runs fn(arg) on a fiber of SIM_WORLD after a delay. */
void run_later(uint64_t delay_ns, fiber_fn *fn, void *arg);

/* Does nothing if the host is running. */
void host_boot(unsigned host);
void host_crash(unsigned host, bool is_power_loss);
/* A number that differs for each boot; 0: the host is down. */
unsigned host_life(unsigned host);
/* Runs fn(arg) on the host and waits. false: the host is down, or crashed meanwhile. */
bool host_call(unsigned host, fiber_fn *fn, void *arg);

/* Cuts nest: a direction works again when each of its cuts has been mended. */
void network_cut(unsigned from, unsigned to);
void network_mend(unsigned from, unsigned to);
/* Whether two glusterds can talk. They refuse a server at another one's address. */
bool network_connects(unsigned a, unsigned b);
/* Until a second call undoes it, the pool knows both by the wrong address. Both must be down. */
void hosts_exchange_addresses(unsigned a, unsigned b);
bool host_has_own_address(unsigned host);
/* Pulls or plugs in the host's cable. */
void host_unplug(unsigned host);
void host_plug(unsigned host);
