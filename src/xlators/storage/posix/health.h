/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the brick does by itself: watches its disk and its free space, empties the landfill. */
#pragma once

#include "xlators/storage/posix/posix.h"

must_check int health_start(struct posix *posix);
/* With what is reserved for other volumes. */
double reserve_bytes(struct posix *posix, const struct statvfs *vfs) nowait;
/* Is the reserve reached? */
void reserve_check(struct posix *posix) nowait;
/* Whether so many bytes fit above the reserve. On a worker. */
bool reserve_is_spared(struct posix *posix, uint64_t bytes);
/* Whether there is ample space above the reserve. On a worker. */
bool reserve_is_far(struct posix *posix);
