/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `glusterfsd look-up SERVER VOLUME PATH`: a short-lived client that looks a directory up, which
 * creates it on bricks that lack it. Bricks run it for subdirectory mounts (graph/subdir.h). */
#pragma once

#include "daemon/args.h"

#define LOOK_UP_VERB "look-up"

/* Does nothing unless the process is a brick that glusterd has started. */
void look_up_enable(const struct args *args) nowait;
/* argv begins with the verb. */
int look_up_main(int argc, char **argv);
