/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The mounts and other programs that are connected to bricks, and the keys that they use. */
#include "mgmt/command/ask.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/secure/secure.h"
#include "rpc/json_fields.h"

enum {
    SWITCH_WAIT_S = 4, /* for the mounts of a host that has just joined, or just unmounted */
    POLL_MS = 250,
    LIST_LIMIT_MS = 2000,
    NAMED_MAX = 20,
};

static json_t *request_new(void)
{
    return json_pack("{s:s, s:s}", "command", "status", "view", "clients");
}

static json_t *program_of(const json_t *connection, const char *volume)
{
    const char *peer = field_text(connection, "hostname"), *port = strrchr(peer, ':');

    return json_pack("{s:s, s:s%, s:I, s:s, s:s, s:s, s:b}", "volume", volume, "address", peer,
                     port ? (size_t)(port - peer) : strlen(peer), "pid",
                     field_number(connection, "pid"), "kind", field_text(connection, "kind"),
                     "version", field_text(connection, "version"), "key",
                     field_text(connection, "key"), "keyless",
                     command_truth(connection, "keyless"));
}

/* Takes the bricks' replies. Returns {programs: [..]}, with each of them once. */
static json_t *programs_of(json_t *replies)
{
    json_auto_t *all = json_pack("{s:o}", "replies", replies), *seen = json_object();
    json_t *found = json_pack("{s:[]}", "programs");

    for_each_in(reply, all, "replies")
        for_each_in(connection, reply, "clients") {
            json_auto_t *program = program_of(connection, field_text(reply, "volume"));
            AUTO_FREE char *text = json_dumps(program, JSON_COMPACT);
            if (!text || field_is_known(seen, text))
                continue;
            field_put(seen, text, json_true());
            field_append(found, "programs", TAKE(program));
        }
    return found;
}

static json_t *programs_describe(struct glusterd *glusterd, program_match_fn *matches,
                                 const void *arg)
{
    json_auto_t *found = programs_of(bricks_survey(glusterd, NULL, request_new()));
    json_t *lines = NULL;
    unsigned count = 0;

    for_each_in(program, found, "programs") {
        if (!matches(program, arg))
            continue;
        json_auto_t *earlier = lines;
        if (count++ == NAMED_MAX)
            return json_sprintf("%s\n  and more", json_string_value(earlier) ?: "");
        lines = json_sprintf("%s\n  %s (pid %lld, volume %s)", json_string_value(earlier) ?: "",
                             field_text(program, "address"), field_number(program, "pid"),
                             field_text(program, "volume"));
    }
    return lines;
}

json_t *programs_await_none(struct glusterd *glusterd, program_match_fn *matches, const void *arg)
{
    const uint64_t until_ns = env_now_ns() + SWITCH_WAIT_S * NS_PER_S;

    for (;; env_sleep(POLL_MS * NS_PER_MS)) {
        json_auto_t *lines = programs_describe(glusterd, matches, arg);
        if (!lines || env_now_ns() >= until_ns)
            return TAKE(lines);
    }
}

/* --- for reports, which must not wait for each volume in turn --------------------------------- */

static json_t *volume_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    return bricks_ask_all(inquiry->glusterd, volume, ALL_BRICKS, request_new(), inquiry->until_ns);
}

static bool is_any(const struct volume *volume)
{
    (void)volume;
    return true;
}

json_t *programs_hosts(struct glusterd *glusterd, const struct config *config)
{
    AUTO(config) served = served_config(config);
    const struct inquiry inquiry = inquiry_of(glusterd, served, NULL, LIST_LIMIT_MS);
    json_auto_t *answers = inquiry_volumes(&inquiry, is_any, volume_ask);
    json_t *hosts = json_object(), *replies = json_array();

    for (void *at = json_object_iter(answers); at; at = json_object_iter_next(answers, at))
        json_array_extend(replies, json_object_iter_value(at));
    json_auto_t *found = programs_of(replies);
    for_each_in(program, found, "programs") {
        const char *key = field_text(program, "key");
        json_t *address = json_object_get(program, "address");
        bool is_new = *key;
        for_each_in(known, hosts, key)
            is_new &= !json_equal(known, address);
        if (is_new && !field_is_known(hosts, key))
            field_put(hosts, key, json_array());
        if (is_new)
            field_append(hosts, key, json_incref(address));
    }
    return hosts;
}

json_t *snapshot_programs_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    if (secure_state(inquiry->config) != POOL_PERMISSIVE)
        return NULL;
    AUTO(config) served = served_config(inquiry->config);
    json_t *replies = json_array(), *rows = json_array();
    for (unsigned i = 0; i < served->volume_count; i++) {
        const struct volume *snapshot = served->volumes[i];
        if (!volume_is_snapshot(snapshot) || snapshot->status != VOLUME_STARTED ||
            strcmp(volume_origin_name(snapshot), volume->name) != 0)
            continue;
        json_auto_t *more = volume_ask(inquiry, snapshot);
        json_array_extend(replies, more);
    }
    json_auto_t *found = programs_of(replies);
    for_each_in(program, found, "programs")
        if (command_truth(program, "keyless"))
            json_array_append_new(rows, json_pack("{s:s, s:I, s:s}", "address",
                                                  field_text(program, "address"), "pid",
                                                  field_number(program, "pid"), "version",
                                                  field_text(program, "version")));
    return json_pack("{s:o}", "keyless-on-snapshots", rows);
}
