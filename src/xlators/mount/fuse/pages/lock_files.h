/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A job under flock(1) holds its lock on a file that it has not opened for writing, so that lock
 * ends with the mount. The job's writes must end with it, and so cannot use passthrough. */
#pragma once

#include "xlators/mount/fuse/state.h"

/* Whether the thread's process or an ancestor has opened such a file, and it has an flock. */
bool works_under_lock_file(struct fuse *fuse, pid_t thread);
