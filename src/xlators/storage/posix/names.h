/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* NAMES_XATTR (fop/keys.def). Inside hop. */
#pragma once

#include "xlators/storage/posix/object.h"

/* Puts the inode's recorded names into dict. A file's records may be missing, or left over. */
must_check int recorded_names_get(struct posix *posix, const gfid_t *gfid,
                                  const struct object *object, bool is_dir, struct dict *dict);
