/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A lock often protects other files too, as a database's protects its journal. So whoever may work
 * under a lock that a crash has lost can change nothing on the mount, until that file is unlocked
 * or closed. That is each process with its descriptor, and their descendants, as under flock(1). */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* The handle has lost its lock. */
void former_holder_add(struct fuse *fuse, struct handle *handle) nowait;
/* Accepts any handle. */
void former_holder_remove(struct fuse *fuse, struct handle *handle) nowait;
/* Removes the handle if this request of it gives the lock up. */
void former_holder_note_request(const struct request *req, struct handle *handle) nowait;
bool is_former_holder(struct fuse *fuse, pid_t thread);

void crash_inode_transfer(struct handover *state, struct crash_inode *own) nowait;
void crash_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle) nowait;
