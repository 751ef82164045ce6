/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a listing says about one object. It reads no data, and runs inside hop. */
#pragma once

#include "fop/du.h"
#include "xlators/storage/posix/object.h"
#include "xlators/storage/posix/posix.h"

/* -ENOENT: it has gone, or has no gfid yet. */
must_check int du_entry_read(struct posix *posix, const struct object *object,
                             const struct stat *st, struct du_entry *ret_entry);
/* Sets entry->data, from a digest of the contents and from what else a change need not date. */
must_check int du_entry_add_data(const struct object *object, uint64_t digest, bool is_exact,
                                 struct du_entry *entry);
