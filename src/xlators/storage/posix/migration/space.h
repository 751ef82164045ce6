/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Space for the files that migrate to this brick. Only the brick sees all migrators, so it decides
 * which copies fit. Applications may take what is held, and the migrator is then refused first. */
#pragma once

#include "xlators/storage/posix/fdstate.h"

/* After an OPEN, on a worker: holds what MIGRATION_SPACE_KEY asks for, if anything. -ENOSPC. */
must_check int migration_space_hold(struct posix *posix, struct open_file *file,
                                    const struct dict *xdata);
void migration_space_release(struct open_file *file);
/* posix_room for a request that writes or reserves data. */
must_check int posix_room_for_data(struct posix *posix, const struct call *call,
                                   const struct dict *xdata, uint64_t bytes);
