/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/command_events.h"

#include <string.h>

#include "mgmt/command/servers.h"
#include "mgmt/features/events/events.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"

enum {
    NOTE_LIMIT_S = 2
};

/* Commands that only look, or have events of their own. Any other is recorded. */
static const struct {
    const char *command;
    const char *verbs[8]; /* none: all */
} exempt[] = {
    { "volume-create", { 0 } },
    { "volume-stop", { 0 } },
    { "volume-delete", { 0 } },
    { "volume-status", { 0 } },
    { "volume-set", { 0 } },
    { "volume-reset", { 0 } },
    { "volume-add-brick", { 0 } },
    { "volume-remove-brick", { 0 } },
    { "volume-replace-brick", { 0 } },
    { "volume-reset-brick", { "start" } },
    { "volume-rebalance", { 0 } },
    { "volume-statedump", { 0 } },
    { "volume-profile", { 0 } },
    { "volume-top", { 0 } },
    { "volume-heal", { "info", "statistics", "progress", "enable", "disable" } },
    { "volume-modernize", { "show" } },
    { "volume-trash", { "list" } },
    { "volume-quota", { "list", "list-objects" } },
    { "snapshot", { "list", "info", "status", "diff", "create", "delete", "restore" } },
    { "geo-replication", { "status", "check" } },
    { "peer-detach", { 0 } },
    { "pool-restart", { "status" } },
    { "pool-secure", { "status" } },
    { "uuid-get", { 0 } },
    { "get-state", { 0 } },
};

static const char *word_at(const json_t *request, size_t index)
{
    return json_string_value(json_array_get(json_object_get(request, "words"), index)) ?: "";
}

static bool is_exempt(const json_t *request, const char *verb)
{
    for (size_t i = 0; i < ARRAY_SIZE(exempt); i++) {
        if (!field_is(request, "command", exempt[i].command))
            continue;
        for (const char *const *known = exempt[i].verbs; *known; known++)
            if (strcmp(*known, verb) == 0)
                return true;
        return !exempt[i].verbs[0];
    }
    return false;
}

/* Some verbs show or change, depending on what follows them. */
static bool needs_event(const json_t *request, const json_t *reply)
{
    const char *verb = command_text(request, "verb", word_at(request, 1));

    if (field_is(request, "command", "volume-start"))
        return command_truth(request, "force");
    if (field_is(request, "command", "pool-adopt"))
        return *field_text(request, "side");
    if (field_is(request, "command", "peer-probe"))
        return !field_is_known(reply, "note");
    if (strcmp(verb, "config") == 0)
        return command_truth(request, "set") || command_truth(request, "resets") ||
               field_is_known(request, "value");
    if (strcmp(verb, "schedule") == 0)
        return *field_text(request, "name");
    if (strcmp(verb, "points") == 0)
        return field_is_known(request, "keep");
    if (strcmp(verb, "repair") == 0)
        return field_is(request, "action", "start") || field_is(request, "action", "stop");
    if (strcmp(verb, "scrub") == 0)
        return !field_is(request, "value", "status");
    if (strcmp(verb, "quarantine") == 0)
        return strcmp(word_at(request, 2), "list") != 0;
    return !is_exempt(request, verb);
}

void command_event_record(struct glusterd *glusterd, const json_t *request, const json_t *reply)
{
    const char *line = field_text(request, "line");
    char server[MEMBER_NAME_SIZE];

    if (!glusterd->events || !*line || command_number(reply, "ret", -1) != 0 ||
        !needs_event(request, reply))
        return;
    /* Any host may read the history, and the value of an ssh setting may hold a password. */
    const char *key = strstr(line, " config ssh");
    const char *end = key ? strchrnul(key + strlen(" config "), ' ') : strchrnul(line, '\0');
    const char *volume = command_text(request, "volume",
                                      command_text(json_object_get(reply, "snapshot"), "volume",
                                                   NULL));
    json_t *step = json_pack("{s:s, s:s*, s:s, s:s%, s:s}", "command", "events-note", "volume",
                             volume, "subject", field_text(request, "command"), "text", line,
                             (size_t)(end - line), "origin", events_server_name(glusterd, server));
    json_decref(servers_call(glusterd, NULL, step, env_now_ns() + NOTE_LIMIT_S * NS_PER_S));
}

json_t *command_event_here(const json_t *request, void *arg)
{
    json_t *event = event_new("COMMAND_RUN", command_text(request, "volume", NULL),
                              field_text(request, "subject"), "'gluster %s' was run on %s.",
                              field_text(request, "text"), field_text(request, "origin"));

    events_record(arg, json_pack("[o]", event));
    return command_ok();
}
