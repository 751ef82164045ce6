/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of reservations, and of the figures of file systems. */
#include "mgmt/feature.h"

#include "mgmt/features/space/figures.h"
#include "mgmt/features/space/file_systems.h"
#include "mgmt/features/space/reservation.h"

/* Without COMMAND_READS, so only for the administrator. */
static const struct command commands[] = {
    { "pool-space", pool_space, 0 },
    { 0 },
};

static const struct command steps[] = {
    { FILE_SYSTEMS_STEP, file_systems_here, COMMAND_READS },
    { 0 },
};

const struct feature space_feature = {
    .commands = commands,
    .steps = steps,
    .check = reservation_check,
    .survey = space_survey,
    .report = space_report,
    .findings = { space_findings },
};
