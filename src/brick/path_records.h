/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The xattrs in which a brick records a file's names and parents. They are hints, and Linux lists
 * at most 64 KiB of xattr names. So a file has only some hundred, and they yield to other xattrs.
 *
 * These functions block, so call them inside hop. Each `fd` may be an O_PATH descriptor. */
#pragma once

#include <limits.h>

#include "fop/iatt.h"

#define XATTR_GFID2PATH "trusted.gfid2path."
#define XATTR_PGFID "trusted.pgfid."

enum {
    GFID2PATH_NAME_SIZE = 18 + 16 + 1,
    GFID2PATH_VALUE_SIZE = UUID_TEXT_SIZE + NAME_MAX + 1,
    PATH_RECORDS_LIST_BYTES = 18 * 1024, /* a longer list of xattrs gets no further record, */
    PATH_RECORDS_MIN = 4,                /* unless it has fewer than these of that kind */
    NAME_SEARCH_LINKS_MIN = 100, /* with fewer names, their records do not overfill the list */
};

/* xattr: "trusted.gfid2path.<hash>"; value: "<gfid of parent>/<name>". */
void gfid2path_format(const gfid_t *parent, const char *name, char xattr[GFID2PATH_NAME_SIZE],
                      char value[GFID2PATH_VALUE_SIZE]) nowait;
bool is_path_record(const char *xattr) nowait;
/* Removes records from the file and from `names`, its list of xattrs, until that has at most
 * goal_bytes or no record can be spared. Returns the list's new length. */
size_t path_records_trim(int fd, char *names, size_t bytes, size_t goal_bytes);

enum name_search {
    NAMES_NO_SEARCH,
    NAMES_SEARCH_BRICK /* on any file system but XFS, that may read all of its directories */
};
/* For a file whose xattrs Linux refuses to list, as earlier releases have left them: removes the
 * excess of records, and lists the rest into fresh memory. -E2BIG: they are still too many. */
must_check int path_records_repair(int fd, enum name_search search, char **ret_names,
                                   size_t *ret_bytes);
