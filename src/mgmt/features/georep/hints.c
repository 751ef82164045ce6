/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a refused `volume geo-replication` may have meant. */
#include "mgmt/command/hints.h"

#include "mgmt/features/georep/georep.h"
#include "rpc/json_fields.h"

static json_t *session_hint(const struct volume *volume, const json_t *request)
{
    json_auto_t *sessions = geo_sessions(volume);
    json_auto_t *typed = json_sprintf("%s::%s", field_text(request, "host"),
                                      field_text(request, "secondary"));
    struct nearest nearest = { .typed = json_string_value(typed) ?: "" };

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        json_auto_t *name = json_sprintf("%s::%s", field_text(session, "host"),
                                         field_text(session, "secondary"));
        hint_offer(&nearest, json_string_value(name) ?: "");
    }
    return hint_suggestion(&nearest);
}

json_t *geo_hint(const struct config *config, const json_t *request, const char *message)
{
    const struct volume *volume = config_volume(config, field_text(request, "volume"));

    if (!volume || !field_is(request, "command", "geo-replication"))
        return NULL;
    if (hint_is_about_missing(message) && !field_is(request, "verb", "create"))
        return session_hint(volume, request);
    return *field_text(request, "key") ? geo_config_hint(field_text(request, "key")) : NULL;
}
