/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where a file has blocks. This blocks, so call it inside hop. */
#pragma once

#include "core/auto.h"

/* The bytes between two offsets that are written or reserved, also past the end of the file.
 * -EOPNOTSUPP: the file system does not tell. */
must_check int64_t env_allocated_bytes(int fd, uint64_t start, uint64_t end);
