/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel is told without having asked.
 *
 *     kernel_forget_file(fuse, inode, 0);       // another client may have written it
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* It looks the name up again. Waits for the directory's lock. */
void kernel_forget_name(struct fuse *fuse, uint64_t dir_nodeid, const char *name);
/* It asks for the attributes again. false: it does not know the inode. This and the next two first
 * wait, briefly, for readers that are learning of a smaller size (pages/shortened.h). */
bool kernel_forget_attributes(struct fuse *fuse, struct inode *inode);
/* And drops what it has cached of the data from that offset on; its own changes are written back
 * first. */
void kernel_forget_file(struct fuse *fuse, struct inode *inode, uint64_t offset);
/* Of so many bytes; 0: of all that follow. */
void kernel_forget_range(struct fuse *fuse, struct inode *inode, uint64_t offset,
                         uint64_t bytes);
/* The exceptions, for a caller that has waited for those readers, or has a reason not to. The
 * second stores the id of the thread that does it before that blocks. ret_thread may be NULL. */
bool kernel_forget_attributes_at_once(struct fuse *fuse, struct inode *inode);
void kernel_forget_range_at_once(struct fuse *fuse, struct inode *inode, uint64_t offset,
                                 uint64_t bytes, _Atomic uint32_t *ret_thread);
/* It forgets these inodes as a whole, but for those that somebody uses. They may be gone. */
void kernel_forget_inodes(struct fuse *fuse, const uint64_t *nodeids, uint64_t count);
/* All that nobody uses: older kernels cannot be asked for less. */
must_check int kernel_forget_unused(struct fuse *fuse);
/* It takes this size if it knows a smaller one. */
void kernel_raise_size(struct fuse *fuse, struct inode *inode, uint64_t size);
