/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When the process ends, however it ends, starts a recovery or aborts the FUSE connection.
 *
 *     pid = guard_start(&config);      // once in a process
 */
#pragma once

#include <stdint.h>

#include "core/auto.h"

/* What the guard has, and a recovery inherits. */
enum guard_fd {
    GUARD_FD_PIPE = 3,
    GUARD_FD_ABORT,
    GUARD_FD_OWNER,
    GUARD_FD_LEDGER,
    GUARD_FD_DEVICES,
};

struct guard_config {
    uint64_t dev;        /* st_dev of the mount */
    const char *command; /* that recovers, quoted for a shell; or NULL */
    const int *fds;      /* from GUARD_FD_OWNER on */
    int fd_count;
};

/* Returns the guard's process ID. */
must_check int guard_start(const struct guard_config *config);
/* The connection outlives this process, which must end with _exit. */
void guard_dismiss(void);
