/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The typed messages of recovery points and placement: what is accepted has its required fields. */
#include "mgmt/features/georep/points/messages.h"
#include "mgmt/features/placement/messages.h"
#include "rpc/georep.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *json = NULL;
    struct point_message point;
    struct former_brick former;
    struct move_state state;
    struct site_role role;
    const char *path;

    if (command_parse((const char *)data, size, &json) < 0)
        return 0;
    if (point_message_parse(json, &point) == 0)
        assert(*point.name && (point_message_is_complete(&point) == geo_point_is_complete(json) ||
                               !json_object_get(json, "failures")));
    if (site_role_parse(json, &role) == 0)
        assert(*role.id && json_is_array(role.sessions));
    if (move_state_parse(json, &state) < 0)
        assert(state.has_error && !state.is_sealed && !state.is_caught_up);
    if (former_brick_parse(json, &former) == 0)
        assert(discard_request_parse(json, &path) == 0 && path == former.path);
    return 0;
}
