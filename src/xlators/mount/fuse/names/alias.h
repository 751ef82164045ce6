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

enum { WAY_GFID_DIR = 1 }; /* what .gfid itself has; 0: by names from the root */

struct alias { /* in the tree fuse->names.aliases, by inode and from */
    struct inode *inode;
    uint64_t from, way; /* by which it was found, and of what is found in it */
    uint64_t id, lookups;
    uint64_t caches_until_ns; /* 0: it is not in the list caching_aliases */
    LIST_ENTRY(alias) of_caching;
};

/* NULL: it is .gfid. */
static inline struct alias *alias_of(uint64_t nodeid)
{
    return id_object(nodeid & ~ALIAS_NODE);
}

/* Counts a look-up of the directory by the request's way. 0: no memory. */
uint64_t alias_get(const struct request *req, struct inode *inode) nowait;
bool aliases_have(struct fuse *fuse, struct inode *inode, uint64_t way) nowait;
/* Names in an alias get no timeout, but a rename brings one along. */
void alias_note_entry(struct fuse *fuse, struct alias *alias) nowait;
/* The next alias of the directory that may have such an entry, or 0. Advances *way, from 0. */
uint64_t alias_next_caching(struct fuse *fuse, const struct inode *dir, uint64_t *way) nowait;
void alias_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count) nowait;
/* Calls fn with the number of each. It must not wait. */
void aliases_each(struct fuse *fuse, void (*fn)(uint64_t nodeid, void *arg), void *arg) nowait;
/* When the kernel is gone. */
void aliases_drop(struct fuse *fuse) nowait;

void aliases_transfer(struct handover *state, struct fuse *fuse) nowait;
