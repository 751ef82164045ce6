/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* IDs that change when a brick's disk is mounted again, which may have lost what was not synced
 * (docs/spec/mortar.md). They are never 0, and mean something only together with the boot ID.
 * Where nothing proves that the disk has stayed mounted, each call returns a new one.
 *
 * dir: one of the brick's own directories, the same at each start. It may get an xattr. The
 * functions block, so call them inside hop. */
#pragma once

#include <stdint.h>

/* On Linux 6.8 and later, it also changes with the mount namespace. */
uint64_t brick_mount_id(int dir);
/* It does not change when a container starts again on a disk that has stayed mounted. */
uint64_t brick_superblock_id(int dir);
