/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Notes which inodes this mount has changed since its latest syncfs. It holds no references, so an
 * inode can be evicted with its note; only the fact remains.
 *
 *     changes_note_request(req);      // just before the reply
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* inode NULL: an unlisted one. */
void changes_note(struct fuse *fuse, struct inode *inode) nowait;
void changes_note_request(const struct request *req) nowait;
