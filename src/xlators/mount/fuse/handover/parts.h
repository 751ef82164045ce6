/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the hand-over and the rest of the mount need of each other. */
#pragma once

#include "xlators/mount/fuse/handover/handover.h"
#include "xlators/mount/fuse/kernel/request.h"

/* command.c */
int handover_ioctl_run(struct request *req);
void handover_reply_success(struct fuse *fuse);

/* transfer.c: what a recovery needs as well. */
void mount_transfer(struct handover *state, struct fuse *fuse);

/* inodes.c: the inodes, and the open files after them. */
void inodes_transfer(struct handover *state, struct fuse *fuse);
void handles_transfer(struct handover *state, struct fuse *fuse);
