/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the hand-over and the rest of the mount need of each other. */
#pragma once

#include "xlators/mount/fuse/handover/handover.h"
#include "xlators/mount/fuse/kernel/request.h"

struct lock_waiter { /* a SETLKW that the old process has read, and the new one runs */
    uint32_t device;
    struct fuse_in_header header;
    struct fuse_lk_in in;
};

/* command.c */
int handover_ioctl_run(struct request *req);
void handover_reply_success(struct fuse *fuse);

/* pause.c */
void reader_park(struct fuse *fuse);
void readers_release(struct fuse *fuse) nowait;

/* transfer.c: what a recovery needs as well. */
void mount_transfer(struct handover *state, struct fuse *fuse);

/* inodes.c: the inodes, and the open files after them. */
void inodes_transfer(struct handover *state, struct fuse *fuse);
void handles_transfer(struct handover *state, struct fuse *fuse);

/* Of the files that own these structures. */
void aliases_transfer(struct handover *state, struct fuse *fuse) nowait;
void tree_transfer(struct handover *state, struct tree *tree) nowait;
void pages_transfer_inode(struct handover *state, struct inode_state *node) nowait;
void pages_transfer_handle(struct handover *state, struct fuse *fuse, struct handle *handle) nowait;
void pages_recover_handle(struct handover *state, struct handle *handle, struct inode_state *node,
                          const struct ledger_record *record) nowait;
/* After a recovered handle has been opened again. */
void pages_reopen(struct fuse *fuse, struct handle *handle, uint64_t size) nowait;
must_check int request_resume(struct fuse *fuse, const struct lock_waiter *waiter);
void fuse_chores_start(struct fuse *fuse);
