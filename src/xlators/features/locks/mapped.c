/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files that programs use as shared memory (docs/spec/mortar-pages.md). Two mounts do not share
 * memory, so from a mount's mark until the file's last close, no byte is locked by two of them.
 * And a mount with an in-use lock (fop/mapping_mark.h) is the only one with fcntl locks.
 *
 * Then a mount without a lock waits for those of all others. If two had locks before the mark came,
 * the one with the mark goes on. So a mark is refused while another mount has a mark and a lock. */
#include "core/env.h"
#include "fop/mapping_mark.h"
#include "xlators/features/locks/locks.h"

#define LOG_NS (60 * NS_PER_S)

struct stake { /* of one mount in a file */
    bool has_lock, has_mark;
    bool claims_file;
};

bool held_is_mark(const struct held *held)
{
    return held->kind == HELD_FLOCK && is_mapping_mark(&held->owner, held->start);
}

static bool is_in_use(const struct held *held)
{
    return held->kind == HELD_POSIX &&
           is_in_use_lock(held->type == RANGE_READ, held->start, held->end);
}

static bool claims_file(const struct held *held)
{
    return is_in_use(held) || (held_is_mark(held) && held->end < MAPPING_MARK_END);
}

static bool is_same_mount(const struct locks_client *a, const struct locks_client *b)
{
    return a == b || client_precedes(a->identity, b->identity) ||
           client_precedes(b->identity, a->identity);
}

static struct stake stake_of(const struct locks_inode *li, const struct locks_client *lc)
{
    struct stake stake = { 0 };

    for (const struct held *held = TAILQ_FIRST(&li->granted); held;
         held = TAILQ_NEXT(held, in_inode)) {
        if (!held_is_range(held) || !is_same_mount(held->client, lc))
            continue;
        stake.has_lock |= held->kind == HELD_POSIX;
        stake.has_mark |= held_is_mark(held);
        stake.claims_file |= claims_file(held);
    }
    return stake;
}

bool mapped_excludes(const struct held *held, const struct held *want)
{
    const struct locks_inode *li = held->inode;
    const bool are_marks = held_is_mark(held) && held_is_mark(want);

    if (!li->is_mapped || want->reclaims || is_same_mount(held->client, want->client) ||
        !(are_marks || (held->kind == HELD_POSIX && want->kind == HELD_POSIX)))
        return false;
    const struct stake holder = stake_of(li, held->client), asker = stake_of(li, want->client);
    if (!holder.claims_file && !asker.claims_file && !claims_file(want))
        return !are_marks && !want->catches_up && held->start <= want->end &&
               want->start <= held->end;
    if (are_marks)
        return holder.has_lock;
    if (want->catches_up)
        return holder.has_mark && !asker.has_mark;
    return !asker.has_lock || (holder.has_mark && (!asker.has_mark || is_in_use(want)));
}

/* A wide lock that is still there has an unresponsive holder, who counts as a user. A test of the
 * turn's byte finds a read lock only if there is one. */
uint32_t mapped_shown_type_locked(const struct held *blocker, const struct held *want)
{
    if (!want->inode->is_mapped || !blocker->client || want->kind != HELD_POSIX ||
        want->start != want->end || is_same_mount(blocker->client, want->client))
        return blocker->type;
    if (blocker->is_wide)
        return RANGE_READ;
    if (want->start != MAPPING_TURN_BYTE)
        return blocker->type;
    return stake_of(want->inode, blocker->client).claims_file ? RANGE_READ : RANGE_WRITE;
}

/* --- memory that was lost with its mount ---------------------------------------------------------
 * The bricks have only an old state of it. A program rebuilds it if it comes first, which it finds
 * out with a write lock. One that joins what it takes for a user would trust that state. */

static bool is_users_lock(const struct held *held)
{
    return held->inode->is_mapped && is_in_use(held) && held->start != MAPPING_TURN_BYTE;
}

/* A wide lock hides it, and has lost its flag if it was reclaimed. */
static bool may_be_users_lock(const struct held *held)
{
    return is_users_lock(held) || (held->inode->is_mapped && held->kind == HELD_POSIX &&
                                   held->start == 0 && held->end == UINT64_MAX);
}

void mapped_note_loss_locked(const struct held *held)
{
    held->inode->is_abandoned |= may_be_users_lock(held);
}

void mapped_note_grant_locked(const struct held *want)
{
    if (want->kind == HELD_POSIX && want->type == RANGE_WRITE)
        want->inode->is_abandoned = false;
}

bool mapped_would_mislead_locked(const struct held *want)
{
    const struct locks_inode *li = want->inode;
    bool is_abandoned = li->is_abandoned;

    if (want->mode == HELD_TEST || !is_users_lock(want) || want->reclaims || want->catches_up ||
        stake_of(li, want->client).has_lock)
        return false;
    for (const struct held *held = TAILQ_FIRST(&li->granted); held;
         held = TAILQ_NEXT(held, in_inode))
        is_abandoned |= held->client->is_silent && may_be_users_lock(held);
    return is_abandoned;
}

/* --- the log, and the rule's end -------------------------------------------------------------- */

void mapped_note_refusal_locked(struct locks *locks, const struct held *blocker,
                                const struct held *want)
{
    struct locks_inode *li = want->inode;
    char gfid[UUID_TEXT_SIZE];

    if (!li->is_mapped || blocker == &locks->bar || !mapped_excludes(blocker, want) ||
        env_now_ns() < li->next_log_ns)
        return;
    li->next_log_ns = env_now_ns() + LOG_NS;
    log_warn(locks->xl, 0,
             "client %s gets no lock on gfid %s while client %s has one: programs share memory "
             "through that file, as SQLite in WAL mode and LMDB do, which works only within one "
             "mount. Run them on one mount, or close the file on the other",
             want->client->uid, gfid_format(&li->inode->gfid, gfid), blocker->client->uid);
}

static bool has_other_open(const struct fd *closed)
{
    HOLD(&closed->inode->slots.mutex);
    for (const struct fd *fd = LIST_FIRST(&closed->inode->fds); fd; fd = LIST_NEXT(fd, of_inode))
        if (fd != closed && !fd->anonymous)
            return true;
    return false;
}

/* A program that has waited for its first lock maps the file only afterwards, and may never show
 * that to its mount. So the rule outlasts the marks. */
void mapped_note_release(struct xlator *xl, const struct fd *fd)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = fd->inode ? slot_get(&fd->inode->slots, xl) : NULL;

    if (!li)
        return;
    HOLD(&locks->mutex);
    if (li->is_mapped && !has_other_open(fd))
        li->is_mapped = li->is_abandoned = false;
}
