/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash on nearly full disks. Beside the usual workload, files are written and deleted. */
#pragma once

#include "clients.h"

#define JUNK_PREFIX "junk" /* of those files, which are in the root */

/* Before the volume is created. */
void trash_run_begin(void);
/* Turns the trash on. */
void trash_run_prepare(void);
/* Writes, syncs and deletes a new file. Returns its number, or -errno. */
int trash_discard(struct app *app);
/* One burst of files, during faults. */
void trash_run_churn(void (*before_file)(void));
/* On the healed volume: no write lacks space, and the newest deletion comes back. */
void trash_run_verify(void);

/* A whole run without faults, in which all clients write and delete at once. Their files cannot
 * fill the disks, so there is always an older entry to give way, and each deletion must be kept. */
void trash_rush_run(void);
