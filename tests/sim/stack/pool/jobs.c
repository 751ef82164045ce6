/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "disks.h"
#include "dns.h"
#include "pool.h"
#include "processes.h"

enum {
    PLAN_LIMIT_S = 40
};

static const char *any_volume(void)
{
    return chance(2) ? VOLUME : NEIGHBOUR;
}

static void manage(const char *volume, bool repairs)
{
    json_t *delay = repairs ? json_sprintf("%us", 2 + chance(REPAIR_AFTER_MAX_S - 1))
                            : json_string("off");

    admin_run(json_pack("{s:s, s:s, s:o}", "command", "pool-manage", "volume", volume,
                        "repair-after", delay));
}

void pool_prepare(void)
{
    json_t *bricks = json_array();

    for (unsigned i = 0; i < 3; i++)
        json_array_append_new(bricks,
                              json_sprintf("%s:%s", dns_name(admin_server(i)),
                                           disk_new_brick_path(admin_server(i), NEIGHBOUR)));
    if (!admin_run(json_pack("{s:s, s:s, s:i, s:o, s:b}", "command", "volume-create", "volume",
                             NEIGHBOUR, "replica", 3, "bricks", bricks, "force", true)) ||
        !admin_run(json_pack("{s:s, s:s}", "command", "volume-start", "volume", NEIGHBOUR)))
        wrong("cannot create the second volume");
    manage(VOLUME, chance(8));
    if (chance(4))
        manage(NEIGHBOUR, chance(3) == 0);
}

static void policy_change(void)
{
    if (chance(4))
        manage(any_volume(), chance(3));
    else
        admin_run(json_pack("{s:s, s:s, s:b}", "command", "pool-manage", "volume", any_volume(),
                            "off", true));
}

static void hold(void)
{
    const unsigned seconds = 5 + chance(60);
    const uint64_t until_ns = env_now_ns() + (seconds - 1) * NS_PER_S; /* it is kept in seconds */

    audit_note_hold(0);
    if (admin_run(json_pack("{s:s, s:o}", "command", "pool-hold", "duration",
                            json_sprintf("%us", seconds))))
        audit_note_hold(until_ns);
}

static void option_toggle(void)
{
    static const char *const options[][3] = {
        { "cluster.sideline", "auto", "off" },
        { "performance.write-behind", "on", "off" },
        { "performance.io-cache", "on", "off" },
        { "cluster.relay-writes", "always", "off" },
    };
    const char *const *option = options[chance(ARRAY_SIZE(options))];

    admin_run(json_pack("{s:s, s:s, s:[[s, s]]}", "command", "volume-set", "volume", any_volume(),
                        "pairs", option[0], option[1 + chance(2)]));
}

/* The plugins need theirs on VOLUME to stay as they are. */
static void feature_toggle(void)
{
    const bool is_on = chance(2);
    const unsigned choice = chance(3);

    if (choice == 0)
        admin_run(json_pack("{s:s, s:s, s:s, s:[]}", "command", "volume-quota", "volume", NEIGHBOUR,
                            "verb", is_on ? "enable" : "disable", "paths"));
    else
        admin_run(json_pack("{s:s, s:s, s:[[s, s]]}", "command", "volume-set", "volume",
                            choice == 1 ? NEIGHBOUR : any_volume(), "pairs",
                            choice == 1 ? "changelog.changelog" : "features.uss",
                            is_on ? "on" : "off"));
}

/* The heal daemons drop it and take it again, and must go on with VOLUME. */
static void neighbour_restart(void)
{
    admin_run(
        json_pack("{s:s, s:s, s:b}", "command", "volume-stop", "volume", NEIGHBOUR, "force", true));
    sleep_ms(chance(20000));
    for (const uint64_t since_ns = env_now_ns();
         config_volume(pool_config, NEIGHBOUR)->status != VOLUME_STARTED;)
        if (!admin_run(json_pack("{s:s, s:s, s:b}", "command", "volume-start", "volume", NEIGHBOUR,
                                 "force", true)))
            admin_wait_to_retry(since_ns, "volume start");
}

static unsigned any_server(void)
{
    return admin_server(chance(pool_volume()->brick_count));
}

static json_t *any_used_disk(void)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(pool_config);
    const struct brick *brick = &pool_volume()->bricks[chance(pool_volume()->brick_count)];
    const struct pool_disk *disk = &disks->all[disk_list_locate(disks, &brick->node, brick->path)];

    return json_sprintf("%s:%s", disk->host, disk->path);
}

static bool has_plan(void)
{
    for (unsigned i = 0; i < pool_config->volume_count; i++)
        if (plan_stage_get(pool_config->volumes[i]) >= PLAN_QUEUED)
            return true;
    return false;
}

static void drain(void)
{
    admin_run(json_pack("{s:s, s:s, s:o}", "command", "pool-balance", "verb", "start", "disk",
                        any_used_disk()));
    for (unsigned left_s = chance(PLAN_LIMIT_S); left_s > 0 && has_plan(); left_s--)
        sleep_ms(1000);
    for (const uint64_t since_ns = env_now_ns(); has_plan();)
        if (!admin_run(json_pack("{s:s, s:s}", "command", "pool-balance", "verb", "stop")))
            admin_wait_to_retry(since_ns, "pool balance stop");
}

static void repair(void)
{
    admin_run(json_pack("{s:s, s:o}", "command", "pool-repair", "disk", any_used_disk()));
}

static void clean(void)
{
    admin_run(json_pack("{s:s}", "command", "pool-clean"));
}

static void brick_restart(void)
{
    process_restart(any_server(), VOLUME);
}

/* Its brick then starts with another UUID than its heal daemon has. */
static void server_restore(void)
{
    const unsigned host = any_server();

    server_lose_config(host);
    if (chance(2))
        process_restart(host, VOLUME);
}

void pool_interfere(void)
{
    if (pool_has_snapshots && chance(2))
        pool_snapshots_administer();
    else if (chance(2))
        manage(VOLUME, false);
    else
        (chance(2) ? hold : policy_change)();
}

bool pool_administer(void)
{
    static void (*const jobs[])(void) = {
        policy_change, hold,   option_toggle, feature_toggle, neighbour_restart,
        drain,         repair, clean,         brick_restart,  server_restore,
    };

    if (pool_has_snapshots && chance(3) == 0)
        pool_snapshots_administer();
    else
        jobs[chance(ARRAY_SIZE(jobs))]();
    return true;
}
