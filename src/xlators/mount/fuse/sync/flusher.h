/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What /proc shows of the kernel's own write-back, which rings a bell just as a sync does. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* Whether the request is certainly from a write-back that no sync waits for. A mount in a pid
 * namespace cannot tell. */
bool flusher_is_caller(const struct request *req);
/* Whether the host has so many dirty pages that it writes each dirty inode at once. */
bool flusher_has_work(void);
/* The age at which it writes a dirty inode otherwise. 0: unknown. */
uint64_t flusher_expiry_ns(void);
