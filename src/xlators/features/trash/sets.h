/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The volume's sets, each of which fills up by itself. They are numbered from 0. */
#pragma once

#include "xlators/features/trash/io.h"

#define TRASH_ALL_SETS UINT32_MAX /* together, without any quota */

uint32_t trash_sets_count(const struct trash_io *io);
/* -ENOTCONN: one is down, so listings are incomplete. */
must_check int trash_sets_check_up(const struct trash_io *io);
must_check int trash_set_call(const struct trash_io *io, uint32_t set, enum fop op,
                              const void *args, void *reply);
/* Of its fullest brick. */
must_check int trash_set_statfs(const struct trash_io *io, uint32_t set, struct fsstat *ret_stat);
/* How many of the file's `bytes` are on that set. -ENOENT: none, and no inode either. size: the
 * file's, or 0 if the bytes are yet to be allocated. Many or future shards are estimated. */
must_check int64_t trash_set_share(const struct trash_io *io, uint32_t set, const gfid_t *file,
                                   uint64_t bytes, uint64_t size);
/* Whether deleting the file would free its space only later. counts_opens: if it is open. */
bool trash_file_is_pinned(const struct trash_io *io, const gfid_t *file, uint64_t size,
                          bool counts_opens);
/* Has the set's bricks commit their deletions. Returns the milliseconds for which the freed space
 * may still not show. */
uint64_t trash_set_settle(const struct trash_io *io, uint32_t set);
