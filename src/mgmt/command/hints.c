/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/hints.h"

#include <stdlib.h>
#include <string.h>

#include "core/nearest.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/feature.h"
#include "mgmt/pool/pool.h"

void hint_offer(struct nearest *nearest, const char *name)
{
    nearest_offer(nearest, name, strlen(name));
}

json_t *hint_suggestion(const struct nearest *nearest)
{
    return nearest->name[0] && strcmp(nearest->name, nearest->typed) != 0
               ? json_sprintf("did you mean %s?", nearest->name)
               : NULL;
}

bool hint_is_about_missing(const char *message)
{
    return strstr(message, "does not exist") || strstr(message, "Failed to find :");
}

static json_t *volume_hint(const struct config *config, const char *name)
{
    struct nearest nearest = { .typed = name };

    for (unsigned i = 0; i < config->volume_count; i++)
        hint_offer(&nearest, config->volumes[i]->name);
    return hint_suggestion(&nearest);
}

static json_t *snapshot_hint(const struct config *config, const char *name)
{
    AUTO(snapshot) records = snapshots_all(config, SNAPSHOT_READY);
    AUTO(snapshot) exact = snapshot_named(config, name);
    struct nearest nearest = { .typed = name };

    for_each_snapshot(record, exact ? NULL : records)
        hint_offer(&nearest, record->name);
    return hint_suggestion(&nearest);
}

/* A volume or an action stands in the place of the snapshot. */
static json_t *repair_hint(const struct config *config, const char *name)
{
    if (config_volume(config, name))
        return json_sprintf("did you mean 'snapshot repair volume %s'?", name);
    if (strcmp(name, "status") == 0 || strcmp(name, "plan") == 0 || strcmp(name, "stop") == 0)
        return json_sprintf("did you mean 'snapshot repair all %s'?", name);
    return snapshot_hint(config, name);
}

/* Bricks have similar names, and the commands that take one are not for a guess. */
static json_t *brick_hint(const struct volume *volume, const char *message)
{
    if (!strstr(message, "Incorrect brick") && !strstr(message, "No such brick") &&
        !strstr(message, "does not exist in volume"))
        return NULL;
    return json_sprintf("'gluster volume info %s' lists its bricks.", volume->name);
}

static json_t *value_hint(const char *key, const char *value)
{
    const struct volume_option *option = key && value ? volume_option_find(key) : NULL;
    char buffer[QUANTITY_TEXT_SIZE], error[OPTION_ERROR_SIZE];
    static const char *const forms[OPT_STR] = {
        [OPT_BOOL] = "on or off",
        [OPT_INT] = "a whole number",
        [OPT_SIZE] = SIZE_FORMS,
        [OPT_PERCENT] = PERCENT_FORMS,
        [OPT_PERCENT_OR_SIZE] = (PERCENT_FORMS ", or " SIZE_FORMS),
        [OPT_TIME] = DURATION_FORMS,
    };

    if (!option || option->type->type >= OPT_STR || !forms[option->type->type] ||
        option_validate(&(struct option){ .type = option->type->type }, key,
                        volume_option_respell(key, value, buffer), error) == 0)
        return NULL;
    return json_sprintf("%s takes %s.", option->key,
                        forms[option->unit_ns ? OPT_TIME : option->type->type]);
}

/* For the ID of a volfile that a mount did not get: VOLUME or snaps/NAME/VOLUME. */
static json_t *mount_hint(const struct config *config, const char *id)
{
    id += strspn(id, "/");
    const bool is_snapshot = strncmp(id, "snaps/", strlen("snaps/")) == 0;
    id += is_snapshot ? strlen("snaps/") : 0;
    AUTO_FREE char *name = strndup(id, strcspn(id, is_snapshot ? "/" : "/."));
    if (!name || (!is_snapshot && config_volume(config, name)))
        return NULL;
    AUTO(snapshot) record = snapshot_named(config, name);
    if (record && record->active != ANSWER_YES)
        return json_sprintf("run 'gluster snapshot activate %s' first.", name);
    if (record)
        return json_sprintf("did you mean /snaps/%s/%s?", name, record->volume);
    json_auto_t *other = (is_snapshot ? snapshot_hint : volume_hint)(config, name);
    return json_sprintf("there is no such %s%s%s", is_snapshot ? "snapshot" : "volume",
                        other ? "; " : ".", json_string_value(other) ?: "");
}

static json_t *hint_find(const struct config *config, const json_t *request, const char *message)
{
    const char *name = field(request, "volume");
    const struct volume *volume = config_volume(config, name);
    const bool is_missing = hint_is_about_missing(message);
    json_t *hint = NULL;

    if (field_is(request, "command", "getspec"))
        return mount_hint(config, field(request, "key"));
    if (is_missing && *name && !volume && strcmp(name, "all") != 0)
        return volume_hint(config, name);
    if (is_missing && field_is(request, "verb", "repair"))
        return repair_hint(config, field(request, "name"));
    if (is_missing && field_is(request, "command", "snapshot"))
        return snapshot_hint(config, command_text(request, "snapshot", field(request, "name")));
    for_each_feature(feature)
        if (feature->hint && (hint = feature->hint(config, request, message)))
            return hint;
    if (volume && volume->type == VOLUME_DISTRIBUTE && strstr(message, "daemon is disabled"))
        return json_sprintf("volume %s has no replicas to heal from.", name);
    for_each_in(pair, request, "pairs")
        hint = hint
                   ?: value_hint(json_string_value(json_array_get(pair, 0)),
                                 json_string_value(json_array_get(pair, 1)));
    return hint || !volume ? hint : brick_hint(volume, message);
}

json_t *hint_add(struct glusterd *glusterd, const json_t *request, json_t *reply)
{
    if (field_number(reply, "ret") >= 0)
        return reply;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *hint = hint_find(config, request, field(reply, "message"));
    if (hint)
        field_put(reply, "hint", hint);
    return reply;
}
