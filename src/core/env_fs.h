/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Differences between the file systems that hold bricks and logs.
 *
 *     if (env_fs_kind(root_fd) == ENV_FS_ZFS)
 *         ...
 */
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include "core/auto.h"

enum env_fs_kind {
    ENV_FS_OTHER,
    ENV_FS_XFS,
    ENV_FS_ZFS,
    ENV_FS_EXT4,
    ENV_FS_BTRFS,
};

/* Always ENV_FS_OTHER in the simulator, whose runs must not depend on the host. */
enum env_fs_kind env_fs_kind(int fd);

/* After a hole is punched, direct reads on ZFS 2.3 return the old data until the next commit. */
static inline bool env_direct_reads_are_stale(enum env_fs_kind kind)
{
    return kind == ENV_FS_ZFS;
}

/* Whether syncfs is known to write everything and to report every error. True in the simulator. */
bool env_syncfs_is_reliable(int fd);

/* Whether the sync of a changed inode also covers all earlier changes of names and attributes. */
bool env_commits_in_order(int fd);

/* Makes every finished change of names and attributes on the directory's file system durable. It
 * blocks, and may set the directory's times. */
must_check int env_commit_metadata(int dir);

/* A read also ends early before a sector that the disk cannot read. This continues one that has got
 * `done` bytes, and returns the total at the end of the file or of iov, or the error. */
must_check ssize_t env_readv_rest(int fd, const struct iovec *iov, int count, uint64_t offset,
                                  size_t done, int env_flags);

/* Drops the clean pages of a range; 0 bytes: up to the end. It blocks. The simulator has none. */
void env_drop_pages(int fd, uint64_t offset, uint64_t bytes);
/* Starts writing the range's dirty pages, and may block. The next sync reports any failure. */
void env_start_writeback(int fd, uint64_t offset, uint64_t bytes);

/* RENAME_NOREPLACE. Where the file system lacks it (ZFS before 2.2, NFS), the check and the rename
 * are two steps, so the caller must be the only one that creates `to`. */
must_check int env_rename_noreplace(int from_dir, const char *from, int to_dir, const char *to);

pid_t env_thread_id(void) nowait;
/* Of any process on this host. false if either is not positive. */
bool env_process_has_thread(pid_t process, pid_t thread) nowait;
/* Whether that thread of this process is blocked on a frozen file system (fsfreeze, LVM). */
bool env_thread_awaits_thaw(pid_t thread);
