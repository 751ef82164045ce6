/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "admin.h"

#include "disks.h"
#include "fop/rebalance_state.h"
#include "mgmt/config/task.h"
#include "mgmt/glusterd.h"
#include "rpc/command.h"

enum {
    PATIENCE_S = 600,
    SUMMARY_BYTES = 100,
};

static void summarize(const json_t *request, char text[SUMMARY_BYTES])
{
    const json_t *pair = json_array_get(json_object_get(request, "pairs"), 0);
    const json_t *words = json_object_get(request, "words");
    const char *parts[] = {
        command_text(request, "command", NULL),      command_text(request, "verb", NULL),
        json_string_value(json_array_get(pair, 0)),  json_string_value(json_array_get(pair, 1)),
        json_string_value(json_array_get(words, 1)), command_text(request, "brick", NULL),
        command_text(request, "disk", NULL),         command_text(request, "repair-after", NULL),
        command_text(request, "duration", NULL),     command_truth(request, "off") ? "off" : NULL,
        command_text(request, "name", NULL),         command_text(request, "volume", NULL),
    };

    text[0] = '\0';
    for (size_t i = 0, at = 0; i < ARRAY_SIZE(parts) && at < SUMMARY_BYTES; i++)
        if (parts[i]) /* of a brick, only the address */
            at += (size_t)snprintf(text + at, SUMMARY_BYTES - at, " %.*s",
                                   (int)strcspn(parts[i], ":"), parts[i]);
}

bool admin_run(json_t *request)
{
    static json_t *last_note; /* retries would push everything else out of the history */
    char summary[SUMMARY_BYTES];

    summarize(request, summary);
    if (world_is_loud) {
        AUTO_FREE char *text = json_dumps(request, 0);
        tell("ADMIN: %s", text);
    }
    json_auto_t *reply = pool_command(request);
    json_t *note = json_sprintf("ADMIN:%s: %s", summary, command_text(reply, "message", "success"));
    (json_equal(note, last_note) ? tell : world_note)("%s", json_string_value(note));
    json_decref(last_note);
    last_note = note;
    return command_number(reply, "ret", -1) == 0;
}

void admin_wait_to_retry(uint64_t since_ns, const char *what)
{
    if (env_now_ns() > since_ns + PATIENCE_S * NS_PER_S)
        wrong("unavailable: %s never succeeds", what);
    sleep_ms(2000);
}

unsigned admin_set_count(void)
{
    return pool_volume()->brick_count / volume_set_size(pool_volume());
}

unsigned admin_server(unsigned brick)
{
    assert(brick < pool_volume()->brick_count);
    return server_of_brick(&pool_volume()->bricks[brick]);
}

static json_t *brick_name(unsigned brick)
{
    return json_sprintf("%s:%s", pool_volume()->bricks[brick].host,
                        pool_volume()->bricks[brick].path);
}

/* Puts empty disks into servers that are not in use. NULL: there are too few. */
static json_t *new_bricks(unsigned count)
{
    json_t *names = json_array();

    for (unsigned host = FIRST_SERVER; host < MANAGER && json_array_size(names) < count; host++) {
        if (server_has_volume_brick(host) || server_runs_brick(host) || !server_is_current(host))
            continue;
        disk_replace(host);
        json_array_append_new(names, server_brick_name(host));
    }
    return json_array_size(names) == count ? names : NULL;
}

bool admin_allow_clients(const char *volume)
{
    json_t *hosts = json_array();
    char address[SIM_ADDRESS_SIZE];

    for (unsigned host = FIRST_CLIENT; host < HOSTS; host++)
        json_array_append_new(hosts, json_string(sim_address(host, address)));
    return admin_run(
        json_pack("{s:s, s:s, s:o}", "command", "volume-allow", "volume", volume, "hosts", hosts));
}

void admin_create(struct shape shape, const char *const *options)
{
    json_t *pairs = json_array();

    for (; *options; options += 2)
        json_array_append_new(pairs, json_pack("[s, s]", options[0], options[1]));
    if (!admin_run(json_pack("{s:s, s:i, s:i, s:i, s:o, s:b}", "command", "volume-create",
                             shape.redundancy ? "disperse" : "replica", shape.replica, "arbiter",
                             shape.arbiter, "redundancy", shape.redundancy, "bricks",
                             new_bricks(shape.sets * shape.replica), "force", true)) ||
        !admin_run(json_pack("{s:s, s:o}", "command", "volume-set", "pairs", pairs)) ||
        !admin_allow_clients(VOLUME) || !admin_run(json_pack("{s:s}", "command", "volume-start")))
        wrong("cannot create the volume");
}

/* --- bricks ----------------------------------------------------------------------------------- */

/* "force" also lets the command go ahead while bricks are down. */
static bool add_bricks(unsigned count, unsigned replica, unsigned arbiter)
{
    json_t *names = new_bricks(count);

    return names && admin_run(json_pack("{s:s, s:i, s:i, s:o, s:b}", "command", "volume-add-brick",
                                        "replica", replica, "arbiter", arbiter, "bricks", names,
                                        "force", true));
}

bool admin_add_set(void)
{
    return add_bricks(volume_set_size(pool_volume()), 0, 0);
}

bool admin_raise_replica(unsigned replica, unsigned arbiter)
{
    return add_bricks((replica - pool_volume()->replica) * admin_set_count(), replica, arbiter);
}

bool admin_lower_replica(unsigned positions)
{
    const struct volume *volume = pool_volume();
    json_t *names = json_array();

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (positions >> i % volume->replica & 1)
            json_array_append_new(names, brick_name(i));
    return admin_run(json_pack("{s:s, s:i, s:o, s:s}", "command", "volume-remove-brick", "replica",
                               (int)volume->replica - __builtin_popcount(positions), "bricks",
                               names, "verb", "force"));
}

bool admin_replace_brick(unsigned brick)
{
    json_auto_t *names = new_bricks(1);

    return names && admin_run(json_pack("{s:s, s:o, s:O, s:b}", "command", "volume-replace-brick",
                                        "brick", brick_name(brick), "new-brick",
                                        json_array_get(names, 0), "force", true));
}

bool admin_reset_brick(unsigned brick, const char *verb)
{
    json_auto_t *name = brick_name(brick);

    return admin_run(json_pack("{s:s, s:O, s:O, s:s, s:b}", "command", "volume-reset-brick",
                               "brick", name, "new-brick", name, "verb", verb, "force", true));
}

bool admin_sideline(unsigned brick)
{
    return admin_run(json_pack("{s:s, s:[[s, o]]}", "command", "volume-set", "pairs",
                               "cluster.sideline", brick_name(brick)));
}

void admin_end_sideline(void)
{
    for (uint64_t since_ns = env_now_ns();
         !admin_run(json_pack("{s:s, s:[[s, s]]}", "command", "volume-set", "pairs",
                              "cluster.sideline", "auto"));)
        admin_wait_to_retry(since_ns, "volume set");
}

void admin_await_stop(unsigned host)
{
    for (uint64_t since_ns = env_now_ns(); server_runs_brick(host) || !server_is_current(host);)
        admin_wait_to_retry(since_ns, "stopping a brick");
}

void admin_commit_reset(unsigned brick)
{
    for (uint64_t since_ns = env_now_ns();
         brick < pool_volume()->brick_count && pool_volume()->bricks[brick].is_out;)
        if (!admin_reset_brick(brick, "commit"))
            admin_wait_to_retry(since_ns, "reset-brick commit");
}

bool admin_start_force(void)
{
    return admin_run(json_pack("{s:s, s:b}", "command", "volume-start", "force", true));
}

bool admin_remove_set(unsigned set, const char *verb)
{
    unsigned replica = volume_set_size(pool_volume());
    json_t *names = json_array();

    for (unsigned i = 0; i < replica; i++)
        json_array_append_new(names, brick_name(set * replica + i));
    return admin_run(json_pack("{s:s, s:o, s:s}", "command", "volume-remove-brick", "bricks", names,
                               "verb", verb));
}

/* --- tasks ------------------------------------------------------------------------------------ */

bool admin_rebalance(const char *verb)
{
    return admin_run(json_pack("{s:s, s:[s, s, s]}", "command", "volume-rebalance", "words", VOLUME,
                               verb, strcmp(verb, "start") == 0 ? "force" : "start"));
}

static bool await(bool (*is_over)(void), unsigned limit_s)
{
    uint64_t until_ns = env_now_ns() + limit_s * NS_PER_S;

    for (uint64_t pause_ms = 500; !is_over(); pause_ms = MIN(pause_ms * 3 / 2, 10000)) {
        if (env_now_ns() > until_ns)
            return false;
        sleep_ms(pause_ms);
    }
    return true;
}

static bool task_is_over(void)
{
    const struct paths paths = { .work_dir = (char *)(uintptr_t)disk_work_path(MANAGER) };

    return task_service_is_finished(&paths, pool_volume());
}

bool admin_await_task(unsigned limit_s)
{
    return await(task_is_over, limit_s);
}

static json_t *heal_request(const char *verb)
{
    return json_pack("{s:s, s:[s, s]}", "command", "volume-heal", "words", VOLUME, verb);
}

bool admin_heal_full(void)
{
    return admin_run(heal_request("full"));
}

/* The marks cannot always show whether a brick that was reset is needed. The administrator knows:
 * a backup is restored only when the others have everything. */
static void decide_if_asked(const json_t *row, unsigned brick)
{
    unsigned host = admin_server(brick);

    if (!command_truth(json_object_get(row, "unfilled"), "has-changes"))
        return;
    if (!disk_is_restored(host)) {
        admin_run(json_pack("{s:s, s:[s, s, o]}", "command", "volume-heal", "words", VOLUME,
                            "accept-brick", brick_name(brick)));
        return;
    }
    admin_reset_brick(brick, "start");
    if (!pool_volume()->bricks[brick].is_out)
        return;
    admin_await_stop(host);
    disk_replace(host);
    admin_commit_reset(brick);
}

bool admin_sees_healed(void)
{
    if (volume_set_size(pool_volume()) == 1)
        return true;
    json_auto_t *reply = pool_command(heal_request("info"));
    const json_t *bricks = json_object_get(reply, "bricks");
    bool is_healed = bricks != NULL;

    for (size_t i = 0; i < json_array_size(bricks); i++) {
        const json_t *brick = json_array_get(bricks, i);
        if (command_number(brick, "error", 0) == 0 &&
            json_array_size(json_object_get(brick, "entries")) == 0)
            continue;
        is_healed = false;
        AUTO_FREE char *text = world_is_loud ? json_dumps(brick, 0) : NULL;
        tell("ADMIN: heal info: %s", text);
        decide_if_asked(brick, (unsigned)i);
    }
    return is_healed;
}

bool admin_await_heal(unsigned limit_s)
{
    return await(admin_sees_healed, limit_s);
}
