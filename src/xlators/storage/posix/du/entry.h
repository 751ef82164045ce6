/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a listing says about one object. It reads no data, and runs inside hop. */
#pragma once

#include "fop/du.h"
#include "xlators/storage/posix/object.h"
#include "xlators/storage/posix/posix.h"

/* -ENOENT: it has gone, or has no gfid yet. */
must_check int du_entry_read(struct posix *posix, const struct object *object,
                             const struct stat *st, struct du_entry *ret_entry);
