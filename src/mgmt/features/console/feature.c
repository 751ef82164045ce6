/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of the web console. */
#include "mgmt/feature.h"

#include "mgmt/features/console/console.h"
#include "mgmt/features/console/traffic.h"

static const struct command commands[] = {
    { "console", console_command, 0 },
    { 0 },
};

static const struct command steps[] = {
    { "traffic", traffic_here, COMMAND_READS },
    { 0 },
};

const struct feature console_feature = {
    .commands = commands,
    .steps = steps,
    .start = console_open,
    .quiesce = console_stop,
    .stop = console_close,
};
