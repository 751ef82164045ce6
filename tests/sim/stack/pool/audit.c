/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The administrator's commands run on MANAGER, so any other server commits only by itself. Whether
 * a change has dropped the last copy of something shows in the reads that follow. */
#include "dns.h"
#include "hazards.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/config/volume_option.h"
#include "pool.h"
#include "processes.h"

enum {
    SAMPLE_MS = 100,
    NOTICED_S = 15, /* by when heal daemons have reconnected, and the leader has asked them */
    SIDELINE_AFTER_S = 30,
    BRICKS_SEEN_MAX = 64,
};

/* Of each brick that there has been. */
static struct condition {
    const char *path;
    uint64_t running_since_ns; /* on a reachable server, and in use; 0: it is not */
    uint64_t well_since_ns;    /* it also has an address; 0: it has not */
    uint64_t trouble_since_ns; /* 0: none since it was well for long enough to be noticed */
} conditions[BRICKS_SEEN_MAX];
static uint64_t hold_until_ns;

static struct condition *condition_of(const struct volume *volume, unsigned brick)
{
    struct condition *at = conditions;

    while (at->path && strcmp(at->path, volume->bricks[brick].path) != 0)
        assert(++at < conditions + BRICKS_SEEN_MAX);
    at->path = at->path ?: strdup(volume->bricks[brick].path);
    return at;
}

static bool is_sidelined(const struct volume *volume, unsigned brick)
{
    return sideline_record_get(volume, brick).state == SIDELINE_OUT;
}

static void brick_sample(const struct volume *volume, unsigned brick)
{
    const unsigned host = server_of_brick(&volume->bricks[brick]);
    struct condition *condition = condition_of(volume, brick);
    const uint64_t now_ns = env_now_ns();
    const bool runs = server_is_reachable(host) && program_graph(process_of_brick(volume, brick)) &&
                      !is_sidelined(volume, brick);

    condition->running_since_ns = runs ? condition->running_since_ns ?: now_ns : 0;
    /* It is dead if no heal daemon reaches it, not even its own server's. */
    if (!runs || dns_hides(host, host)) {
        condition->well_since_ns = 0;
        condition->trouble_since_ns = condition->trouble_since_ns ?: now_ns;
        return;
    }
    condition->well_since_ns = condition->well_since_ns ?: now_ns;
    if (now_ns > condition->well_since_ns + NOTICED_S * NS_PER_S)
        condition->trouble_since_ns = 0;
}

static void sample_main(void *unused)
{
    for ((void)unused;; sleep_ms(SAMPLE_MS))
        for (unsigned i = 0; i < pool_config->volume_count; i++)
            for (unsigned j = 0; j < pool_config->volumes[i]->brick_count; j++)
                brick_sample(pool_config->volumes[i], j);
}

static void repair_audit(const struct volume *volume, unsigned brick)
{
    const unsigned host = server_of_brick(&volume->bricks[brick]);
    const uint64_t since_ns = condition_of(volume, brick)->trouble_since_ns;
    const uint64_t running_ns = condition_of(volume, brick)->running_since_ns;
    struct placement_policy policy;

    if (!policy_get(volume, &policy) || policy.repair_after_s == 0)
        wrong("volume %s is exempt from repair, but loses its brick on host %u", volume->name,
              host);
    if (env_now_ns() < hold_until_ns && hazard_clocks_were_right())
        wrong("the brick of %s on host %u is replaced during a hold", volume->name, host);
    if (!since_ns ||
        env_now_ns() + SAMPLE_MS * NS_PER_MS < since_ns + policy.repair_after_s * NS_PER_S)
        wrong("the brick of %s on host %u is replaced before its time", volume->name, host);
    if (running_ns && env_now_ns() > running_ns + NOTICED_S * NS_PER_S)
        wrong("the brick of %s on host %u is replaced although it runs", volume->name, host);
}

static void sideline_audit(const struct volume *volume, unsigned brick)
{
    const unsigned host = server_of_brick(&volume->bricks[brick]);
    const struct disk_speed speed = hazard_disk(host);

    if (strcmp(volume_option(volume, SIDELINE_OPTION) ?: "", "off") == 0)
        wrong("volume %s is exempt, but its brick on host %u is sidelined", volume->name, host);
    /* It may have recovered since the leader's report. */
    if (speed.slow_since_ns ? env_now_ns() < speed.slow_since_ns + SIDELINE_AFTER_S * NS_PER_S
                            : env_now_ns() > speed.fast_since_ns + NOTICED_S * NS_PER_S)
        wrong("the brick of %s on host %u is sidelined before its time", volume->name, host);
}

static void volume_audit(const struct volume *before, const struct volume *after)
{
    const bool has_plan = plan_stage_get(before) >= PLAN_QUEUED;

    if (!has_plan && (plan_stage_get(after) >= PLAN_QUEUED || after->status != before->status ||
                      after->brick_count != before->brick_count))
        wrong("volume %s is moved, resized or stopped without a command", before->name);
    for (unsigned i = 0; i < before->brick_count && after->brick_count == before->brick_count;
         i++) {
        const unsigned host = server_of_brick(&before->bricks[i]);
        if (strcmp(before->bricks[i].path, after->bricks[i].path) != 0) {
            world_note("LEADER: the brick of %s goes from host %u to host %u", before->name, host,
                       server_of_brick(&after->bricks[i]));
            if (!has_plan)
                repair_audit(before, i);
        } else if (is_sidelined(before, i) != is_sidelined(after, i)) {
            world_note("LEADER: the brick of %s on host %u is %s", before->name, host,
                       is_sidelined(after, i) ? "sidelined" : "in use");
            if (is_sidelined(after, i))
                sideline_audit(before, i);
        }
    }
}

static void change_audit(const struct config *next)
{
    pool_snapshots_audit(next);
    if (sim_self() == MANAGER)
        return;
    for (unsigned i = 0; i < pool_config->volume_count; i++) {
        const struct volume *before = pool_config->volumes[i];
        const struct volume *after = config_volume(next, before->name);
        if (!after)
            wrong("volume %s is deleted without a command", before->name);
        volume_audit(before, after);
    }
}

void audit_note_hold(uint64_t until_ns)
{
    hold_until_ns = until_ns;
}

void audit_begin(void)
{
    pool_changing = change_audit;
    run_later(0, sample_main, NULL);
}
