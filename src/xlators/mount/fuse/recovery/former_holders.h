/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A lock often protects other files too, as a database's protects its journal. So a process that
 * has lost one in a crash may change nothing on the mount, until it unlocks or closes that file. */
#pragma once

#include "xlators/mount/fuse/request.h"

/* The handle's `locker` has lost its lock. */
void former_holder_add(struct fuse *fuse, struct handle *handle) nowait;
/* Accepts any handle. */
void former_holder_remove(struct fuse *fuse, struct handle *handle) nowait;
/* Removes the handle if this request of it gives the lock up. */
void former_holder_note_request(const struct request *req, struct handle *handle) nowait;
bool is_from_former_holder(const struct request *req) nowait;
