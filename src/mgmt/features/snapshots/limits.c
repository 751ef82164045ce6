/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot config. The settings are where GlusterFS keeps them. */
#include <errno.h>
#include <stdio.h>

#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/schedule.h"

#define HARD_LIMIT "snap-max-hard-limit"
#define SOFT_LIMIT "snap-max-soft-limit"

enum {
    SOFT_PERCENT_DEFAULT = 90
};

static int64_t number_in(const struct option_set *set, const char *key, int64_t fallback)
{
    const char *value = option_set_get(set, key);
    int64_t number;

    return value && option_parse_int(value, &number) == 0 && number >= 0 && number <= SNAPSHOTS_MAX
               ? number
               : fallback;
}

int64_t limit_hard(const struct config *config, const struct volume *volume)
{
    return MIN(number_in(&config->options, HARD_LIMIT, SNAPSHOTS_MAX),
               number_in(&volume->others, HARD_LIMIT, SNAPSHOTS_MAX));
}

int64_t limit_soft(const struct config *config, const struct volume *volume)
{
    return limit_hard(config, volume) *
           number_in(&config->options, SOFT_LIMIT, SOFT_PERCENT_DEFAULT) / 100;
}

bool limit_is_enabled(const struct config *config, const char *key)
{
    const char *value = option_set_get(&config->options, key);
    bool is_on;

    return value && option_parse_bool(value, &is_on) == 0 && is_on;
}

static int number_put(struct operation *operation, struct option_set *set, const char *key,
                      int64_t max)
{
    const int64_t number = command_number(operation->request, key, 0);
    char text[24];

    if (!json_object_get(operation->request, key))
        return 0;
    if (number < 1 || number > max)
        return refuse(&operation->change, "Invalid %s %lld. Expected range 1 - %lld", key,
                      (long long)number, (long long)max);
    snprintf(text, sizeof(text), "%lld", (long long)number);
    return option_set_put(set, key, text);
}

static int switch_put(struct operation *operation, const char *key, const char *stored)
{
    const char *value = command_text(operation->request, key, NULL);
    struct config *next = operation->change.next;
    bool is_on;

    if (!value)
        return 0;
    if (option_parse_bool(value, &is_on) < 0)
        return refuse(&operation->change, "Please enter a valid boolean value for %s", key);
    return option_set_put(&next->options, stored, is_on ? "enable" : "disable");
}

static int config_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    const char *name = command_text(operation->request, "volume", NULL);
    struct volume *volume = name ? config_edit_volume(change->next, name) : NULL;
    struct option_set *pool = &change->next->options;

    if (name && !volume)
        return refuse(change, "Volume (%s) does not exist", name);
    int ret = number_put(operation, volume ? &volume->others : pool, HARD_LIMIT,
                         volume ? number_in(pool, HARD_LIMIT, SNAPSHOTS_MAX) : SNAPSHOTS_MAX);
    if (ret == 0 && field_is_known(operation->request, HARD_LIMIT) &&
        !limit_is_enabled(change->next, AUTO_DELETE))
        ret = schedules_check_room(change, volume);
    if (ret < 0 || volume)
        return ret;
    return number_put(operation, pool, SOFT_LIMIT, 100)
               ?: switch_put(operation, AUTO_DELETE, AUTO_DELETE)
               ?: switch_put(operation, "activate-on-create", ACTIVATE_ON_CREATE);
}

static json_t *limits_view(const struct config *config, const struct volume *only)
{
    const struct option_set *pool = &config->options;
    json_t *volumes = json_array();

    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (!only || only == volume)
            json_array_append_new(volumes,
                                  json_pack("{s:s, s:I}", "name", volume->name, "limit",
                                            (json_int_t)number_in(&volume->others, HARD_LIMIT,
                                                                  SNAPSHOTS_MAX)));
    }
    return json_pack("{s:i, s:I, s:I, s:s, s:s, s:o}", "ret", 0, "limit",
                     (json_int_t)number_in(pool, HARD_LIMIT, SNAPSHOTS_MAX), "soft-percent",
                     (json_int_t)number_in(pool, SOFT_LIMIT, SOFT_PERCENT_DEFAULT), "auto-delete",
                     option_set_get(pool, AUTO_DELETE) ?: "disable", "activate",
                     option_set_get(pool, ACTIVATE_ON_CREATE) ?: "disable", "volumes", volumes);
}

json_t *snapshot_config(const json_t *request, void *arg)
{
    OPERATION operation = operation_of(arg, request);
    AUTO(config) config = NULL;
    const struct volume *only;
    int ret = operation_edit_and_view(&operation,
                                      command_truth(request, "set") ? config_prepare : NULL,
                                      &config, &only);

    return ret < 0 ? operation_answer(&operation, ret) : limits_view(config, only);
}
