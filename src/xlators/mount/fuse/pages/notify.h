/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel is told without having asked.
 *
 *     kernel_forget_range(fuse, inode, 0, 0);   // another client may have written it
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* It looks the name up again. Waits for the directory's lock. */
void kernel_forget_name(struct fuse *fuse, uint64_t dir_nodeid, const char *name);
/* A notification about a file voids the replies that it overtakes. So all of them pass this guard,
 * which waits for readers that are learning of a smaller size (shortened.h). */
struct notice {
    struct fuse *fuse;
    struct inode *inode;
    struct pages *pages; /* NULL: the file was never opened */
};

#define NOTICE_WAIT_NS (100 * NS_PER_MS) /* the usual limit: another client may wait meanwhile */
/* Readers are awaited for limit_ns, and new ones wait until the end. */
struct notice notice_begin(struct fuse *fuse, struct inode *inode, uint64_t limit_ns);
void notice_end(const struct notice *notice) nowait;
bool notice_would_wait(const struct fuse *fuse, struct inode *inode) nowait;
/* The kernel drops so many cached bytes; 0: all that follow. Its own changes are written back
 * first. *ret_thread, which may be NULL, gets the id of the thread before that blocks. */
void notice_forget_range(const struct notice *notice, uint64_t offset, uint64_t bytes,
                         _Atomic uint32_t *ret_thread);
/* It takes this size if it knows a smaller one. */
void notice_raise_size(const struct notice *notice, uint64_t size);

/* These two pass the guard by themselves. false: the kernel does not know the inode. */
bool kernel_forget_attributes(struct fuse *fuse, struct inode *inode);
void kernel_forget_range(struct fuse *fuse, struct inode *inode, uint64_t offset, uint64_t bytes);

/* It forgets these inodes as a whole, but for those that somebody uses. They may be gone. */
void kernel_forget_inodes(struct fuse *fuse, const uint64_t *nodeids, uint64_t count);
/* All that nobody uses: older kernels cannot be asked for less. */
must_check int kernel_forget_unused(struct fuse *fuse);

/* It sends again what was read and not answered. */
must_check int kernel_resend(struct fuse *fuse);
