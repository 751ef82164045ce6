/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes sync(2) and syncfs(2) reach a mount whose kernel does not pass them on.
 *
 * Both write each dirty inode with a SETATTR, and wait for the reply. So the mount keeps a hidden
 * file dirty, the bell: to make it so is to arm it, and its SETATTR is its ring. No change is
 * acknowledged unless a bell is armed or ringing. See docs/spec/mortar-sync.md. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

void bell_init(struct fuse *fuse) nowait;
void bell_fini(struct fuse *fuse);
/* Before the mount serves. The program must know HOLDER_VERB. */
void bell_enable(struct fuse *fuse) nowait;
/* A chore: starts and tests a holder, replaces one that has failed, and renews an old bell. */
uint64_t bell_keep(struct fuse *fuse);
/* For a limited time. */
void bell_await_test(struct fuse *fuse);
void bell_stop(struct fuse *fuse);

/* Between these two, a sync waits for the mount. Call them outside the gate. */
void bell_change_begin(struct fuse *fuse);
void bell_change_end(struct fuse *fuse) nowait;
/* The same if the request needs it. The end takes the result of the beginning. */
unsigned bell_request_begin(const struct request *req);
void bell_request_end(struct fuse *fuse, unsigned counted) nowait;

/* Has the holder write the file's dirty pages back in large requests, and drop none. */
must_check int bell_write_back(struct fuse *fuse, const struct inode *inode);

/* --- for bell_files.c ------------------------------------------------------------------------- */

/* The SETATTR may be answered when this returns. */
void bell_ring(const struct request *req);
/* Lets the holder close a bell that has rung. */
void bell_drop(struct fuse *fuse, uint64_t nodeid);
/* With the result of the test's syncfs. */
void bell_test_end(struct fuse *fuse, int result);
/* Until an earlier holder's bells are not needed. */
void bell_await_start(struct fuse *fuse);
/* Syncs the mount with its mappings. */
int bell_sync(struct fuse *fuse);
