/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* RENAME_WHITEOUT, which overlayfs needs of its upper layer. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* Renames, and leaves a character device 0:0 under the old name. */
must_check int whiteout_rename(struct request *req, const struct rename_args *args);
