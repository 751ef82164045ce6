/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/brick_steps.h"

#include <errno.h>
#include <stdio.h>

#include "mgmt/base/fs_detail.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/served.h"
#include "mgmt/process/services/services.h"

enum {
    SERVICES_LIMIT_S = 25
};

/* The caller waits a little longer than the step, to hear why it failed. */
#define REPLY_MARGIN_NS (5 * NS_PER_S)

static json_int_t limit_ms_of(uint64_t until_ns)
{
    const uint64_t now_ns = env_now_ns();

    return (json_int_t)((MAX(until_ns, now_ns) - now_ns) / NS_PER_MS);
}

static uint64_t until_ns_of(const json_t *request)
{
    return env_now_ns() + (uint64_t)command_number(request, "limit-ms", 0) * NS_PER_MS;
}

static struct volume *volume_requested(struct glusterd *glusterd, const json_t *request)
{
    AUTO(config) config = pool_get(glusterd->pool);

    return served_volume(config, command_text(request, "volume", ""));
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* The volume, with only the brick that the request names, if it names one. NULL: no memory. */
static struct volume *volume_narrow(const struct volume *whole, const json_t *request)
{
    const char *path = command_text(request, "only-path", NULL);
    const gfid_t node = uuid_field(request, "only-node");
    struct volume *volume = path ? volume_copy(whole) : volume_ref(whole);

    for (unsigned i = path && volume ? volume->brick_count : 0; i-- > 0;)
        if (strcmp(volume->bricks[i].path, path) != 0 ||
            !gfid_equal(&volume->bricks[i].node, &node))
            volume_drop_brick(volume, i);
    return volume;
}

json_t *bricks_wait_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(volume) whole = volume_requested(glusterd, request);
    AUTO(volume) volume = whole ? volume_narrow(whole, request) : NULL;
    char error[BRICKS_ERROR_SIZE] = "";

    if (!volume)
        return whole ? NULL : command_ok();
    if (command_truth(request, "kick")) {
        bricks_kick(glusterd->bricks, volume);
        services_kick(glusterd->services);
    }
    int ret = bricks_wait(glusterd->bricks, volume, until_ns_of(request), error);
    if (ret < 0)
        return command_error(-1, -ret, "%s", error);
    if (command_truth(request, "services"))
        services_wait(glusterd->services, volume, env_now_ns() + SERVICES_LIMIT_S * NS_PER_S);
    return command_ok();
}

static int wait_everywhere(struct glusterd *glusterd, json_t *request, uint64_t until_ns,
                           char error[BRICKS_ERROR_SIZE])
{
    json_object_set_new(request, "command", json_string("bricks-wait"));
    json_object_set_new(request, "limit-ms", json_integer(limit_ms_of(until_ns)));
    json_auto_t *replies = servers_call(glusterd, NULL, request, until_ns + REPLY_MARGIN_NS);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (command_number(reply, "ret", -1) == 0 || command_truth(reply, "unreachable"))
            continue;
        snprintf(error, BRICKS_ERROR_SIZE, "%s", command_text(reply, "message", ""));
        return -(uint8_t)command_number(reply, "errno", 0) ?: -EIO;
    }
    return replies ? 0 : -ENOMEM;
}

int servers_wait_bricks(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns,
                        char error[BRICKS_ERROR_SIZE])
{
    return wait_everywhere(glusterd, json_pack("{s:s}", "volume", volume->name), until_ns, error);
}

int servers_wait_brick(struct glusterd *glusterd, const struct volume *volume, unsigned index,
                       uint64_t until_ns, char error[BRICKS_ERROR_SIZE])
{
    assert(index < volume->brick_count);
    json_t *request = json_pack("{s:s, s:s, s:o}", "volume", volume->name, "only-path",
                                volume->bricks[index].path, "only-node",
                                uuid_to_json(&volume->bricks[index].node));

    return wait_everywhere(glusterd, request, until_ns, error);
}

int servers_wait_volume(struct glusterd *glusterd, const struct volume *volume, bool must_kick,
                        uint64_t until_ns, char error[BRICKS_ERROR_SIZE])
{
    json_t *request = json_pack("{s:s, s:b, s:b}", "volume", volume->name, "kick", must_kick,
                                "services", true);

    return wait_everywhere(glusterd, request, until_ns, error);
}

/* --- status ----------------------------------------------------------------------------------- */

/* Bricks go by path: their positions may differ while a change spreads. */
json_t *bricks_state_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO(volume) volume = volume_requested(glusterd, request);
    json_t *states = json_object();

    for (unsigned i = 0; volume && i < volume->brick_count; i++) {
        struct brick_state state = { .pid = -1 };
        bricks_state(glusterd->bricks, volume, i, &state);
        if (state.is_online && gfid_equal(&volume->bricks[i].node, &config->node))
            json_object_set_new(states, volume->bricks[i].path,
                                json_pack("{s:b, s:i, s:i}", "online", true, "port", state.port,
                                          "pid", (int)state.pid));
    }
    return json_pack("{s:i, s:o}", "ret", 0, "bricks", states);
}

static json_t *state_in(const json_t *replies, const struct brick *brick)
{
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const gfid_t node = uuid_field(reply, "node");
        if (!gfid_equal(&node, &brick->node))
            continue;
        if (command_truth(reply, "unreachable"))
            return json_null();
        json_t *state = json_object_get(json_object_get(reply, "bricks"), brick->path);
        if (state)
            return json_incref(state);
    }
    return json_pack("{s:b, s:i, s:i}", "online", false, "port", 0, "pid", -1);
}

json_t *servers_brick_states(struct glusterd *glusterd, const struct volume *volume)
{
    json_t *request = json_pack("{s:s, s:s}", "command", "bricks-state", "volume", volume->name);
    json_auto_t *replies = servers_call(glusterd, volume, request,
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_t *states = json_array();

    for (unsigned i = 0; i < volume->brick_count; i++)
        json_array_append_new(states, state_in(replies, &volume->bricks[i]));
    return states;
}

/* --- requests for one brick ------------------------------------------------------------------- */

json_t *brick_ask_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(volume) volume = volume_requested(glusterd, request);
    int index = volume ? volume_find_brick(volume, command_text(request, "brick", "")) : -ENOENT;
    json_t *reply = NULL;

    if (index >= 0) /* a failure shows as a missing value */
        (void)bricks_ask(glusterd->bricks, volume, (unsigned)index,
                         json_object_get(request, "request"), until_ns_of(request), &reply);
    return json_pack("{s:i, s:o*}", "ret", 0, "value", reply);
}

json_t *brick_detail_here(const json_t *request, void *arg)
{
    (void)arg;
    return json_pack("{s:i, s:o*}", "ret", 0, "value",
                     fs_detail(command_text(request, "path", ""), until_ns_of(request)));
}

static json_t *value_from(struct glusterd *glusterd, const struct brick *brick, json_t *request,
                          uint64_t until_ns)
{
    json_object_set_new(request, "limit-ms", json_integer(limit_ms_of(until_ns)));
    json_auto_t *reply = server_call(glusterd, &brick->node, request, until_ns + REPLY_MARGIN_NS);

    return json_incref(json_object_get(reply, "value"));
}

json_t *server_ask_brick(struct glusterd *glusterd, const struct volume *volume, unsigned index,
                         const json_t *request, uint64_t until_ns)
{
    const struct brick *brick = &volume->bricks[index];
    json_t *step = json_pack("{s:s, s:s, s:s++, s:O}", "command", "brick-ask", "volume",
                             volume->name, "brick", brick->host, ":", brick->path, "request",
                             request);

    return value_from(glusterd, brick, step, until_ns);
}

json_t *server_brick_detail(struct glusterd *glusterd, const struct brick *brick, uint64_t until_ns)
{
    json_t *step = json_pack("{s:s, s:s}", "command", "brick-detail", "path", brick->path);

    return value_from(glusterd, brick, step, until_ns);
}
