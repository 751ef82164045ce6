/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster-join: makes this host a client of a secured pool (docs/guide/secure-pool.md). */
#pragma once

#include <sys/types.h>

#include "rpc/secure/terms.h"

struct join_request {
    const char *servers; /* separated by commas */
    uint16_t port;
    char token[TOKEN_SIZE], authority[AUTHORITY_ID_SIZE];
    const char *directory; /* NULL: among this host's identities */
    gid_t group;           /* that may read the key; -1: as before */
};

/* These run on a fiber, say what has happened and return the exit status. */
int join_run(const struct join_request *request);
int leave_run(const struct join_request *request);
/* Lets the group read the key that this host has already. */
int share_run(const struct join_request *request);

/* Prints an error, and returns 1. */
int join_fail(const char *format, ...) printf_like(1, 2);
