/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <fnmatch.h>

#include "compare.h"
#include "dns.h"
#include "hazards.h"
#include "pool.h"
#include "rpc/json_fields.h"

enum {
    ADVICE_LIMIT_S = 300,
    PAUSE_MS = 4000,
    BURST_END_MS = 1300, /* one that lingers takes two such periods */
};

/* Changes with every crash, boot and commit. */
static uint64_t pool_state(void)
{
    uint64_t state = pool_config->index;

    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        state = state * 31 + host_life(host);
    return state;
}

/* A rebalance that has just ended, or a deletion of shards, may still have transactions open. */
static const char *mark_find(void)
{
    const uint64_t state = pool_state();
    const char *mark = replicas_compare_now();

    for (unsigned i = 0; i < 2 && mark && strstr(mark, ".dirty "); i++) {
        sleep_ms(BURST_END_MS);
        mark = state == pool_state() ? replicas_compare_now() : NULL;
    }
    return mark;
}

static void healthy_verify(unsigned asked)
{
    static uint64_t noted_state;

    if (noted_state != pool_state())
        world_note("host %u says HEALTHY", asked);
    noted_state = pool_state();
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        if (!server_is_current(host))
            wrong("HEALTHY, but host %u lacks the configuration", host);
    const char *mark = mark_find();
    if (mark)
        wrong("HEALTHY, but %s", mark);
}

/* NULL: the server is down, or the pool has changed meanwhile. */
static json_t *report_get(unsigned host)
{
    const uint64_t state = pool_state();
    json_auto_t *report = server_command(host, json_pack("{s:s}", "command", "health"));

    if (state != pool_state())
        return NULL;
    if (field_is(report, "status", "healthy"))
        healthy_verify(host);
    return TAKE(report);
}

void health_verify(void)
{
    json_decref(report_get(FIRST_SERVER + chance(SERVERS + 1)));
}

/* --- advice ----------------------------------------------------------------------------------- */

static unsigned host_named(const char *name)
{
    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++)
        if (strcmp(name, dns_name(host)) == 0)
            return host;
    wrong("health names an unknown server: '%s'", name);
}

static bool advises(const json_t *finding, const char *pattern)
{
    return fnmatch(pattern, field_text(finding, "fix"), 0) == 0;
}

static void heal(const char *volume, const char *verb)
{
    admin_run(json_pack("{s:s, s:s, s:[s, s*]}", "command", "volume-heal", "volume", volume,
                        "words", volume, verb));
}

/* For any other finding, the administrator waits. */
static void finding_follow(const json_t *finding)
{
    const char *volume = field_text(finding, "volume");

    if (advises(finding, "systemctl start glusterd"))
        server_boot(host_named(field_text(finding, "fix-on")));
    else if (advises(finding, "timedatectl set-ntp true"))
        hazard_set_clock(host_named(field_text(finding, "fix-on")), 0);
    else if (advises(finding, "gluster volume start ? force"))
        admin_run(json_pack("{s:s, s:s, s:b}", "command", "volume-start", "volume", volume, "force",
                            true));
    else if (advises(finding, "gluster volume heal ?"))
        heal(volume, NULL);
    else if (advises(finding, "gluster volume heal ? enable"))
        heal(volume, "enable");
    else if (advises(finding, "gluster volume heal " VOLUME " accept-brick *"))
        admin_sees_healed(); /* which chooses the brick */
    else if (advises(finding, "gluster snapshot repair *"))
        pool_snapshots_repair();
    else if (advises(finding, "gluster pool balance"))
        admin_run(json_pack("{s:s, s:s}", "command", "pool-balance", "verb", "start"));
    else if (advises(finding, "gluster pool clean"))
        admin_run(json_pack("{s:s}", "command", "pool-clean"));
}

void health_follow_advice(void)
{
    const uint64_t limit_ns = env_now_ns() + ADVICE_LIMIT_S * NS_PER_S;

    for (;; sleep_ms(PAUSE_MS)) {
        json_auto_t *report = report_get(MANAGER);
        if (field_is(report, "status", "healthy"))
            return;
        const json_t *worst = json_array_get(json_object_get(report, "findings"), 0);
        const json_t *gap = json_array_get(json_object_get(report, "incomplete"), 0);
        if (report && env_now_ns() > limit_ns)
            wrong("health's advice does not lead to HEALTHY: %s: %s (%s) %s",
                  field_text(worst, "code"), field_text(worst, "text"), field_text(worst, "fix"),
                  json_string_value(gap) ?: "");
        for_each_in(finding, report, "findings") {
            tell("HEALTH: %s: %s", field_text(finding, "code"), field_text(finding, "text"));
            finding_follow(finding);
        }
    }
}
