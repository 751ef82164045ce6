/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/losses.h"

#include <errno.h>

#include "graph/inode.h"

_Atomic uint32_t *losses_shared_count;

void losses_add(struct losses *losses, int error)
{
    assert(error < 0);
    losses->error = error == -ENOSPC || error == -EDQUOT ? error : -EIO;
    losses->count++;
}

/* Concurrent callers may move a cursor back, which repeats a report but never omits one. */
int losses_take(struct losses *losses, _Atomic uint32_t *cursor)
{
    const uint32_t count = losses->count;

    if (*cursor == count || atomic_exchange(cursor, count) == count)
        return 0;
    return losses->error ?: -EIO;
}

void inode_note_loss(struct inode *inode, int error)
{
    if (losses_shared_count)
        ++*losses_shared_count;
    losses_add(&inode->losses, error);
    losses_add(inode_table_losses(inode->table), error);
}

bool fd_has_loss(const struct fd *fd)
{
    return fd->losses_heard != fd->inode->losses.count;
}

void fd_owe_loss(struct fd *fd)
{
    fd->losses_heard = fd->inode->losses.count - 1;
}

int fd_take_loss(struct fd *fd)
{
    struct losses *losses = &fd->inode->losses;
    const uint32_t count = losses->count;

    if (fd->ignores_losses)
        return 0;
    const int error = losses_take(losses, fd->anonymous ? &losses->heard : &fd->losses_heard);
    if (error && !fd->anonymous)
        losses->heard = count;
    return error;
}
