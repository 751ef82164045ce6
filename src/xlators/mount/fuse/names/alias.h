/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* .gfid below the root of a mount (virtual-gfid-access): every file by its gfid. No listing shows
 * it.
 *
 * Linux knows one name of a directory. Told of a second one it moves the directory there, from
 * under those who use it. So directories that are reached through .gfid have numbers of their own:
 * aliases of their inodes, one for each way that leads there. Other files have one for all names.
 *
 *     req->operation = alias_operation(req);    // now it names inodes, and req->way says whence
 *     nodeid = alias_get(req, inode);           // of a directory that it found
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

#define ALIAS_NODE (1ull << 62) /* no address has it; alone it is .gfid */

static inline bool nodeid_is_alias(uint64_t nodeid)
{
    return nodeid & ALIAS_NODE;
}

/* Whether that is the name .gfid has, which no brick may have where it is shown. */
static inline bool name_is_gfid_dir(const struct fuse *fuse, uint64_t parent, const char *name)
{
    return fuse->options.gfid_access && parent == FUSE_ROOT_ID && strcmp(name, ".gfid") == 0;
}

/* NULL: an ordinary one, about what the request names from now on. */
const struct operation *alias_operation(struct request *req) nowait;
/* Counts a look-up of the directory by the request's way. 0: no memory. */
uint64_t alias_get(const struct request *req, struct inode *inode) nowait;
bool aliases_have(struct fuse *fuse, struct inode *inode, uint64_t way) nowait;
void alias_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count) nowait;
/* Calls fn with the number of each. It must not wait. */
void aliases_each(struct fuse *fuse, void (*fn)(uint64_t nodeid, void *arg), void *arg) nowait;
/* When the kernel is gone. */
void aliases_drop(struct fuse *fuse) nowait;
