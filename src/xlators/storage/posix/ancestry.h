/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds a file's names from its trusted.pgfid.* xattrs (storage.build-pgfid). Inside hop. */
#pragma once

#include "xlators/storage/posix/object.h"
#include "xlators/storage/posix/posix.h"

/* All paths below the brick's root, separated by ':'; the caller frees them. -ENODATA: none. */
must_check int ancestry_paths(struct posix *posix, const struct object *object, ino_t ino,
                              char **ret_paths);
