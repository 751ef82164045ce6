/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether the kernel may keep a file's cached pages when the file is opened again. It may if size,
 * mtime and ctime are what they were when the pages were last dropped. The kernel's own check
 * ignores ctime and would miss a rewrite that restores mtime. */
#pragma once

#include "xlators/mount/fuse/pages/state.h"

/* Returns FOPEN_KEEP_CACHE or 0. Pages that only the stamps vouch for (kept.h) have no version: the
 * attributes may show a change before the stamps do. */
uint32_t version_open(struct fuse *fuse, struct handle *handle, struct opened_file *file);
/* A READ proves that the kernel has completed the open, and with it dropped the older pages. */
void version_note_read(struct handle *handle) nowait;
/* The kernel keeps the bytes of a write that has failed, at once or later. The writer may have a
 * page locked, so they are dropped at the next open, GETATTR or check (watch.h). */
void version_note_failed_write(struct fuse *fuse, const struct handle *handle);
/* Before the reply to a GETATTR. */
void version_drop_unstored(struct fuse *fuse, struct inode *inode);
/* Drops the file's pages if a server has rebooted since they were last dropped. */
void version_drop_after_reboot(struct fuse *fuse, struct inode *inode);
