/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A program may write one file in passthrough under a lock on another, as a job under flock(1)
 * does. Nobody can stop its writes, so that lock must outlast the mount too. A mount that writes in
 * passthrough therefore declares each such lock file to the brick (docs/spec/mortar-leases.md). */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* Before a file is opened for writing in passthrough. false: the brick does not know them all. */
bool lock_files_declare_all(struct fuse *fuse);
/* After a grant, and before its program hears of it. */
void lock_file_declare(struct fuse *fuse, struct handle *handle);
/* After a crash that has cost the file no lock: the dead process's leases no longer bar it. */
void lock_file_inherit(struct fuse *fuse, struct handle *handle);
