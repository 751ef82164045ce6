/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Notes which inodes this mount has changed since its latest syncfs. It holds no references, so an
 * inode can be evicted with its note; only the fact remains.
 *
 *     changes_note_request(req);      // just before the reply
 */
#pragma once

#include "core/sync.h"

struct fuse;
struct inode;
struct request;

struct changes {
    _Atomic bool exist;
    _Atomic bool have_unlisted; /* of evicted inodes, or of those that cannot be opened */
    _Atomic uint64_t sessions;  /* the graph's brick_sessions at the first of them */
    _Atomic uint32_t reboots;   /* likewise */

    struct fmutex syncing; /* one syncfs at a time */
};

/* Its data or attributes. Changes of names have OP_NAMES. */
bool request_changes_inode(const struct request *req) nowait;

/* inode NULL: an unlisted one. */
void changes_note(struct fuse *fuse, struct inode *inode) nowait;
void changes_note_request(const struct request *req) nowait;
