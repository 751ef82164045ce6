/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the ledger current. What the kernel may rely on is noted before the reply, and a change to
 * a file before it begins. */
#pragma once

#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/kernel/request.h"

/* state may be NULL. */
void ledger_note_lookups(const struct inode_state *state, int64_t difference) nowait;
/* After a change of inode->kernel_view. */
void ledger_note_permissions(const struct inode_state *state, const struct inode *inode) nowait;
void ledger_note_losses(const struct fuse *fuse, struct inode *inode) nowait;

/* The handle is complete. `unique` is that of the request which opens it, or 0. */
void ledger_note_open(struct handle *handle, uint64_t unique) nowait;
/* Its open has created or emptied the file, which counts as a change. */
void ledger_note_creation(const struct request *req, struct handle *handle) nowait;
/* A program that opens its file later need not hear of what a crash has lost. */
void ledger_dismiss_loss(const struct fuse *fuse, struct handle *handle) nowait;
/* One that no fsync has covered, such as a failed write with which it was handed over. */
void ledger_note_change(struct handle *handle) nowait;
/* After a change of its locker, is_lost or its cursor of losses. */
void ledger_note_handle(struct handle *handle) nowait;
void ledger_note_release(const struct fuse *fuse, struct handle *handle) nowait;

void ledger_note_request(struct request *req) nowait;
void ledger_note_reply(struct request *req, int error) nowait;
