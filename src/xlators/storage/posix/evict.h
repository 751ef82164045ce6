/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Frees small deleted files after the reply. ext4 does that inside the last unlink or close, where
 * it is most of the cost and can wait for a discard; XFS and ZFS defer it themselves. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* Whether to keep a descriptor of this file across its last unlink, for evict_later. */
bool evict_is_deferred(const struct posix *posix, const struct stat *st) nowait;
/* Takes over the descriptor. Closes it at once if too many are waiting. */
void evict_later(struct posix *posix, int fd);
/* For any close that may block. false: too many are waiting, and the caller keeps it. */
must_check bool evict_enqueue(struct posix *posix, int fd);
