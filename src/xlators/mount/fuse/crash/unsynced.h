/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Unsynced changes that no open file answers for: those of closed files, of attributes and of
 * directories. The bricks have them, but the translators' knowledge of where dies with the process.
 *
 * So an inode's record has the stamp (stored.h) of its changes since its last sync. In a successor,
 * its next sync notes a loss unless the stamp is the current one, before and after. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

void unsynced_note_request(struct request *req, const struct handle *handle) nowait;
/* Before any reply. handle may be NULL, as above. */
void unsynced_note_reply(const struct request *req, const struct handle *handle, int error) nowait;
/* A stamp of 0 stands for no changes. */
void unsynced_add(const struct fuse *fuse, struct inode *inode, uint64_t stamp) nowait;

/* For a recovery, and for an open that empties the file. */
void unsynced_inherit(const struct fuse *fuse, struct inode *inode, uint64_t stamp) nowait;
/* Before a sync. It waits for bricks that connect late after the crash. */
void unsynced_verify(const struct fuse *fuse, struct inode *inode);
/* After a successful sync. */
void unsynced_settle(const struct fuse *fuse, struct inode *inode) nowait;
