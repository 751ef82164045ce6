/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd and gluster-restore exchange to restore a path from a snapshot.
 *
 *     gluster-restore --snapshot SERVER PORT VOLUME LOG SNAPSHOT UNDO PATH DESTINATION OWNER ID
 *
 * SNAPSHOT and UNDO are volfile IDs, and ID is the former's volume ID. At most one of UNDO and
 * DESTINATION is given; what is not given is "".
 * Each row of the input is a mark, a text and a NUL. First come the gfids of the files that
 * are open for writing. Then comes the list of the paths that differ, in byte order.
 * The output has at most one result for each path. The exit status is 0 if it has reached the end;
 * otherwise the last result may say why not. */
#pragma once

#include <errno.h>
#include <stdint.h>
#include <string.h>

#include "core/uuid.h"

#define PATH_RESTORE_PROGRAM "gluster-restore"
#define PATH_RESTORE_WORD "--snapshot"
#define PATH_TEMPORARY_MARK ".gluster-restore-" /* and a gfid end the name of a temporary file */
/* To the program's own graph: it may pass each quota by the "bytes" and "objects" that it frees. */
#define QUOTA_OVERDRAFT_REQUEST "quota-overdraft"

enum {
    PATH_IS_SAVED = '=', /* the snapshot has it */
    PATH_IS_NEW = '+',
    PATH_IS_WRITER = '!', /* before a gfid */
};

enum { /* results beside other errnos */
    PATH_UNCHANGED = 0,
    PATH_RESTORED = -1,
    PATH_LOCKED = EAGAIN,
    PATH_OPEN = ETXTBSY,        /* a program would go on writing to the replaced file */
    PATH_OUTDATED = ESTALE,     /* UNDO lacks its present state */
    PATH_SHARED = ETOOMANYREFS, /* it would be parted from a hard link outside */
    PATH_NEEDED = ECANCELED,    /* a former name of it has not been restored */
};

struct path_result {
    uint32_t offset; /* of the mark in the list */
    int32_t result;
};

static inline bool name_is_restore_temporary(const char *name)
{
    const char *mark = *name == '.' ? strrchr(name, '.') : "";
    const size_t bytes = strlen(PATH_TEMPORARY_MARK);
    gfid_t gfid;

    return strncmp(mark, PATH_TEMPORARY_MARK, bytes) == 0 && gfid_parse(mark + bytes, &gfid) == 0;
}
