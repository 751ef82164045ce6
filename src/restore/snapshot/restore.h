/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes the listed paths of a volume what they are in a snapshot (fop/path_restore.h).
 * Promises: no data is written into an existing file: a name gets its object by a link or rename.
 *           A file loses a name or its attributes only under our lock, and only while the undo
 *           snapshot has its present state. New names go last. Running it again completes it.
 * Keeps:    the list, and a record for each object in it. */
#pragma once

#include "fop/path_restore.h"

/* argv[0] is PATH_RESTORE_WORD. Returns the exit status. */
int snapshot_main(int argc, char **argv, int input, int output);
