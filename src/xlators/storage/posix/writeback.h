/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Writing a file's pages to the disk. Linux reports a failure to one sync only, and keeps the
 * pages as if the disk had them: self-heal would compare those, and find nothing to copy. */
#pragma once

#include "xlators/storage/posix/node.h"

/* Syncs a regular file for its data. Also reports what a sync for its metadata has met. */
must_check int writeback_sync_data(struct node *node, int fd, bool only_data);
must_check int writeback_sync_metadata(struct node *node, int fd);
/* After a sync or a synchronous write has failed. */
void writeback_note_failure(struct node *node, int fd);
/* Before self-heal compares the range. Pages that were in use at the failure may be free now. */
void writeback_drop_doubted(const struct node *node, int fd, uint64_t offset, uint64_t bytes);
/* After a buffered write to a file that had `size` bytes. If it is part of a stream, the disk works
 * meanwhile, and not only at the final sync. */
void writeback_follow_stream(struct posix *posix, int fd, uint64_t offset, uint64_t bytes,
                             uint64_t size);
