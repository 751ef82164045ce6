/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gsyncd inspect`, `revert` and `relay`, which glusterd runs. Each reads a JSON request from its
 * standard input, and prints the reply. */
#pragma once

#include "rpc/command.h"

/* NULL: there is none of that name. */
command_fn *tool_find(const char *name);
/* Returns the exit status. */
int tool_main(command_fn *tool);

/* revert.c: {socket, volume, snapshot, position, token} gives {position}. */
command_fn revert_run;
