/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The locks of fcntl(2) and flock(2): one owner's ranges never overlap, neighbours of one type are
 * one. */
#include <errno.h>
#include <string.h>

#include "xlators/features/locks/locks.h"

/* --- ranges ---------------------------------------------------------------------------------- */
static bool is_owners(const struct held *held, const struct held *want)
{
    return held->kind == want->kind && held->client == want->client &&
           lkowner_equal(&held->owner, &want->owner);
}

static struct held *piece_of(struct held *want, const struct held *from, struct lock_range range)
{
    struct held *piece = want->spare[0] ? TAKE(want->spare[0]) : TAKE(want->spare[1]);

    assert(piece); /* one range cuts at most two others in two pieces to keep */
    piece->kind = from->kind;
    piece->client = from->client;
    piece->inode = from->inode;
    piece->owner = from->owner;
    piece->type = from->type;
    piece->pid = from->pid;
    piece->caller_uid = from->caller_uid;
    piece->fd = from->fd;
    piece->start = range.start;
    piece->end = range.end;
    return piece;
}

/* Locks of one type are one, unless they were taken through two open files: each ends with its own,
 * and is lost with its own. */
static bool is_same(const struct held *held, const struct held *want)
{
    return held->type == want->type && held->fd == want->fd;
}

/* Whether that is one lock more: the range lies within another lock. */
bool posix_splits_locked(const struct held *want)
{
    struct held_walk walk = held_walk_in(want->inode, held_range(want));
    for (const struct held *held; (held = held_next_locked(&walk));)
        if (is_owners(held, want) && !is_same(held, want) && held->start < want->start &&
            held->end > want->end)
            return true;
    return false;
}

bool posix_apply_locked(struct locks_inode *li, struct held *want)
{
    struct lock_range range = held_range(want);
    struct held_walk walk = held_walk_in(li, lock_range_widened(range));
    bool makes_room = false;

    for (struct held *held; (held = held_next_locked(&walk));) {
        if (!is_owners(held, want))
            continue;
        const struct lock_cut cut = lock_range_cut(held_range(held), &range, is_same(held, want));
        if (!cut.is_hit)
            continue;
        makes_room |= held->type != want->type && want->type != RANGE_WRITE;
        if (cut.has_head)
            held_grant_locked(piece_of(want, held, cut.head));
        if (cut.has_tail)
            held_grant_locked(piece_of(want, held, cut.tail));
        held_drop_locked(held);
    }
    want->start = range.start;
    want->end = range.end;
    for (int i = 0; i < 2; i++)
        held_free(TAKE(want->spare[i]));
    if (want->type == RANGE_UNLOCK)
        held_free(want);
    else
        held_grant_locked(want);
    return makes_room;
}
