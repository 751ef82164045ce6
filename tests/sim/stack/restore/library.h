/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* libgfapi and gluster-restore on simulated hosts. Their calls run on the caller's fiber, and their
 * volfiles come straight from the host's configuration. */
#pragma once

#include "api/glfs.h"

/* Optional: runs on glusterd's fiber when it starts the program. */
extern void (*restore_starting)(void);
extern uint64_t restore_took_ns; /* the latest program that has ended */

/* Calls fn with a new connection to VOLUME as root, on the first client's host, and waits. */
void library_call(void (*fn)(glfs_t *fs, void *arg), void *arg);
