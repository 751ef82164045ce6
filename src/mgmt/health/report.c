/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Joins the servers' surveys into the health report. */
#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/feature.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/health.h"
#include "mgmt/health/inquiry.h"
#include "mgmt/health/report_volume.h"
#include "mgmt/health/survey.h"
#include "mgmt/pool/peers.h"
#include "rpc/json_fields.h"

enum {
    REPORT_LIMIT_MS = 850,
    BRICKS_IN_LIMIT = 20, /* on one server; each further one adds time */
    BRICK_MS = 30,
    REPORT_LIMIT_MAX_MS = 8000,
};

static json_t *list_in(const json_t *survey, const char *key)
{
    json_t *list = json_object_get(survey, key);

    return json_is_array(list) ? json_incref(list) : json_array();
}

/* The heal daemon has a row for each volume. */
static long long outdated_daemons(const json_t *server)
{
    json_auto_t *pids = json_object();
    char pid[24];

    for_each_in(daemon, server, "daemons") {
        snprintf(pid, sizeof(pid), "%lld", field_number(daemon, "pid"));
        if (command_truth(daemon, "outdated"))
            field_put(pids, pid, json_true());
    }
    return (long long)json_object_size(pids);
}

/* By UUID, because two servers can have one name. The rows are in the order of the bricks. */
static void bricks_count(json_t *row, const json_t *volume, const struct config *config)
{
    const struct brick *configured = config_volume(config, field_text(volume, "name"))->bricks;
    const gfid_t node = uuid_field(row, "uuid");

    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks") {
            if (!gfid_equal(&configured++->node, &node))
                continue;
            field_add(row, "bricks", !field_is(brick, "state", "stopped"));
            field_add(row, "bricks-up", field_is(brick, "state", "up"));
            field_add(row, "outdated-processes", command_truth(brick, "outdated"));
        }
}

static json_t *server_row(const json_t *report, const struct config *config, const char *uuid,
                          const json_t *survey, bool is_local)
{
    json_t *row = json_pack("{s:s, s:s, s:b, s:s, s:O?, s:O?, s:b, s:O?, s:i, s:i, s:i, s:o, s:o}",
                            "name", field_text(survey, "name"), "uuid", uuid, "local", is_local,
                            "state", field_text(survey, "state"), "version",
                            json_object_get(survey, "version"), "commit",
                            json_object_get(survey, "commit"), "outdated",
                            command_truth(survey, "outdated"), "clock-offset-ms",
                            json_object_get(survey, "clock-offset-ms"), "bricks", 0, "bricks-up", 0,
                            "outdated-processes", 0, "daemons", list_in(survey, "daemons"),
                            "certificates", list_in(survey, "certificates"));

    field_put(row, "state-free", json_incref(json_object_get(survey, "state-free")));
    field_put(row, "changes-behind", json_integer(field_number(survey, "changes-behind")));
    if (field_is_known(survey, "identity-error"))
        field_put(row, "identity-error", json_string(field_text(survey, "identity-error")));
    field_put(row, "link", json_incref(json_object_get(survey, "link")));
    field_add(row, "outdated-processes", outdated_daemons(row));
    field_add(row, "outdated-processes", field_number(survey, "outdated-snapshot-bricks"));
    for_each_in(volume, report, "volumes")
        bricks_count(row, volume, config);
    return row;
}

/* By name, with s9 before s10. */
static void server_insert(json_t *report, json_t *row)
{
    size_t place = 0;

    for_each_in(other, report, "servers")
        place += strverscmp(field_text(other, "name"), field_text(row, "name")) <= 0;
    json_array_insert_new(json_object_get(report, "servers"), place, row);
}

static json_t *report_join(struct glusterd *glusterd, const struct config *config,
                           const struct volume *only, unsigned limit_ms, struct tolerance tolerance)
{
    const struct inquiry inquiry = inquiry_of(glusterd, config, only, limit_ms);
    json_auto_t *surveys = surveys_collect(glusterd, config, only, limit_ms, tolerance);
    const json_t *own = survey_of(surveys, &config->node);

    if (!surveys)
        return NULL;
    json_t *report = json_pack("{s:s, s:I, s:s, s:b, s:n, s:[], s:[], s:[], s:[]}", "status",
                               "healthy", "time", (json_int_t)env_wallclock().tv_sec, "server",
                               field_text(own, "name"), "quorum",
                               config_is_alone(config) || peers_may_commit(glusterd->peers) == 0,
                               "restart", "findings", "incomplete", "servers", "volumes");
    for (unsigned i = 0; i < config->volume_count; i++)
        if (!only || only == config->volumes[i])
            report_add_volume(report, config, config->volumes[i], surveys);
    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at)) {
        const json_t *survey = json_object_iter_value(at);
        server_insert(report,
                      server_row(report, config, json_object_iter_key(at), survey, survey == own));
        if (field_is(survey, "state", "slow"))
            field_append(report, "incomplete",
                         json_sprintf("Server %s did not reply in time.",
                                      field_text(survey, "name")));
    }
    for_each_feature(feature)
        if (feature->report)
            feature->report(&inquiry, surveys, report);
    if (field_count(report, "volumes") != (only ? 1 : config->volume_count) ||
        field_count(report, "servers") != json_object_size(surveys))
        json_decref(TAKE(report)); /* no memory: a report with holes would look too good */
    return report;
}

/* A server that has more to ask is not slow. */
static unsigned limit_ms_of(const struct config *config, const struct volume *only)
{
    unsigned counts[MEMBERS_MAX] = { 0 }, most = BRICKS_IN_LIMIT;

    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        for (unsigned j = 0; (!only || only == volume) && j < volume->brick_count; j++) {
            const struct member *member = members_find(&config->members, &volume->bricks[j].node);
            const unsigned count = ++counts[member ? member - config->members.list : 0];
            most = MAX(most, count);
        }
    }
    return MIN(REPORT_LIMIT_MS + (most - BRICKS_IN_LIMIT) * BRICK_MS, REPORT_LIMIT_MAX_MS);
}

json_t *health_gather(struct glusterd *glusterd, const struct config *config,
                      const struct volume *only, unsigned limit_ms)
{
    return report_join(glusterd, config, only, MAX(limit_ms, limit_ms_of(config, only)),
                       (struct tolerance){ 0 });
}

static json_t *report_make(struct glusterd *glusterd, const char *volume,
                           struct tolerance tolerance)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *only = volume ? config_volume(config, volume) : NULL;

    if (volume && !only)
        return NULL;
    struct inquiry inquiry = inquiry_of(glusterd, config, only, limit_ms_of(config, only));
    inquiry.is_routine = tolerance.is_routine;
    struct inquiries *inquiries = inquiries_start(&inquiry, tolerance.age_max_ms);
    json_t *report = report_join(glusterd, config, only, inquiry.limit_ms, tolerance);
    inquiries_finish(inquiries, report);
    for_each_feature(feature)
        if (report && feature->conclude)
            feature->conclude(report);
    if (report)
        findings_add(report, config);
    return report;
}

json_t *health_report(struct glusterd *glusterd, const char *volume)
{
    return report_make(glusterd, volume, (struct tolerance){ 0 });
}

json_t *health_report_recent(struct glusterd *glusterd, struct tolerance tolerance)
{
    return report_make(glusterd, NULL, tolerance);
}

json_t *health_command(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *volume = command_text(request, "volume", NULL);

    if (volume && !config_volume(config, volume))
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", volume);
    json_t *report = health_report(glusterd, volume);
    field_put(report, "ret", json_integer(0));
    return report;
}
