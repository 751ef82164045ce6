/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/messages.h"

#include <errno.h>
#include <stdio.h>

#include "rpc/json_fields.h"

static void error_set(struct move_state *state, const char *text)
{
    state->has_error = true;
    snprintf(state->error, sizeof(state->error), "%s", text);
}

static int seal_parse(json_t *reply, struct move_state *state)
{
    const char *outage;

    if (json_unpack(reply, "{s:s, s:I}", "sealed-for", &outage, "fsid", &state->fsid) < 0 ||
        snprintf(state->sealed_for, DISK_ID_SIZE, "%s", outage) >= DISK_ID_SIZE)
        return -EBADMSG;
    state->is_sealed = true;
    return 0;
}

static int progress_parse(json_t *reply, struct move_state *state)
{
    static const char *const keys[] = { "full",   "in-pass", "caught-up", "outrun",
                                        "failed", "message", "fsid" };
    const char *error = NULL;
    bool has_begun = false;

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        has_begun |= json_object_get(reply, keys[i]) != NULL;
    if (has_begun &&
        json_unpack(reply, "{s:b, s:b, s:b, s:b, s:b, s?s}", "full", &state->is_full, "in-pass",
                    &state->is_in_pass, "caught-up", &state->is_caught_up, "outrun",
                    &state->is_outrun, "failed", &state->has_failed, "message", &error) < 0)
        return -EBADMSG;
    if (error)
        error_set(state, error);
    return 0;
}

int move_state_parse(json_t *reply, struct move_state *ret_state)
{
    int ret = 0;

    *ret_state = (struct move_state){ 0 };
    if (command_number(reply, "ret", -1) != 0)
        error_set(ret_state, command_text(reply, "message", "its server does not reply"));
    else if (json_object_get(reply, "sealed-for"))
        ret = seal_parse(reply, ret_state);
    else
        ret = progress_parse(reply, ret_state);
    if (ret < 0) {
        *ret_state = (struct move_state){ 0 };
        error_set(ret_state, "its server has sent an invalid reply");
    }
    return ret;
}

int former_brick_parse(json_t *row, struct former_brick *ret_former)
{
    struct former_brick former;

    if (json_unpack(row, "{s:s, s:s}", "volume", &former.volume, "path", &former.path) < 0 ||
        !*former.volume || *former.path != '/')
        return -EBADMSG;
    *ret_former = former;
    return 0;
}

int discard_request_parse(const json_t *request, const char **ret_path)
{
    *ret_path = field_text(request, "path");
    return **ret_path == '/' ? 0 : -EBADMSG;
}
