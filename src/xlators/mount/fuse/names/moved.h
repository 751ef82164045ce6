/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* rename(2) of a directory that another client has moved.
 *
 * Linux has one dentry for a directory, and moves it when a lookup finds it under another parent.
 * That needs the file system's rename lock, which a rename between two directories holds during its
 * own lookups: the result is ESTALE, however often it is tried. Such a lookup therefore gets an
 * alias (alias.h), which needs no move. The next lookup replaces it by the real node. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* The kernel now has the directory below this parent. */
void moved_note_parent(const struct fuse *fuse, struct inode *dir, const struct inode *parent)
    nowait;
/* Before the reply to a LOOKUP that has found `stat`. May set req->way. */
void moved_lookup(struct request *req, const struct iatt *stat);
/* After a rename. stat: of the file, or NULL if it is not known what has moved. */
void moved_note_rename(struct fuse *fuse, const struct rename_args *args, const struct iatt *stat)
    nowait;
