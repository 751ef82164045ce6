/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "life_cycle.h"

#include <stdlib.h>

#include "hazards.h"
#include "mgmt/feature.h"
#include "mgmt/pool/peers.h"
#include "mgmt/process/bricks.h"
#include "mgmt/process/services/services.h"
#include "pool/processes.h"
#include "rpc/brick_report.h"
#include "servers.h"

enum {
    ELECTION_MS = 1000,
    FAST_SYNC_US = 2500,
};

bool servers_run_features;

/* --- the life cycle --------------------------------------------------------------------------- */

extern const struct feature events_feature, placement_feature, quota_feature, recovery_feature,
    slow_feature, snapshots_feature;

/* The others use the real host, or keep their state for the whole process. All are surveyed. */
static const struct feature *const running[] = {
    &slow_feature,      &quota_feature,    &snapshots_feature,
    &placement_feature, &recovery_feature, &events_feature,
};

struct turn {
    struct glusterd *glusterd;
    const struct config *before, *now;
};

static void start_main(void *glusterd)
{
    port_mapper_start(glusterd);
    for (size_t i = 0; i < ARRAY_SIZE(running); i++)
        if (running[i]->open)
            must(running[i]->open(glusterd), "open a feature");
    for (size_t i = 0; i < ARRAY_SIZE(running); i++)
        if (running[i]->start)
            must(running[i]->start(glusterd), "start a feature");
}

void features_start(unsigned host, struct glusterd *glusterd)
{
    if (servers_run_features)
        must(sim_start(host, "glusterd", start_main, glusterd), "start glusterd");
}

static void follow_main(void *arg)
{
    AUTO_FREE struct turn *turn = arg;

    for (size_t i = 0; i < ARRAY_SIZE(running); i++)
        if (running[i]->wake)
            running[i]->wake(turn->glusterd, turn->now);
    for (size_t i = 0; i < ARRAY_SIZE(running); i++)
        if (running[i]->changed)
            running[i]->changed(turn->glusterd, turn->before, turn->now);
}

void features_follow(unsigned host, struct glusterd *glusterd, const struct config *before,
                     const struct config *now)
{
    if (!servers_run_features)
        return;
    struct turn *turn = malloc(sizeof(*turn));
    assert(turn);
    *turn = (struct turn){ glusterd, before, now };
    must(sim_start(host, "change", follow_main, turn), "start a fiber");
}

/* --- the leader ------------------------------------------------------------------------------- */

/* 0: there is none. It is never MANAGER, so that it can fail. */
static unsigned leader_host(void)
{
    static unsigned leader, life;
    static uint64_t election_ns;

    if (leader && (host_life(leader) != life || !server_is_reachable(leader))) {
        leader = 0;
        election_ns = env_now_ns() + ELECTION_MS * NS_PER_MS;
    }
    if (leader || env_now_ns() < election_ns)
        return leader;
    const unsigned candidate = FIRST_SERVER + chance(chance(2) ? 3 : SERVERS);
    if (server_is_reachable(candidate) && server_is_current(candidate)) {
        leader = candidate;
        life = host_life(leader);
        world_note("host %u leads", leader);
    }
    return leader;
}

REPLACE(pool_status);
struct log_status __wrap_pool_status(struct pool *pool)
{
    const unsigned leader = server_is_reachable(sim_self()) ? leader_host() : 0;

    (void)pool;
    return (struct log_status){ .leader = leader ? leader - FIRST_SERVER + 1 : 0 };
}

REPLACE(peers_is_leader);
bool __wrap_peers_is_leader(struct glusterd *glusterd, const struct config *config)
{
    (void)glusterd, (void)config;
    return leader_host() == sim_self();
}

REPLACE(peers_may_commit);
int __wrap_peers_may_commit(struct peers *peers)
{
    (void)peers;
    return server_is_reachable(sim_self()) ? 0 : -ENOLINK;
}

REPLACE(peers_explain);
json_t *__wrap_peers_explain(struct peers *peers)
{
    (void)peers;
    return json_string("This server is cut off");
}

/* A server that can be reached catches up before it runs a step. */
REPLACE(peers_lag);
uint64_t __wrap_peers_lag(struct peers *peers, const gfid_t *node)
{
    (void)peers, (void)node;
    return 0;
}

/* --- reports of bricks and daemons ------------------------------------------------------------ */

static json_t *age_ms(uint64_t since_ns)
{
    return json_integer(since_ns ? (json_int_t)((env_now_ns() - since_ns) / NS_PER_MS) : 0);
}

/* A brick times the syncs of its whole process, which here has all bricks. */
static void sync_times_put(json_t *watch)
{
    const struct disk_speed speed = hazard_disk(sim_self());

    field_put(watch, "sync-us", json_integer(speed.sync_ms * 1000LL + FAST_SYNC_US));
    field_put(watch, "slow-ms", age_ms(speed.slow_since_ns));
    field_put(watch, "fast-ms", age_ms(speed.fast_since_ns));
}

REPLACE(bricks_report);
json_t *__wrap_bricks_report(struct bricks *bricks, const struct volume *volume, unsigned index,
                             bool must_test, uint64_t until_ns)
{
    json_t *report = json_object();

    for (enum report_part part = 0; part < REPORT_PARTS; part++) {
        json_auto_t *request = report_question(part, must_test), *reply = NULL;
        if (bricks_ask(bricks, volume, index, request, until_ns, &reply) == 0 &&
            command_number(reply, "ret", -1) == 0)
            json_object_set(report, report_part_name(part), reply);
    }
    sync_times_put(json_object_get(report, report_part_name(REPORT_WATCH)));
    return report;
}

REPLACE(bricks_calm_report);
json_t *__wrap_bricks_calm_report(struct bricks *bricks, const struct volume *volume,
                                  unsigned index)
{
    (void)bricks, (void)volume, (void)index;
    return NULL;
}

REPLACE(services_inquire);
json_t *__wrap_services_inquire(struct services *services, const char *kind,
                                const struct volume *volume, const char *what, uint64_t until_ns)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", what), *reply = NULL;
    const int ret = services_ask(services, kind, volume, request, until_ns, &reply);

    return ret == 0 && command_number(reply, "ret", -1) == 0 ? TAKE(reply) : NULL;
}
