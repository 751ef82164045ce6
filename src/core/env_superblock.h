/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel keeps in memory about a mounted file system. The functions block. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

/* A number that no other mount of any disk gets during this boot. Bind mounts and containers see
 * the same one. 0: unknown, as for all but XFS and ext4, or without /sys. */
uint64_t env_superblock_serial(int fd);

/* 1, 0, or -errno if the kernel does not say or the file system is not ext4. */
must_check int env_ext4_has_journal(int fd);

/* A flag that lasts as long as the kernel caches the directory's inode, so at most until the file
 * system is unmounted. It outlives the process. */
must_check int env_cached_flag_set(int dir);
bool env_cached_flag_is_set(int dir);
