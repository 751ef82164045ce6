/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Two clients change shared files and one directory, and check what they read against what was
 * synced. The record of that survives the clients' deaths. */
#pragma once

#include "replicas.h"

/* Creates the files and starts the clients. before_operation runs on their fibers. */
void workload_begin(void (*before_operation)(void));
/* Starts a client again if it has died. */
void workload_restart(unsigned client);
bool workload_is_done(void);
/* Completes the delayed post-ops. */
void workload_end(void);
/* Reads everything through the client's mount. Here no operation may fail. */
void workload_verify(void);
