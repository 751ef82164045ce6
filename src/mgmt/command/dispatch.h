/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds commands and steps in the features' tables, and carries out a command's flags. */
#pragma once

#include "mgmt/glusterd.h"

enum {
    COMMANDS_MAX = 96
};

/* All commands of docs/management.md, as one table. arg is the struct glusterd. A request's
 * "command" must be the name of its row. */
const struct command *glusterd_commands(void) nowait;
/* Runs the command that the request names. NULL: there is none, or no memory. */
command_fn command_dispatch;
/* NULL: there is none. */
const struct command *step_named(const char *name) nowait;
