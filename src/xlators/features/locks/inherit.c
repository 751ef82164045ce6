/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A mount's process inherits the locks of one that has crashed (graph/lineage.h).
 *
 * It gets a lock only if a predecessor still has one that covers it, so nobody else can have had it
 * since. The predecessor keeps its own until its session ends. A request can therefore be repeated
 * or undone, and a process that crashes half-way leaves everything to the next one. */
#include <errno.h>

#include "core/env.h"
#include "xlators/features/locks/locks.h"

#define JOURNAL_LIMIT_NS (2 * NS_PER_S)
#define POLL_NS NS_PER_MS

static bool is_inheritable(const struct held *held, const struct held *want)
{
    return held->kind == want->kind && lkowner_equal(&held->owner, &want->owner) &&
           client_precedes(held->client->identity, want->client->identity) &&
           (held->type == RANGE_WRITE || want->type == RANGE_READ) && !held->fd->is_void;
}

static const struct held *inheritable_at_locked(const struct held *want, uint64_t offset)
{
    struct held_walk walk = held_walk_in(want->inode, (struct lock_range){ offset, offset });

    for (const struct held *held; (held = held_next_locked(&walk));)
        if (is_inheritable(held, want))
            return held;
    return NULL;
}

static bool is_covered_locked(const struct held *want)
{
    const struct held *held = inheritable_at_locked(want, want->start);

    while (held && held->end < want->end)
        held = inheritable_at_locked(want, held->end + 1);
    return held != NULL;
}

/* The predecessor's copy has the mount's share of the memory, and is about to end. */
static bool has_room_locked(const struct held *want)
{
    return want->client->range_count < RESTORED_LOCKS_MAX &&
           want->client->locks->held_bytes < HELD_BYTES_MAX;
}

/* -EAGAIN: the journal does not have the heir's session yet. */
static int inherit(struct locks *locks, struct held *want, bool awaits_journal)
{
    struct locks_inode *li = want->inode;
    const struct room all = { .kind = want->kind, .end = UINT64_MAX };

    LOCKS_HOLD(locks);
    if (want->client->gone || !has_room_locked(want) || !is_covered_locked(want))
        return -ENOLCK;
    if (!journal_has_entered_locked(locks, want->client) && awaits_journal)
        return -EAGAIN;
    struct held_walk walk = held_walk_near(li, want);
    for (const struct held *held; (held = held_next_locked(&walk));)
        if (held_conflicts(held, want))
            return -ENOLCK; /* no request may break the brick's own promise */
    if (posix_apply_locked(li, want))
        locks_grant_locked(locks, li, all);
    return 0;
}

/* A lock that is not in the journal yet would end with the brick, which is better than now. */
int inherit_take(struct xlator *xl, const struct call *call, struct held *want)
{
    const uint64_t until_ns = env_now_ns() + JOURNAL_LIMIT_NS;
    int ret = -ENOLCK;

    want->inode = slot_get(&want->fd->inode->slots, xl);
    want->spare[0] = held_new(want->kind, call);
    want->spare[1] = held_new(want->kind, call);
    while (want->inode && want->spare[0] && want->spare[1] &&
           (ret = inherit(xl->state, want, env_now_ns() < until_ns)) == -EAGAIN) {
        call_step_aside(call);
        env_sleep(POLL_NS);
    }
    if (ret < 0)
        held_free(want);
    return ret;
}
