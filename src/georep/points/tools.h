/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gsyncd inspect`, `revert`, `unsent` and `relay`, which glusterd runs. Each reads a JSON request
 * from its standard input, and prints the reply. */
#pragma once

#include "rpc/command.h"

/* NULL: there is none of that name. */
command_fn *tool_find(const char *name);
/* Returns the exit status. */
int tool_main(command_fn *tool);

/* revert.c: {socket, volume, snapshot, position, token} gives {position}. */
command_fn revert_run;
/* unsent.c: {socket, volume} and a position, the seconds "within" which to look, or a time "since"
 * gives {has-changed, lacks-records}. */
command_fn unsent_run;
