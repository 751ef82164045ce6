/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks whose file is being closed.
 *
 * flock and OFD locks end with the last close, which Linux reports to a mount only after close(2)
 * has returned. A program on another client could then be refused a lock that nobody holds. Every
 * close is announced by a FLUSH, so a request that would be refused waits briefly after one. */
#include "core/env.h"
#include "xlators/features/locks/locks.h"

#define CLOSING_NS (500 * NS_PER_MS)
#define POLL_FIRST_NS (250 * NS_PER_US)
#define POLL_LAST_NS (16 * NS_PER_MS)

void closing_note_flush(struct xlator *xl, const struct fd *fd)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = slot_get(&fd->inode->slots, xl);
    struct held *held;

    HOLD(&locks->mutex);
    TAILQ_FOREACH(held, &li->granted, in_inode)
    if (held->fd == fd)
        held->closing_until_ns = env_now_ns() + CLOSING_NS;
}

/* A mount orders its own requests after its releases. */
static bool is_only_blocked_by_closes(struct locks *locks, const struct locks_inode *li,
                                      const struct held *want)
{
    bool is_blocked = false;

    HOLD(&locks->mutex);
    struct held_walk walk = held_walk_near(li, want);
    for (const struct held *held; (held = held_next_locked(&walk));) {
        if (!held_conflicts(held, want))
            continue;
        if (held->client == want->client || env_now_ns() >= held->closing_until_ns)
            return false;
        is_blocked = true;
    }
    return is_blocked;
}

void closing_await(struct xlator *xl, const struct call *call, const struct held *want)
{
    const struct locks_inode *li = slot_get(&want->fd->inode->slots, xl);
    const uint64_t until_ns = env_now_ns() + CLOSING_NS;

    if (!li || want->mode == HELD_WAIT || want->reclaims || want->reclaims_proxied)
        return;
    for (uint64_t pause_ns = POLL_FIRST_NS;
         is_only_blocked_by_closes(xl->state, li, want) && env_now_ns() < until_ns;
         pause_ns = MIN(2 * pause_ns, POLL_LAST_NS)) {
        call_step_aside(call);
        env_sleep(pause_ns);
    }
}
