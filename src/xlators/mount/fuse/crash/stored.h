/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes that a crash cannot lose, because the bricks have them before they are acknowledged:
 * writes with O_DIRECT, and an open that creates or empties its file. Only a power cut can, and the
 * translators' knowledge of that dies with the process.
 *
 * So the ledger has a *stamp* for each open file with such unsynced changes: a digest of the
 * connected bricks, their hosts' boots and the losses so far. A successor syncs the file, and notes
 * a loss unless it then has the same stamp. Changes under two stamps leave STAMP_UNKNOWN. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* How long a successor waits for the bricks that a stamp names. */
#define LATE_BRICKS_NS (3 * NS_PER_S)
#define LATE_BRICKS_POLL_NS (20 * NS_PER_MS)

enum {
    STAMP_UNKNOWN = 1
};

/* 0: some brick would let a dead process's request overtake its successor's. */
uint64_t stored_stamp(const struct fuse *fuse, uint32_t losses) nowait;
uint64_t stored_stamp_now(const struct fuse *fuse) nowait;
/* Whether it is a WRITE or FALLOCATE of that kind, which can also be repeated. */
bool stored_is_direct_change(const struct request *req, const struct handle *handle) nowait;

/* Before any request; handle may be NULL. Returns whether it is such a change, and has a stamp. */
bool stored_note_request(struct request *req, struct handle *handle) nowait;
/* After such a change has succeeded. false: the caller must count it as unsafe. */
must_check bool stored_note_change(const struct request *req, struct handle *handle) nowait;
/* After a successful FSYNC. */
void stored_note_sync(const struct request *req, struct handle *handle) nowait;

/* For a recovery. A stamp of 0 stands for no changes. */
void stored_set(struct handle *handle, uint64_t stamp) nowait;
uint64_t stored_get(struct handle *handle) nowait;
