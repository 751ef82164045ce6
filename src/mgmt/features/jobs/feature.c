/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of `gluster jobs`. */
#include "mgmt/feature.h"

#include "mgmt/features/jobs/jobs.h"

static const struct command commands[] = {
    { "jobs", jobs_command, COMMAND_READS | COMMAND_HINTED },
    { 0 },
};

static const struct command steps[] = {
    { "jobs-survey", jobs_survey_here, COMMAND_READS },
    { 0 },
};

const struct feature jobs_feature = {
    .commands = commands,
    .steps = steps,
};
