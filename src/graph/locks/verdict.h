/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether a program's locks stand: whether enough bricks have granted them that nobody else can
 * have got them. Nothing here sends a request or waits.
 *
 *     if (!locks_stand(fd->inode, locks_protecting(fd), &voters, serving))
 *         ...
 */
#pragma once

#include "graph/locks/table.h"

/* The bricks that count. Each has a seat, which is a bit; several bricks can share one. */
struct lock_voters {
    struct xlator *const *children; /* the bricks below child i have seat i */
    uint32_t count;                 /* 0: every brick has seat 0, */
    bool must_stay;                 /* or only those that stay in the graph that is being edited */
    const struct xlator *set;       /* whose quorum it is; NULL: any seat is enough */
    bool (*is_quorum)(const struct xlator *set, uint32_t seats);
};

/* The rule for one part of a row that these seats hold. It is pure. */
bool lock_stands(enum lock_state state, uint32_t holders, const struct lock_voters *voters) nowait;

/* Whether all of those that are held stand on the seats that are `serving`. */
bool locks_stand(const struct inode *inode, struct lock_filter filter,
                 const struct lock_voters *voters, uint32_t serving) nowait;
/* The seats that hold all of them. */
uint32_t locks_holders(const struct inode *inode, struct lock_filter filter,
                       const struct lock_voters *voters) nowait;
/* Marks the rows that do not stand as lost. The descriptors that they may have protected fail from
 * now on: the one through which a flock was taken, and for an fcntl lock all that are open. Returns
 * whether there were any. */
bool locks_lose_fallen(struct inode *inode, const struct lock_voters *voters) nowait;

/* A request replaces its owner's grants brick by brick, so they cannot show whether the old rows
 * stand. Around each attempt, a set therefore keeps the seats that held those rows before it, and
 * the verdict goes by them. request may be NULL. */
uint32_t lock_conversion_begin(struct lock_change *request, const struct lock_voters *voters)
    nowait;
/* granted: 0 after a failure. */
void lock_conversion_end(struct lock_change *request, uint32_t granted) nowait;
