/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/georep/points/messages.h"

#include <errno.h>

#include "core/uuid.h"
#include "rpc/json_fields.h"

int point_message_parse(json_t *message, struct point_message *ret_point)
{
    struct point_message point = { 0 };

    if (json_unpack(message, "{s:s, s:I, s:I, s:b, s?o, s?o, s?o}", "name", &point.name, "time",
                    &point.time_s, "failures", &point.failures, "holds-deletes",
                    &point.holds_deletes, "primary-position", &point.primary_position,
                    "secondary-position", &point.secondary_position, "options", &point.options) < 0)
        return -EBADMSG;
    if (!*point.name || point.failures < 0)
        return -EBADMSG;
    *ret_point = point;
    return 0;
}

bool point_message_is_complete(const struct point_message *point)
{
    return point->failures == 0 && !point->holds_deletes;
}

int site_role_parse(json_t *reply, struct site_role *ret_role)
{
    struct site_role role = { 0 };
    const char *text;
    gfid_t id;

    if (json_unpack(reply, "{s:s, s?s, s?s, s?s, s:b, s:b, s:o, s:b, s?o}", "id", &role.id,
                    "primary", &role.primary, "former-primary", &role.former_primary, "unsent",
                    &role.unsent, "is-read-only", &role.is_read_only, "is-promoting",
                    &role.is_promoting, "sessions", &role.sessions, "is-switching",
                    &role.is_switching, "promotion", &role.promotion) < 0 ||
        gfid_parse(role.id, &id) < 0 || !json_is_array(role.sessions))
        return -EBADMSG;
    for_each_in(session, reply, "sessions")
        if (json_unpack(session, "{s:s, s:s}", "name", &text, "state", &text) < 0)
            return -EBADMSG;
    *ret_role = role;
    return 0;
}
