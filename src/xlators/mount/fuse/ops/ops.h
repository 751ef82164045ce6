/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The handlers that dispatch.c names. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

int lookup_run(struct request *req);
int forget_run(struct request *req);
int batch_forget_run(struct request *req);
int readlink_run(struct request *req);
int symlink_run(struct request *req);
int mknod_run(struct request *req);
int mkdir_run(struct request *req);
int unlink_run(struct request *req);
int rmdir_run(struct request *req);
int rename_run(struct request *req);
int rename2_run(struct request *req);
int link_run(struct request *req);
int create_run(struct request *req);

int open_run(struct request *req);
int read_run(struct request *req);
int write_run(struct request *req);
int flush_run(struct request *req);
int release_run(struct request *req);
int fsync_run(struct request *req);
int fallocate_run(struct request *req);
int lseek_run(struct request *req);
int copy_file_range_run(struct request *req);

int getattr_run(struct request *req);
int setattr_run(struct request *req);
int access_run(struct request *req);
int statfs_run(struct request *req);

int opendir_run(struct request *req);
int readdir_run(struct request *req);
int fsyncdir_run(struct request *req);

int getlk_run(struct request *req);
int setlk_run(struct request *req);

int setxattr_run(struct request *req);
int getxattr_run(struct request *req);
int listxattr_run(struct request *req);
int removexattr_run(struct request *req);

/* These return NULL for a request that is not theirs. The second also resolves aliases. */
const struct operation *export_operation(const struct request *req) nowait;
const struct operation *alias_operation(struct request *req) nowait;
const struct operation *file_flags_operation(const struct request *req) nowait;

void fuse_chores_start(struct fuse *fuse);
