/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds where a file has its names. Inside hop. */
#pragma once

#include "xlators/storage/posix/object.h"
#include "xlators/storage/posix/posix.h"

/* All paths below the brick's root that trusted.pgfid.* leads to (storage.build-pgfid), separated
 * by ':'. The caller frees them. -ENODATA: none. */
must_check int ancestry_paths(struct posix *posix, const struct object *object, ino_t ino,
                              char **ret_paths);
/* 1 if the file has a name in that directory, else 0. Without gfid2path, the directory is read. */
must_check int ancestry_has_parent(struct posix *posix, const struct object *object,
                                   const gfid_t *parent);
