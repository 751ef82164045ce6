/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/kernel_size.h"

/* The lower bound is stored as its complement, so that a new inode has an empty range. */

static void raise_to(_Atomic uint64_t *bound, uint64_t value)
{
    uint64_t before = *bound;

    while (before < value && !atomic_compare_exchange_weak(bound, &before, value))
        continue;
}

void kernel_size_lower(struct inode *inode, uint64_t size)
{
    raise_to(&inode->kernel_size.not_least, ~size);
}

void kernel_size_offer(struct inode *inode, uint64_t size)
{
    kernel_size_lower(inode, size);
    raise_to(&inode->kernel_size.most, size);
}

void kernel_size_offer_stat(const struct fuse *fuse, const struct iatt *stat)
{
    AUTO(inode) inode = S_ISREG(stat->mode) ? inode_find(fuse->root->table, &stat->gfid) : NULL;

    if (inode)
        kernel_size_offer(inode, stat->size);
}

void kernel_size_raise(struct inode *inode, uint64_t size)
{
    uint64_t before = inode->kernel_size.not_least;

    raise_to(&inode->kernel_size.most, size);
    while (~before < size &&
           !atomic_compare_exchange_weak(&inode->kernel_size.not_least, &before, ~size))
        continue;
}

void kernel_size_set(struct inode *inode, uint64_t size)
{
    inode->kernel_size.not_least = ~size;
    inode->kernel_size.most = size;
}

bool kernel_size_may_be(const struct inode *inode, uint64_t size)
{
    return ~inode->kernel_size.not_least <= size && size <= inode->kernel_size.most;
}
