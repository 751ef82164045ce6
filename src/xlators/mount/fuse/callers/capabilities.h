/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* User 0 alone proves no privilege: most containers run as it, with few capabilities. */
#pragma once

#include <linux/capability.h>

#include "xlators/mount/fuse/kernel/request.h"

/* Whether the caller is user 0 and has the capability in this process's user namespace. False for
 * a caller that /proc does not show. */
bool caller_is_root_with(const struct request *req, unsigned capability);
/* Whether it is known to be user 0 without it. False for a caller that /proc does not show, and for
 * another user on whose behalf the kernel acts as root, as overlayfs does. */
bool caller_is_root_without(const struct request *req, unsigned capability);
