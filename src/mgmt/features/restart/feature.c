/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of `pool can-stop` and `pool restart`. */
#include "mgmt/feature.h"

#include "mgmt/features/restart/maintenance.h"
#include "mgmt/features/restart/restart_state.h"
#include "mgmt/health/inquiry.h"
#include "mgmt/health/job_rows.h"
#include "mgmt/health/survey.h"
#include "rpc/json_fields.h"

static void survey_add(struct survey *survey, json_t *reply)
{
    field_put(reply, "restart", restart_state_read(survey->glusterd, survey->config));
}

static void report_add(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at)) {
        const json_t *survey = json_object_iter_value(at);
        if (field_is_known(survey, "restart"))
            field_put(report, "restart",
                      json_pack("{s:I, s:i}", "done",
                                (json_int_t)json_object_size(json_object_get(survey, "restart")),
                                "servers", MAX(inquiry->config->members.count, 1)));
    }
}

/* `gluster` asks for one step after the other, and may have been interrupted. */
static void jobs_add(json_t *list, const struct config *config, const json_t *report)
{
    const json_t *restart = json_object_get(report, "restart");

    (void)config;
    if (json_is_object(restart) && !job_row_is_listed(list, RESTART_JOB, ""))
        job_row_add(list, (struct job_report){
                              RESTART_JOB, .waits_for = "the next step of 'gluster pool restart'",
                              .unit = "servers", .done = (uint64_t)field_number(restart, "done"),
                              .total = (uint64_t)field_number(restart, "servers") });
}

static const struct command commands[] = {
    { "pool-can-stop", pool_can_stop, COMMAND_READS },
    { "pool-restart", pool_restart, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { "restart-coordinate", restart_coordinate_here, 0 },
    { "restart-processes", restart_processes_here, 0 },
    { 0 },
};

static const struct job_control job_controls[] = {
    { RESTART_JOB, NULL, "gluster pool restart cancel" },
    { 0 },
};

const struct feature restart_feature = {
    .commands = commands,
    .steps = steps,
    .survey = survey_add,
    .report = report_add,
    .jobs = jobs_add,
    .job_controls = job_controls,
};
