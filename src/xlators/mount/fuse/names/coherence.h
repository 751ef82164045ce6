/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the kernel's caches of names and attributes as current as the bricks' cache leases
 * (docs/spec/mortar-cache.md).
 *
 * A timeout never exceeds what the leases cover, and a recall invalidates what the kernel holds.
 * Invalidating a name needs the directory's lock, which an operation of this mount may hold while
 * it waits for the client that is recalling. So a recall waits at most until the name has expired,
 * and a directory that other clients are changing gets no timeouts for a while. After such a wait
 * no file gets one, for as long as the changes keep reaching other directories. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* Before a handler whose reply the kernel caches. */
void coherence_begin(struct request *req) nowait;
/* Lets the reply have a directory's old times. The kernel then gets no timeout for them. */
void coherence_take_old_times(struct request *req) nowait;
/* The timeouts of the reply, in seconds. Ask after counting the kernel's reference to the inode.
 * name is an entry of the request's directory, or NULL; mode is 0 if it is missing. */
double coherence_attr_timeout(const struct request *req, const gfid_t *gfid) nowait;
double coherence_name_timeout(const struct request *req, const char *name, uint32_t mode) nowait;
/* For a moment the kernel caches none of its attributes, so recalls need not invalidate them. */
void coherence_suspend(struct fuse *fuse, struct inode *inode);
/* After a request. If it has changed names, it may have waited for another mount's stall. */
void coherence_note_change(const struct request *req) nowait;
/* Before a rename, which moves the kernel's entry with its timeout. */
void coherence_note_rename(struct fuse *fuse, const struct rename_args *args, bool is_exchange)
    nowait;
/* Before the reply to a request that has succeeded. Linux applies a change only to the node of a
 * directory through which it was made, and not to its other ones (alias.h). */
void coherence_update_other_nodes(const struct request *req);

/* Whether the file's attributes may have been recalled in the last seconds. */
bool coherence_is_contended(struct fuse *fuse, const gfid_t *file) nowait;

/* EVENT_CACHE_RECALL. */
void coherence_recall(struct fuse *fuse, struct cache_notice *notice);
