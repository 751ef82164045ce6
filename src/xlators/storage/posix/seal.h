/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Mortar's extensions for cluster/distribute (fop/migration.h): sealed copies and layout checks. */
#pragma once

#include "fop/migration.h"
#include "xlators/storage/posix/posix.h"

/* MIGRATION_SEAL, MIGRATION_UNSEAL or MIGRATION_CANCEL. The change is on disk when it returns. */
must_check int seal_command(struct posix *posix, const struct ipc_args *in);
/* -EREMCHG: xdata expects another layout of this directory. */
must_check int parent_layout_check(int dir, const struct dict *xdata);
