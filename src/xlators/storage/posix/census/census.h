/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the files of the census share. */
#pragma once

#include "graph/census.h"
#include "xlators/storage/posix/handle.h"

static inline struct posix *census_posix(struct census *census)
{
    return (struct posix *)census;
}

/* At the start, inside hop, before the seals are renewed. After an error the brick must not run. */
must_check int census_totals_load(struct posix *posix);

/* Inside hop: the space of a file that is no directory, as clients see it. */
uint64_t census_file_bytes(struct posix *posix, const struct object *object, const struct stat *st);

/* These run inside hop. The first returns a descriptor for listing the directory. */
must_check int census_dir_open(struct posix *posix, const gfid_t *gfid);
/* Calls fn on the names that one getdents returns, but "." and "..", until it fails. Returns
 * fn's error, 1 if there may be more names, or 0. */
must_check int census_list_some(int fd, int (*fn)(const char *name, void *arg), void *arg);
