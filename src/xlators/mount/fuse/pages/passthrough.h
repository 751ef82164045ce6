/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* FUSE passthrough (Linux 6.9): the kernel reads, writes and maps the brick's file itself.
 *
 * The kernel requires that all concurrent opens of an inode use one backing file or none, so the
 * first open decides. A later open that must not bypass the brick (O_APPEND, a refused lease) adds
 * FOPEN_DIRECT_IO, which sends its reads and writes to us. */
#pragma once

#include "xlators/mount/fuse/pages/state.h"

/* Counts the open. Returns true if it has set the reply's flags and backing ID. */
bool passthrough_open(struct fuse *fuse, struct handle *handle, const struct opened_file *file,
                      struct fuse_open_out *reply);
void passthrough_release(struct fuse *fuse, struct handle *handle);
/* Tells the brick if no program of this mount relies on a lock on the file, which it may have
 * barred (docs/spec/mortar-leases.md#locks). */
void passthrough_lift_bar(struct fuse *fuse, struct inode *inode);
/* After a crash. false: the brick refuses the lease that the kernel's access needs. */
bool passthrough_pin_again(const struct fuse *fuse, struct handle *handle);
