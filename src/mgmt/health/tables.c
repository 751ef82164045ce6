/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The core's findings and jobs, in three tables for their places among the features. */
#include "mgmt/feature.h"

#include "mgmt/health/file_system.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/health.h"
#include "mgmt/health/job_rows.h"

static const struct command commands[] = {
    { "health", health_command, COMMAND_READS | COMMAND_HINTED },
    { 0 },
};

static const struct command steps[] = {
    { "health-survey", health_survey_here, COMMAND_READS },
    { "health-answers", health_answers_here, COMMAND_READS },
    { 0 },
};

const struct feature server_health = {
    .commands = commands,
    .steps = steps,
    .findings = { server_findings },
};

static const struct job_control job_controls[] = {
    { "heal", "gluster volume heal %v disable", NULL },
    { "rebalance", NULL, "gluster volume rebalance %v stop" },
    { "fix-layout", NULL, "gluster volume rebalance %v stop" },
    { "remove-brick", NULL, "gluster volume remove-brick %v <BRICK>... stop" },
    { 0 },
};

const struct feature volume_health = {
    .findings = { progress_findings, volume_findings, layout_findings },
    .job_controls = job_controls,
};

const struct feature file_system_health = {
    .check_brick = file_system_check_brick,
    .findings = { file_system_findings, lease_findings },
};
