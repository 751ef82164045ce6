/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A change whose answer was lost is asked for again on the next connection, with the xid of the
 * first request among its extra data: a brick of ours that keeps the session may have done it, and
 * somebody else may have changed the same since. */
#pragma once

#include <fcntl.h>

#include "fop/fop_types.h"

#define FIRST_TRY_KEY "mortar.first-try"

/* What sets bytes or attributes. Names are judged by what is there (client/calls/judge.c). */
static inline bool is_remembered(enum fop op, const void *args)
{
    switch (op) {
    case FOP_OPEN:
        return ((const struct open_args *)args)->flags & O_TRUNC;
    case FOP_CREATE:
        return ((const struct create_args *)args)->flags & O_TRUNC;
    case FOP_WRITEV: case FOP_TRUNCATE: case FOP_FTRUNCATE: case FOP_FALLOCATE: case FOP_DISCARD:
    case FOP_ZEROFILL: case FOP_COPY_FILE_RANGE: case FOP_SETATTR: case FOP_FSETATTR:
    case FOP_SETXATTR: case FOP_FSETXATTR: case FOP_REMOVEXATTR: case FOP_FREMOVEXATTR:
        return true;
    default:
        return false;
    }
}
