/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterfs --sync DIRECTORY: makes all changes of the directory's mount durable, on any kernel. */
#pragma once

#define SYNC_VERB "--sync"

/* Returns the process's status. */
int sync_main(int argc, char **argv);
