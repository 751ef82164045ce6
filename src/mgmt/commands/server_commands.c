/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of steps that server_call runs. */
#include "mgmt/commands/commands.h"
#include "mgmt/commands/servers.h"

const struct command server_commands[] = {
    { "service-status", service_status_here, 0 },
    { 0 },
};
