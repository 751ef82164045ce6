/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What checksums need from a file system. */
#pragma once

#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

/* Whether new files in this directory fail a read of changed data: ZFS, and btrfs unless that is
 * turned off for the mount or the directory. It blocks. */
bool env_fs_checks_data(int dir);

/* Takes a read-write descriptor on the XFS of `dir`, and returns one whose writes set no times. In
 * each clock tick, those would make a write wait for the journal on a worker. Without CAP_SYS_ADMIN
 * it returns `fd`. It blocks. */
int env_xfs_stop_times(int dir, int fd);

/* env_preadv for a small part of a table. If that is not in memory, the disk also reads what
 * follows, which costs a hard disk much less than the seeks that it saves. */
ssize_t env_read_table(int fd, const struct iovec *iov, uint64_t offset);
