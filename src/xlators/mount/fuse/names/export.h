/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* File handles (open_by_handle_at, the kernel's NFS server) of inodes that the kernel has dropped.
 *
 * The kernel then sends LOOKUP "." with the old nodeid, which is too short to hold a gfid. So the
 * mount keeps the gfids of the latest file-handle-limit forgotten inodes. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* Handles FORGET of an ordinary inode. */
void export_forget(struct fuse *fuse, struct inode *inode, uint64_t count) nowait;

bool export_find(struct fuse *fuse, uint64_t nodeid, gfid_t *ret_gfid) nowait;

void forgotten_transfer(struct handover *state, struct names_mount *own, uint64_t limit) nowait;
