/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one record of "acknowledged changes are lost" (docs/spec/mortar-losses.md). Each inode has
 * one, and so has its table, for syncfs. A listener has a cursor: the count that it has heard of.
 *
 *     inode_note_loss(inode, -EIO);        // whoever detects it
 *     ret = fd_take_loss(fd);              // at the end of an fsync
 */
#pragma once

#include <stdint.h>

#include "core/auto.h"

struct fd;
struct inode;

struct losses {
    _Atomic uint32_t count;
    _Atomic uint32_t heard; /* by any descriptor: new cursors begin here. A table's: by syncfs */
    _Atomic int error;      /* of the latest */
};

/* Errors other than ENOSPC and EDQUOT become EIO, so that no caller takes a loss for temporary. */
void losses_add(struct losses *losses, int error) nowait;
/* Returns the error if the cursor is behind, and advances it. */
int losses_take(struct losses *losses, _Atomic uint32_t *cursor) nowait;

static inline bool losses_are_unheard(const struct losses *losses)
{
    return losses->heard != losses->count;
}

/* For the inode's descriptors, and for the next syncfs. */
void inode_note_loss(struct inode *inode, int error) nowait;
/* NULL, or where that also counts, in memory that outlasts the process. */
extern _Atomic uint32_t *losses_shared_count;
/* Whether its next fsync fails, and a way to make it so for this descriptor alone. */
bool fd_has_loss(const struct fd *fd) nowait;
void fd_owe_loss(struct fd *fd) nowait;
/* An anonymous descriptor hears only what nobody else has. */
int fd_take_loss(struct fd *fd) nowait;
