/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* lsattr and chattr. The kernel checks CAP_LINUX_IMMUTABLE, and the bricks enforce the flags. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* NULL: the request is none of their ioctls. */
const struct operation *file_flags_operation(const struct request *req) nowait;
