/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Removes directory trees of any depth, a part at a time. Call it inside hop. */
#pragma once

#include "core/auto.h"

/* Follows no symlink and enters no other mount. A btrfs subvolume goes in one step. A tree that is
 * not there is fine. -EAGAIN: until_ns has come, and some of it is left. */
must_check int tree_remove(int at, const char *name, uint64_t until_ns);
