/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/jobs/jobs.h"

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/health/health.h"
#include "rpc/json_fields.h"

enum {
    REPLY_MARGIN_MS = 500
};

static int row_compare(const json_t *a, const json_t *b)
{
    static const char *const keys[] = { "volume", "kind", "server", "subject" };
    int order = 0;

    for (size_t i = 0; order == 0 && i < ARRAY_SIZE(keys); i++)
        order = strverscmp(field_text(a, keys[i]), field_text(b, keys[i]));
    return order;
}

static json_t *rows_sorted(const json_t *report, const char *only)
{
    json_t *sorted = json_array();

    for_each_in(row, report, "jobs") {
        if (only && !field_is(row, "volume", only))
            continue;
        size_t place = json_array_size(sorted);
        while (place > 0 && row_compare(json_array_get(sorted, place - 1), row) > 0)
            place--;
        json_array_insert(sorted, place, row);
    }
    return sorted;
}

static void list_extend(json_t *report, const json_t *part, const char *key)
{
    json_array_extend(json_object_get(report, key), json_object_get(part, key));
}

json_t *jobs_report(struct glusterd *glusterd, const struct config *config,
                    const struct volume *only)
{
    const char *name = only ? only->name : NULL;
    json_auto_t *replies = servers_call(
        glusterd, NULL, json_pack("{s:s, s:s*}", "command", "jobs-survey", "volume", name),
        env_now_ns() + (JOBS_SURVEY_MS + REPLY_MARGIN_MS) * NS_PER_MS);
    json_auto_t *health = health_report(glusterd, name);

    if (!replies || !health)
        return NULL;
    json_t *report = json_pack("{s:[], s:[]}", "jobs", "incomplete");
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        list_extend(report, reply, "jobs");
        list_extend(report, reply, "incomplete");
        if (!field_is_known(reply, "jobs"))
            field_append(report, "incomplete",
                         json_sprintf("Server %s did not list its jobs.",
                                      field_text(reply, "host")));
    }
    list_extend(report, health, "incomplete");
    jobs_derive(report, config, health);
    field_put(report, "jobs", rows_sorted(report, name));
    return report;
}

json_t *jobs_command(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = command_text(request, "volume", NULL);
    const struct volume *only = name ? config_volume(config, name) : NULL;

    if (name && !only)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    json_t *report = jobs_report(glusterd, config, only);
    jobs_add_controls(report);
    field_put(report, "ret", json_integer(0));
    return report;
}
