/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Mortar's extensions for cluster/distribute (fop/migration.h): sealed copies and layout checks. */
#pragma once

#include "fop/migration.h"
#include "xlators/storage/posix/object.h"

/* MIGRATION_SEAL, MIGRATION_UNSEAL or MIGRATION_CANCEL. The change is on disk when it returns. */
must_check int seal_command(struct posix *posix, const struct ipc_args *in);
/* Sets an xattr for the migrator. Where the recorded names of a file with many hard links have
 * used up the space for xattrs, as on ext4, some of those records go. */
must_check int migrator_setxattr(const struct object *object, const char *name, const void *value,
                                 size_t size, int flags);
/* -EREMCHG: xdata expects another layout of this directory. */
must_check int parent_layout_check(int dir, const struct dict *xdata);
