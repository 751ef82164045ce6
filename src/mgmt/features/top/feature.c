/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of `gluster top`. */
#include "mgmt/feature.h"

#include "mgmt/features/top/file_users.h"
#include "mgmt/features/top/top.h"

/* Without COMMAND_READS: they name users and files, so the TCP port does not serve them. */
static const struct command commands[] = {
    { "top", top_command, COMMAND_HINTED },
    { "volume-locks", volume_locks, COMMAND_HINTED },
    { 0 },
};

static const struct command steps[] = {
    { "top-survey", top_survey_here, COMMAND_READS },
    { 0 },
};

const struct feature top_feature = {
    .commands = commands,
    .steps = steps,
    .open = user_names_open,
    .close = user_names_close,
};
