/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/mode.h"

#include <fcntl.h>

bool fuse_cannot_read(const struct fuse *fuse, uint32_t flags)
{
    return (fuse->flags & FUSE_WRITEBACK_CACHE) && (flags & O_ACCMODE) == O_WRONLY;
}

/* Whoever can read and write a file can map it, and change it so that not even the kernel knows. */
bool may_be_mapped(struct inode *inode)
{
    const struct fd *fd;

    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
    if ((fd->flags & O_ACCMODE) == O_RDWR)
        return true;
    return false;
}

/* Through its page cache the kernel appends piece by piece, and others may append in between. A
 * file that can be mapped needs that cache if the kernel cannot map without it. */
static bool appends_directly(const struct fuse *fuse, uint32_t flags)
{
    bool can_be_mapped = (flags & O_ACCMODE) == O_RDWR;
    return (flags & O_APPEND) && (flags & O_ACCMODE) != O_RDONLY &&
           (!can_be_mapped || (fuse->flags & WIRE_INIT_DIRECT_IO_ALLOW_MMAP));
}

/* O_DIRECT bypasses the cache without the flag, and the requests of a large call are then sent in
 * parallel. But writers take turns, so only the first write-only open goes without it. With the
 * write-back cache a reader needs the flag, or it would stop at the kernel's size. Before Linux 6.6
 * the flag forbids shared mappings, so O_RDWR does not get it either. */
static bool needs_direct_flag(const struct fuse *fuse, uint32_t flags, bool is_only_open)
{
    const bool may_share = (flags & O_ACCMODE) == O_RDWR ||
                           ((flags & O_ACCMODE) == O_WRONLY && !is_only_open);
    bool needs_mappings = (flags & (O_ACCMODE | O_APPEND)) == O_RDWR &&
                          !(fuse->flags & WIRE_INIT_DIRECT_IO_ALLOW_MMAP);

    return (flags & O_DIRECT) &&
           ((may_share && !needs_mappings) || (fuse->flags & FUSE_WRITEBACK_CACHE));
}

/* Filling the pages costs an allocation and a copy: see read_back.h. */
static bool only_writes(const struct fuse *fuse, uint32_t flags)
{
    return (flags & (O_ACCMODE | O_DIRECT)) == O_WRONLY && (fuse->flags & FUSE_AUTO_INVAL_DATA) &&
           (fuse->flags & WIRE_INIT_DIRECT_IO_ALLOW_MMAP) && fuse->pages.fill_credit <= 0;
}

bool mode_is_direct(const struct fuse *fuse, uint32_t flags, bool is_only_open)
{
    if (fuse->direct == DIRECT_ALWAYS || fuse_cannot_read(fuse, flags))
        return true;
    return fuse->direct == DIRECT_AUTO &&
           (needs_direct_flag(fuse, flags, is_only_open) || appends_directly(fuse, flags) ||
            (is_only_open && only_writes(fuse, flags)));
}

/* Without automatic invalidation, or with the write-back cache, the mount is the only writer. */
bool mode_is_watched(const struct fuse *fuse, uint32_t flags)
{
    return (fuse->flags & FUSE_AUTO_INVAL_DATA) && !(fuse->flags & FUSE_WRITEBACK_CACHE) &&
           (flags & O_ACCMODE) != O_WRONLY && !(flags & O_DIRECT);
}

bool mode_keeps_pages(const struct fuse *fuse)
{
    return fuse->options.keep_cache && mode_is_watched(fuse, O_RDONLY);
}
