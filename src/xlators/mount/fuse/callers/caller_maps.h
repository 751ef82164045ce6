/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a thread has mapped, from /proc/PID/maps. */
#pragma once

#include <stdint.h>

/* 1 if it has a shared, writable mapping of a file with that inode number, 0 if not; -errno if the
 * thread cannot be examined. */
int caller_maps_file(uint32_t pid, uint64_t ino);
