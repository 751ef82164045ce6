/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/path/mtu.h"

#include "core/address.h"
#include "core/env_link.h"
#include "core/sync.h"

#define RETEST_NS (60 * NS_PER_S)
#define STALLED_RETEST_NS (15 * NS_PER_S)

enum {
    HOSTS_MAX = 256, /* the oldest makes room */
    ETHERNET_MTU = 1500,
};

struct host {
    char name[INET6_ADDRSTRLEN];
    bool is_limited, is_suspect;
    uint64_t untested_until_ns;
};

static struct {
    pthread_mutex_t mutex;
    struct host all[HOSTS_MAX];
    uint64_t count;
    _Atomic uint64_t discoveries;
} hosts = { .mutex = PTHREAD_MUTEX_INITIALIZER };

/* Jumbo frames are misconfigured so often that they are tested before their first use. */
static struct host *host_get_locked(const struct env_address *address)
{
    struct host fresh = { 0 };

    address_host(address, fresh.name);
    for (uint64_t i = 0; i < MIN(hosts.count, (uint64_t)HOSTS_MAX); i++)
        if (strcmp(hosts.all[i].name, fresh.name) == 0)
            return &hosts.all[i];
    fresh.is_suspect = env_link_mtu(address) > ETHERNET_MTU;
    struct host *host = &hosts.all[hosts.count++ % HOSTS_MAX];
    *host = fresh;
    return host;
}

void mtu_suspect(const struct env_address *address)
{
    if (env_link_mtu(address) < 0)
        return;
    HOLD(&hosts.mutex);
    host_get_locked(address)->is_suspect = true;
}

static int segment_of(const struct host *host)
{
    return host->is_limited ? MTU_SAFE_SEGMENT_BYTES : 0;
}

static void verdict_note_locked(struct host *host, bool is_limited)
{
    if (is_limited && !host->is_limited) {
        hosts.discoveries++;
        log_warn("rpc", 0,
                 "large packets to or from %s are lost, so connections use small ones: check the "
                 "MTU of both hosts and of the switches between them",
                 host->name);
    }
    if (!is_limited && host->is_limited)
        log_info("rpc", 0, "large packets reach %s again", host->name);
    host->is_limited = is_limited;
    host->is_suspect = false;
    host->untested_until_ns = is_limited ? env_now_ns() + RETEST_NS : 0;
}

/* Large segments must fail both before and after small ones have passed. */
int mtu_test(const struct echo_target *target)
{
    int large = echo_try(target, 0);

    if (large == -ETIMEDOUT || large == -EHOSTUNREACH || large == -ECONNREFUSED ||
        large == -ECANCELED)
        return large;
    const bool do_small_pass = large == -EMSGSIZE && echo_try(target, MTU_SAFE_SEGMENT_BYTES) == 0;
    if (do_small_pass)
        large = echo_try(target, 0);
    HOLD(&hosts.mutex);
    struct host *host = host_get_locked(&target->address);
    if (large == 0 || (do_small_pass && large == -EMSGSIZE))
        verdict_note_locked(host, large < 0);
    else
        host->untested_until_ns = env_now_ns() + STALLED_RETEST_NS;
    return segment_of(host);
}

int mtu_segment_bytes(const struct echo_target *target)
{
    if (env_kind() == ENV_SIM || !address_port(&target->address))
        return 0;
    {
        HOLD(&hosts.mutex);
        const struct host *host = host_get_locked(&target->address);
        if (!(host->is_suspect || host->is_limited) || env_now_ns() < host->untested_until_ns)
            return segment_of(host);
    }
    return mtu_test(target);
}

uint64_t mtu_discoveries(void)
{
    return hosts.discoveries;
}
