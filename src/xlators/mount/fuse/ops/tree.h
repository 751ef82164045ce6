/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* .meta below the root of a mount: graph/meta.h as the kernel sees it. No listing shows it and no
 * brick hears of it. Its inodes have numbers of their own kind, by which a request for one is told
 * from all others in one look, before the gate of the graph:
 *
 *     req->operation = tree_operation(req);       // NULL: it is about a file of the volume
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

const struct operation *tree_operation(const struct request *req) nowait;
void tree_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count) nowait;
void tree_init(struct tree *tree) nowait;
/* When the kernel is gone. */
void tree_fini(struct tree *tree) nowait;

void tree_transfer(struct handover *state, struct tree *tree) nowait;
