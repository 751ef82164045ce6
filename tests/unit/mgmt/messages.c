/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages are those of release 0.6. Each is refused without any one of its required keys. */
#include <errno.h>

#include "../core/backends.h"
#include "mgmt/features/georep/points/messages.h"
#include "mgmt/features/placement/messages.h"
#include "rpc/georep.h"

#define ID "6ba7b810-9dad-11d1-80b4-00c04fd430c8"

/* Takes the message. All its keys are required, except "ret". */
static void keys_require(int (*parse)(json_t *message), json_t *message)
{
    json_auto_t *owned = message;

    check_equal(parse(owned), 0);
    for (void *at = json_object_iter(owned); at; at = json_object_iter_next(owned, at)) {
        const char *key = json_object_iter_key(at);
        json_auto_t *damaged = json_deep_copy(owned);
        if (strcmp(key, "ret") == 0)
            continue;
        json_object_set_new(damaged, key, json_null());
        check_equal(parse(damaged), -EBADMSG);
        json_object_del(damaged, key);
        check_equal(parse(damaged), -EBADMSG);
    }
}

static int point_parse(json_t *message)
{
    struct point_message point;

    return point_message_parse(message, &point);
}

static int role_parse(json_t *message)
{
    struct site_role role;
    const int ret = site_role_parse(message, &role);

    check(ret < 0 || (role.is_read_only && !role.primary));
    return ret;
}

static int state_parse(json_t *message)
{
    struct move_state state;
    const int ret = move_state_parse(message, &state);

    check_equal(state.is_sealed || state.is_caught_up, ret == 0);
    return ret;
}

static int former_parse(json_t *message)
{
    struct former_brick former;

    return former_brick_parse(message, &former);
}

static void a_point_without_its_failures_is_not_complete(void)
{
    json_auto_t *stored = json_pack("{s:b}", "holds-deletes", false);

    keys_require(point_parse, json_pack("{s:s, s:i, s:i, s:b}", "name", "p", "time", 1, "failures",
                                        0, "holds-deletes", false));
    check(!geo_point_is_complete(stored));
    json_object_set_new(stored, "failures", json_integer(0));
    check(geo_point_is_complete(stored));
}

static void a_site_must_state_its_role(void)
{
    keys_require(role_parse,
                 json_pack("{s:i, s:s, s:b, s:b, s:b, s:[{s:s, s:s}]}", "ret", 0, "id", ID,
                           "is-read-only", true, "is-promoting", false, "is-switching", false,
                           "sessions", "name", "v_h_s", "state", "Started"));
}

static void no_brick_moves_on_half_a_reply(void)
{
    json_auto_t *idle = json_pack("{s:i}", "ret", 0);
    struct move_state state;

    keys_require(state_parse,
                 json_pack("{s:i, s:s, s:i}", "ret", 0, "sealed-for", "0a1b2c3d", "fsid", 1));
    keys_require(state_parse,
                 json_pack("{s:i, s:b, s:b, s:b, s:b, s:b}", "ret", 0, "full", false, "in-pass",
                           false, "caught-up", true, "outrun", false, "failed", false));
    check_equal(move_state_parse(idle, &state), 0);
    check(!state.has_error && !state.is_sealed && !state.is_caught_up);
}

static void a_former_brick_has_a_volume_and_a_path(void)
{
    keys_require(former_parse, json_pack("{s:s, s:s}", "volume", "v", "path", "/disk/v-1"));
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_point_without_its_failures_is_not_complete, SIM_ONLY),
        FIBER_CASE(a_site_must_state_its_role, SIM_ONLY),
        FIBER_CASE(no_brick_moves_on_half_a_reply, SIM_ONLY),
        FIBER_CASE(a_former_brick_has_a_volume_and_a_path, SIM_ONLY),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
