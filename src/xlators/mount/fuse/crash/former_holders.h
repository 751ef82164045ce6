/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A lock often protects other files too, as a database's protects its journal. So whoever may work
 * under a lock that is lost, in a crash or to another client, can change nothing on the mount until
 * that file is unlocked or closed. That is each process with its descriptor, and their descendants,
 * as under flock(1). */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* The handle has lost its lock. A second call does nothing. */
void former_holder_add(struct fuse *fuse, struct handle *handle) nowait;
/* Accepts any handle. */
void former_holder_remove(struct fuse *fuse, struct handle *handle) nowait;
/* Removes the handle if this request of it gives the lock up. */
void former_holder_note_request(const struct request *req, struct handle *handle) nowait;
/* For a former holder's handle. If it is of the very file whose lock a brick has taken away, makes
 * it fail with EBADFD, as the brick does. Returns whether it does. */
bool former_holder_void(struct fuse *fuse, struct handle *handle) nowait;
/* Fails the former holders' open files whose changes may come without a request of theirs: from a
 * queue, a mapping or passthrough. A lock in doubt counts as lost if its descriptor is void. */
void former_holders_fail_writers(struct fuse *fuse);

/* Whether a brick may have given the handle's locks away since they were last verified. */
bool holder_is_in_doubt(const struct fuse *fuse, const struct handle *handle) nowait;
typedef void holder_lock_fn(struct handle *handle, void *arg);
/* Calls fn, under handles_mutex and in the order of that list, for each handle under whose lock the
 * thread may work, if that is lost or in doubt. All threads that the mount cannot see are 0. */
void holder_locks_each(struct fuse *fuse, pid_t thread, holder_lock_fn *fn, void *arg);

void crash_inode_transfer(struct handover *state, struct crash_inode *own) nowait;
void crash_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle) nowait;
