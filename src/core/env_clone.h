/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies that share blocks: reflinks and btrfs subvolumes. These block, so call them inside hop.
 * The simulator has neither, because its runs must not depend on the host. */
#pragma once

#include "core/auto.h"

/* Gives the empty file `to` all blocks of `from`. -EOPNOTSUPP, -EXDEV: not on this file system. */
must_check int env_clone_file(int from, int to);
/* The same for a range, which must be aligned to blocks unless it ends with `from`. The first one
 * must find `to` empty. */
must_check int env_clone_range(int from, int to, uint64_t offset, uint64_t bytes);
/* If the range has the same bytes in both files, `to` takes the blocks of `from`. */
must_check int env_share_range(int from, int to, uint64_t offset, uint64_t bytes);
/* Writes out the whole file system. */
must_check int env_syncfs(int fd);

bool env_is_subvolume(int dir);
/* Makes `name` in `parent` a writable snapshot of the subvolume. */
must_check int env_subvolume_snapshot(int subvolume, int parent, const char *name);
must_check int env_subvolume_delete(int parent, const char *name);
