/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/locks/locks.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/guards.h"
#include "fop/keys.h"
#include "graph/leases/lease_table.h"

struct held *held_new(enum held_kind kind, const struct call *call)
{
    struct held *held = calloc(1, sizeof(*held));
    if (!held)
        return NULL;
    held->kind = kind;
    held->owner = call->owner;
    held->pid = (uint32_t)call->pid;
    held->caller_pid = call->pid;
    held->caller_uid = call->uid;
    return held;
}

void held_free(struct held *held)
{
    if (!held)
        return;
    held_free(held->spare[0]);
    held_free(held->spare[1]);
    free(held->name);
    free(held);
}

void held_lock(const struct held *held, struct lock *ret_lock)
{
    *ret_lock = (struct lock){ .type = held->type, .start = held->start, .pid = held->pid,
                               .owner = held->owner };
    ret_lock->len = held->end == UINT64_MAX ? 0 : held->end - held->start + 1;
}

/* --- the mutex, and the answers after it ------------------------------------------------------ */
static void wait_answer(struct wait *wait)
{
    struct call_later *later = wait->later;
    int result = wait->result;

    (void)call_cancel_disarm(wait->cancel); /* the answer stands: granted beats interrupted */
    if (result < 0 && wait->out)
        *wait->out = (struct lock){};
    free(wait);
    later->answer(later, result);
}

void locks_hold_end(struct locks **locks)
{
    struct wait_list answers = STAILQ_HEAD_INITIALIZER(answers);
    pthread_mutex_t *mutex = &(*locks)->mutex;
    struct notice *notices = TAKE((*locks)->notices);
    struct xlator *xl = (*locks)->xl;
    struct wait *wait;

    STAILQ_CONCAT(&answers, &(*locks)->answers);
    hold_end(&mutex);
    while ((wait = STAILQ_FIRST(&answers)) != NULL) {
        STAILQ_REMOVE_HEAD(&answers, next);
        wait_answer(wait);
    }
    contention_send(xl, notices);
}

/* --- state of inodes and clients -------------------------------------------------------------- */
struct locks_inode *locks_inode_of(struct xlator *xl, struct inode *inode)
{
    struct locks_inode *li = slot_get(&inode->slots, xl);
    if (li)
        return li;
    li = calloc(1, sizeof(*li));
    if (!li)
        return NULL;
    li->inode = inode;
    TAILQ_INIT(&li->granted);
    TAILQ_INIT(&li->waiting);
    struct locks_inode *kept = slot_add(&inode->slots, xl, li);
    if (kept != li)
        free(li);
    return kept;
}

void locks_client_init(struct locks_client *lc, struct locks *locks, const char *uid,
                       const char *session)
{
    lc->locks = locks;
    lc->uid = uid;
    lc->session = session;
    TAILQ_INIT(&lc->all);
    for (unsigned i = 0; i < OWNER_BUCKETS; i++)
        TAILQ_INIT(&lc->waiting[i]);
}

struct locks_client *locks_client_of(struct xlator *xl, struct client *client)
{
    struct locks *locks = xl->state;
    if (!client)
        return &locks->internal;
    struct locks_client *lc = slot_get(&client->slots, xl);
    if (lc)
        return lc;
    lc = calloc(1, sizeof(*lc));
    if (!lc)
        return NULL;
    locks_client_init(lc, locks, client->uid, client->session);
    lc->identity = client;
    lc->is_vague = !client->session;
    struct locks_client *kept = slot_add(&client->slots, xl, lc);
    if (kept != lc)
        free(lc);
    return kept;
}

static void domains_sweep_locked(struct locks_inode *li)
{
    for (struct domain **at = &li->domains; *at;) {
        struct domain *domain = *at;
        if (domain->uses > 0) {
            at = &domain->next;
            continue;
        }
        *at = domain->next;
        li->domain_count--;
        free(domain);
    }
}

struct domain *domain_intern_locked(struct locks_inode *li, const char *name)
{
    for (struct domain *domain = li->domains; domain; domain = domain->next)
        if (strcmp(domain->name, name) == 0)
            return domain;
    size_t bytes = strlen(name) + 1;
    if (li->domain_count >= DOMAINS_IDLE_MAX)
        domains_sweep_locked(li);
    if (li->domain_count >= DOMAINS_PER_INODE_MAX || bytes > DOMAIN_BYTES_MAX)
        return NULL;
    struct domain *domain = malloc(sizeof(*domain) + bytes);
    if (!domain)
        return NULL;
    memcpy(domain->name, name, bytes);
    domain->uses = 0;
    domain->next = li->domains;
    li->domains = domain;
    li->domain_count++;
    return domain;
}

/* --- who stands in whose way ----------------------------------------------------------------- */
static bool same_owner(const struct held *a, const struct held *b)
{
    return lkowner_equal(&a->owner, &b->owner) &&
           (a->client == b->client || owner_is_proxied(&a->owner) ||
            (held_is_range(a) && client_precedes(a->client->identity, b->client->identity)));
}

/* Where waiters of that owner are. */
static struct held_list *waiting_of(struct locks_client *lc, const struct lkowner *owner)
{
    uint32_t hash = 2166136261u;
    for (uint32_t i = 0; i < owner->bytes; i++)
        hash = (hash ^ owner->data[i]) * 16777619u;
    return &lc->waiting[(hash ^ hash >> 16) % OWNER_BUCKETS];
}

static bool overlap(const struct held *a, const struct held *b)
{
    if (a->kind == HELD_ENTRYLK)
        return !a->name || !b->name || strcmp(a->name, b->name) == 0;
    return a->start <= b->end && b->start <= a->end;
}

/* What a genuine client locks may be flock's or fcntl's, and is in the way of both. */
static bool meet(const struct held *a, const struct held *b)
{
    return a->kind == b->kind ||
           (held_is_range(a) && held_is_range(b) && (a->client->is_vague || b->client->is_vague));
}

/* Names are locked by one owner only, whatever type he asks for: as the genuine brick does. */
static bool conflict_anywhere(const struct held *a, const struct held *b)
{
    bool excludes = a->type == RANGE_WRITE || b->type == RANGE_WRITE || a->kind == HELD_ENTRYLK;
    if (held_is_mark(a) || held_is_mark(b))
        return false;
    return meet(a, b) && a->domain == b->domain && !same_owner(a, b) && overlap(a, b) &&
           excludes && !(a->is_suspended && b->suspend);
}

static bool conflict(const struct held *a, const struct held *b)
{
    return conflict_anywhere(a, b) || (a->inode->is_mapped && mapped_excludes(a, b));
}

bool held_conflicts(const struct held *held, const struct held *want)
{
    return conflict(held, want);
}

struct held_walk held_walk_in(const struct locks_inode *li, struct lock_range range)
{
    return (struct held_walk){ li, .is_indexed = true, .cursor = lock_cursor_in(0, range) };
}

struct held_walk held_walk_near(const struct locks_inode *li, const struct held *want)
{
    if (li->is_mapped && held_is_range(want))
        return held_walk_in(li, (struct lock_range){ 0, UINT64_MAX });
    return held_is_range(want) ? held_walk_in(li, held_range(want))
                               : (struct held_walk){ li, .next = TAILQ_FIRST(&li->granted) };
}

struct held *held_next_locked(struct held_walk *walk)
{
    struct held *held = walk->next;

    if (walk->is_indexed) {
        struct lock_node *node = lock_index_next(&walk->inode->ranges, &walk->cursor);
        return node ? container_of(node, struct held, node) : NULL;
    }
    walk->next = held ? TAILQ_NEXT(held, in_inode) : NULL;
    return held;
}

/* The first granted lock that stands in want's way, or NULL. Who is silent does not. */
static struct held *blocker_of(const struct locks_inode *li, const struct held *want)
{
    struct held_walk walk = held_walk_near(li, want);
    for (struct held *held; (held = held_next_locked(&walk));)
        if (!held->client->is_silent && conflict(held, want))
            return held;
    return want->suspend == SUSPEND_PART ? part_yields_to_locked(want) : NULL;
}

const struct held *held_blocker_locked(const struct held *want)
{
    return blocker_of(want->inode, want);
}

static void notify_blockers_locked(struct locks *locks, const struct held *want)
{
    struct held *held;
    TAILQ_FOREACH (held, &want->inode->granted, in_inode)
        if (conflict(held, want))
            contention_note_locked(locks, held, want);
}

void held_note_waiters_locked(struct locks *locks, struct held *held)
{
    const struct held *want;
    TAILQ_FOREACH (want, &held->inode->waiting, in_inode)
        if (conflict(held, want))
            contention_note_locked(locks, held, want);
}

/* --- deadlock: would `want` (not yet queued) close a ring of waiting posix owners? ------------ */
enum { SEARCH_STEPS_MAX = 1000000 }; /* a ring that hides behind more is waited out */

struct search { /* breadth first; every waiter is looked at once */
    const struct held *want;
    uint64_t number;
    struct held_list todo;
    uint32_t steps;
};

/* Whether the owner of blocker is who wants; else what he waits for himself is to be looked at. */
static bool visit(struct search *search, const struct held *blocker)
{
    struct held *other;

    if (same_owner(search->want, blocker))
        return true;
    TAILQ_FOREACH (other, waiting_of(blocker->client, &blocker->owner), in_waiting) {
        search->steps++;
        if (other->kind != HELD_POSIX || other->search == search->number ||
            !same_owner(other, blocker))
            continue;
        other->search = search->number;
        TAILQ_INSERT_TAIL(&search->todo, other, in_search);
    }
    return false;
}

static bool ring_closes(struct search *search, const struct locks_inode *li,
                        const struct held *waiting)
{
    struct held_walk walk = held_walk_near(li, waiting);
    for (struct held *held; (held = held_next_locked(&walk));) {
        if (++search->steps > SEARCH_STEPS_MAX)
            return false;
        if (conflict(held, waiting) && visit(search, held))
            return true;
    }
    return false;
}

static bool deadlocks_locked(struct locks *locks, const struct locks_inode *li,
                             const struct held *want)
{
    struct search search = { .want = want, .number = ++locks->searches };
    struct held *waiting;

    if (want->kind != HELD_POSIX)
        return false;
    TAILQ_INIT(&search.todo);
    if (ring_closes(&search, li, want))
        return true;
    while ((waiting = TAILQ_FIRST(&search.todo)) != NULL) {
        TAILQ_REMOVE(&search.todo, waiting, in_search);
        if (ring_closes(&search, waiting->inode, waiting))
            return true;
    }
    return false;
}

/* --- lists: every record on one holds a reference to its inode -------------------------------- */
/* With all that may be there for its sake only. */
static uint64_t held_bytes(const struct held *held)
{
    return sizeof(*held) + sizeof(*held->inode) + sizeof(*held->inode->inode) +
           (held->domain ? sizeof(*held->domain) + strlen(held->domain->name) : 0) +
           (held->name ? strlen(held->name) : 0);
}

/* An application at its limit can still write, which takes internal locks. */
bool client_has_room_locked(const struct held *like, uint32_t more)
{
    const struct locks_client *lc = like->client;
    uint32_t count = held_is_range(like) ? lc->range_count : lc->count - lc->range_count;
    uint64_t used = lc->locks->held_bytes;
    uint64_t left = used < HELD_BYTES_MAX ? HELD_BYTES_MAX - used : 0;
    const bool restores = like->reclaims || like->catches_up;

    return count + more <= (restores ? RESTORED_LOCKS_MAX : LOCKS_PER_CLIENT_MAX) &&
           lc->bytes < MAX(left / 4, (uint64_t)HELD_BYTES_ALWAYS);
}

static void file_locks_add(const struct held *held, int change)
{
    held->client->range_count += held_is_range(held) ? (uint32_t)change : 0;
    if (held_is_range(held) && held->client->identity)
        held->client->identity->file_locks += (uint32_t)change;
}

static void enter_locked(struct held *held, struct held_list *list)
{
    uint64_t bytes = held_bytes(held);

    TAILQ_INSERT_TAIL(list, held, in_inode);
    TAILQ_INSERT_TAIL(&held->client->all, held, in_client);
    held->client->count++;
    file_locks_add(held, 1);
    held->client->bytes += bytes;
    held->client->locks->held_bytes += bytes;
    held->inode->is_mixed |= held->client->is_vague;
    if (held->domain)
        held->domain->uses++;
    inode_ref(held->inode->inode);
}

/* The caller keeps the inode alive by a reference of its own. */
static void leave_locked(struct held *held, struct held_list *list)
{
    uint64_t bytes = held_bytes(held);

    TAILQ_REMOVE(list, held, in_inode);
    TAILQ_REMOVE(&held->client->all, held, in_client);
    held->client->count--;
    file_locks_add(held, -1);
    held->client->bytes -= bytes;
    held->client->locks->held_bytes -= bytes;
    if (held->domain)
        held->domain->uses--;
    inode_unref(held->inode->inode);
}

void held_grant_locked(struct held *held)
{
    if (held_is_range(held))
        lock_index_add(&held->inode->ranges, &held->node, 0, held_range(held));
    held->inode->wide_count += held->is_wide;
    held->inode->is_mapped |= held_is_mark(held);
    enter_locked(held, &held->inode->granted);
}

void held_leave_locked(struct held *held)
{
    if (held_is_range(held))
        lock_index_remove(&held->inode->ranges, &held->node);
    held->inode->wide_count -= held->is_wide;
    leave_locked(held, &held->inode->granted);
}

void held_drop_locked(struct held *held)
{
    held_leave_locked(held);
    held_free(held);
}

void held_move_locked(struct held *held, struct locks_client *to, struct fd *fd)
{
    struct locks_client *from = held->client;
    uint64_t bytes = held_bytes(held);

    assert(held_is_range(held) && !to->gone);
    TAILQ_REMOVE(&from->all, held, in_client);
    TAILQ_INSERT_TAIL(&to->all, held, in_client);
    from->count--;
    to->count++;
    from->bytes -= bytes;
    to->bytes += bytes;
    if (held->wait) {
        TAILQ_REMOVE(waiting_of(from, &held->owner), held, in_waiting);
        TAILQ_INSERT_TAIL(waiting_of(to, &held->owner), held, in_waiting);
        from->waits--;
        to->waits++;
        held->asked_by = held->asked_by ?: from;
        fd->got_lock_waiters = true;
    }
    file_locks_add(held, -1);
    held->client = to;
    file_locks_add(held, 1);
    held->fd = fd;
}

static void void_all(struct inode *inode, const struct client *client)
{
    struct fd *fd;
    HOLD(&inode->slots.mutex);
    LIST_FOREACH (fd, &inode->fds, of_inode)
        if (fd->client == client)
            fd->is_void = true;
}

bool held_lose_locked(struct held *held, uint64_t loss)
{
    (void)proxied_revoke_locked(held->client->locks, held);
    mapped_note_loss_locked(held);
    if (!held->fd)
        return false;
    held->fd->is_void = true;
    if (held->kind == HELD_POSIX && held->client->loss != loss) {
        held->client->loss = loss; /* once, however many they are */
        void_all(held->inode->inode, held->fd->client);
    }
    if (atomic_exchange(&held->fd->lost_locks, true))
        return false;
    held->client->lost_fds++;
    if (held->client->session && !held->client->is_silent) /* no reconnection will tell it */
        contention_notify_locked(held->client, &held->inode->inode->gfid, CHECK_LOCKS_KEY);
    return true;
}

static void postpone_locked(struct locks *locks, struct held *want, bool postponed)
{
    if (want->is_postponed == postponed)
        return;
    want->is_postponed = postponed;
    if (postponed) {
        TAILQ_INSERT_TAIL(&locks->postponed, want, in_postponed);
        locks->postponed_count++;
    } else {
        TAILQ_REMOVE(&locks->postponed, want, in_postponed);
        locks->postponed_count--;
    }
}

static void queue_locked(struct locks *locks, struct held *want, struct wait *wait)
{
    want->wait = wait;
    wait->want = want;
    wait->out = want->out;
    enter_locked(want, &want->inode->waiting);
    wait->since_ns = env_now_ns();
    TAILQ_INSERT_TAIL(&locks->queued, wait, in_queued);
    TAILQ_INSERT_TAIL(waiting_of(want->client, &want->owner), want, in_waiting);
    want->client->waits++;
    locks->waits++;
}

/* A waiter leaves the queue with its answer; want is the caller's. */
static void unqueue_locked(struct locks *locks, struct held *want, int result)
{
    struct wait *wait = TAKE(want->wait);

    postpone_locked(locks, want, false);
    TAILQ_REMOVE(waiting_of(want->client, &want->owner), want, in_waiting);
    TAILQ_REMOVE(&locks->queued, wait, in_queued);
    want->client->waits--;
    locks->waits--;
    leave_locked(want, &want->inode->waiting);
    wait->want = NULL;
    wait->is_decided = true;
    wait->result = result;
    STAILQ_INSERT_TAIL(&locks->answers, wait, next);
}

void held_decide_locked(struct locks *locks, struct held *want, int result)
{
    unqueue_locked(locks, want, result);
    held_free(want);
}

/* --- those who are silent --------------------------------------------------------------------- */
/* Whether nobody who gives way to want could reclaim his lock after a restart. */
static bool silent_are_off_locked(struct locks *locks, const struct locks_inode *li,
                                  const struct held *want)
{
    struct held_walk walk = held_walk_near(li, want);
    bool off = true;

    if (locks->silent_clients == 0 || !held_is_range(want))
        return true;
    for (const struct held *held; (held = held_next_locked(&walk));)
        if (conflict(held, want)) {
            off &= journal_is_off_locked(locks, held->client);
            off &= proxied_revoke_locked(locks, held);
        }
    return off;
}

/* What stands in want's way is a silent client's: it goes, and what it protected is marked. Whether
 * there was any. */
static bool take_from_silent_locked(struct locks *locks, struct locks_inode *li,
                                    const struct held *want)
{
    char gfid[UUID_TEXT_SIZE];
    bool any = false;

    if (locks->silent_clients == 0)
        return false;
    locks->losses++;
    struct held_walk walk = held_walk_near(li, want);
    for (struct held *held; (held = held_next_locked(&walk));) {
        if (!conflict(held, want))
            continue;
        if (held_lose_locked(held, locks->losses)) {
            guards_count(GUARD_LOCK_REVOKED);
            log_warn(locks->xl, 0,
                     "client %s is not responding: its lock on gfid %s goes to client %s",
                     held->client->uid, gfid_format(&li->inode->gfid, gfid), want->client->uid);
        }
        count_add(&locks->lost, 1);
        held_drop_locked(held);
        any = true;
    }
    return any;
}

/* QEMU excludes other writers by taking a shared lock and then testing for theirs. So a test by
 * one of the file's lock holders takes a silent client's lock away, as a request for it does. */
static bool displaces_silent(const struct locks *locks, const struct held *want)
{
    const struct held *held;

    if (locks->silent_clients == 0)
        return false;
    if (want->mode != HELD_TEST)
        return true;
    TAILQ_FOREACH(held, &want->inode->granted, in_inode)
        if (held->client == want->client && held_is_range(held))
            return true;
    return false;
}

/* --- granting -------------------------------------------------------------------------------- */
enum verdict { IS_FREE, IS_TAKEN, NOT_YET };

/* Whether a former holder can still write the file in passthrough (graph/leases/lease_table.h). */
static bool is_barred_locked(struct locks *locks, const struct held *want)
{
    const struct inode *inode = want->inode->inode;
    char gfid[UUID_TEXT_SIZE];
    bool is_first;
    int32_t pid;

    if (!held_is_range(want) || want->reclaims || want->reclaims_proxied ||
        !lease_table_refuses_lock(inode, &pid, &is_first))
        return false;
    if (is_first)
        log_warn(locks->xl, 0,
                 "granting no lock on gfid %s while process %d can write in passthrough: its "
                 "mount has lost its locks",
                 gfid_format(&inode->gfid, gfid), pid);
    locks->bar = (struct held){ .type = RANGE_WRITE, .end = UINT64_MAX, .pid = (uint32_t)pid };
    return true;
}

static enum verdict judge_locked(struct locks *locks, const struct locks_inode *li,
                                 struct held *want, const struct held **ret_blocker)
{
    if (held_is_range(want) && !journal_admits_locked(locks, want))
        return NOT_YET;
    *ret_blocker = blocker_of(li, want);
    if (*ret_blocker)
        return IS_TAKEN;
    if (held_is_range(want) && !proxied_admits_locked(locks, want))
        return NOT_YET;
    if (displaces_silent(locks, want) && !silent_are_off_locked(locks, li, want))
        return NOT_YET;
    /* Last: a holder that stayed in the journal would bar all its files after a restart. */
    if (is_barred_locked(locks, want)) {
        *ret_blocker = &locks->bar;
        if (want->mode != HELD_WAIT)
            return IS_TAKEN;
        journal_poll_locked(locks);
        return NOT_YET;
    }
    return IS_FREE;
}

/* SQLite takes any write lock that its test finds for one of the byte that it has asked about. */
static const struct held *plainest_blocker(const struct held *want, const struct held *blocker)
{
    struct held_walk walk = held_walk_in(want->inode, held_range(want));

    for (const struct held *held; want->inode->is_mapped && (held = held_next_locked(&walk));)
        if (!held->client->is_silent && conflict_anywhere(held, want))
            return held;
    return blocker;
}

static void tell_locked(struct locks *locks, const struct held *want, const struct held *blocker)
{
    blocker = blocker ? plainest_blocker(want, blocker) : NULL;
    held_lock(blocker ? blocker : want, want->out);
    want->out->type = blocker ? mapped_shown_type_locked(blocker, want) : RANGE_UNLOCK;
    if (!blocker && displaces_silent(locks, want))
        take_from_silent_locked(locks, want->inode, want);
}

/* Whether that makes room for others: a lock of fcntl may replace a stronger one of its owner. */
static bool grant_locked(struct locks *locks, struct locks_inode *li, struct held *want)
{
    count_add(&locks->granted, 1);
    bool makes_room = take_from_silent_locked(locks, li, want);
    if (held_is_range(want)) {
        proxied_granted_locked(locks, want);
        mapped_note_grant_locked(want);
        return posix_apply_locked(li, want) || makes_room;
    }
    held_grant_locked(want);
    struct held *resumed = want->suspend == SUSPEND_TOGGLE ? suspended_find_locked(want) : NULL;
    if (resumed) {
        want->sync_error = resumed->sync_error;
        held_drop_locked(resumed);
    }
    held_note_waiters_locked(locks, want);
    return makes_room;
}

enum outcome { NOT_GRANTED, GRANTED, MADE_ROOM /* granted, and others may be now */ };

/* Answers a waiter if that can be done now. */
static enum outcome settle_locked(struct locks *locks, struct locks_inode *li, struct held *want)
{
    const struct held *blocker = NULL;

    if (want->mode == HELD_WAIT && !want->is_postponed && blocker_of(li, want))
        return NOT_GRANTED; /* as most of many do */
    if (want->reclaims_proxied && !proxied_may_reclaim_locked(locks, want)) {
        held_decide_locked(locks, want, -EBUSY); /* revoked while it was postponed */
        return NOT_GRANTED;
    }
    if (want->suspend == SUSPEND_TOGGLE && !suspended_find_locked(want)) {
        held_decide_locked(locks, want, -EINVAL); /* cleared while it waited */
        return NOT_GRANTED;
    }
    enum verdict verdict = judge_locked(locks, li, want, &blocker);

    postpone_locked(locks, want, verdict == NOT_YET);
    if (verdict == NOT_YET)
        return NOT_GRANTED;
    if (want->mode == HELD_TEST) {
        tell_locked(locks, want, blocker);
        held_decide_locked(locks, want, 0);
    } else if (verdict == IS_FREE && ((want->mode == HELD_WAIT && handover_is_missed(want)) ||
                                      mapped_would_mislead_locked(want))) {
        held_decide_locked(locks, want, -ENOLCK);
    } else if (verdict == IS_FREE) {
        unqueue_locked(locks, want, 0);
        return grant_locked(locks, li, want) ? MADE_ROOM : GRANTED;
    } else if (want->mode == HELD_NOW) {
        held_decide_locked(locks, want, -EAGAIN);
    } else if (want->is_unchecked) {
        want->is_unchecked = false;
        if (deadlocks_locked(locks, li, want))
            held_decide_locked(locks, want, -EDEADLK);
    }
    return NOT_GRANTED;
}

/* All that a lock like this one could be in the way of. */
static struct room room_of(const struct held *held)
{
    return (struct room){ .kind = held->kind, .domain = held->domain, .end = UINT64_MAX };
}

static bool same_name(const char *a, const char *b)
{
    return a && b && strcmp(a, b) == 0;
}

static bool wants_of(const struct held *want, const struct room *room)
{
    return want->kind == room->kind && want->domain == room->domain &&
           want->start <= room->end && room->start <= want->end &&
           (!want->name || !room->name || same_name(want->name, room->name));
}

/* Whether nothing of the room is left to others when want has it. */
static bool fills(const struct held *want, const struct room *room)
{
    if (want->kind == HELD_ENTRYLK)
        return !want->name || same_name(want->name, room->name);
    return want->type == RANGE_WRITE && want->start <= room->start && want->end >= room->end;
}

/* An owner is not in his own way, however often he waits. Whether there is room for others. */
static bool settle_owner_locked(struct locks *locks, struct locks_inode *li,
                                struct locks_client *lc, const struct lkowner *owner)
{
    struct held *want = TAILQ_FIRST(waiting_of(lc, owner)), *next;
    bool makes_room = false;

    for (; want; want = next) {
        next = TAILQ_NEXT(want, in_waiting);
        if (want->inode == li && lkowner_equal(&want->owner, owner))
            makes_room |= settle_locked(locks, li, want) == MADE_ROOM;
    }
    return makes_room;
}

/* It ends with the first who fills the room, as one of thousands who wait for a whole file does.
 * Whether somebody made more room. */
static bool grant_kind_locked(struct locks *locks, struct locks_inode *li, struct room room)
{
    struct held *want = TAILQ_FIRST(&li->waiting), *next;
    bool made_room = false;

    for (; want; want = next) {
        next = TAILQ_NEXT(want, in_inode);
        if (!wants_of(want, &room))
            continue;
        struct room all = room_of(want);
        struct locks_client *lc = want->client;
        struct lkowner owner = want->owner;
        bool is_last = fills(want, &room);
        enum outcome outcome = settle_locked(locks, li, want);
        if (outcome == GRANTED && is_last && !settle_owner_locked(locks, li, lc, &owner))
            return made_room;
        if (outcome == MADE_ROOM || (outcome == GRANTED && is_last)) {
            made_room = true;
            room = all;
            next = TAILQ_FIRST(&li->waiting); /* also for those who came before it */
        }
    }
    return made_room;
}

void locks_grant_locked(struct locks *locks, struct locks_inode *li, struct room room)
{
    bool is_range = room.kind == HELD_POSIX || room.kind == HELD_FLOCK;

    if (is_range && li->is_mapped)
        room = (struct room){ .kind = room.kind, .end = UINT64_MAX };
    (void)grant_kind_locked(locks, li, room);
    if (!is_range || !(li->is_mixed || li->is_mapped))
        return;
    do {
        room = (struct room){ .kind = room.kind == HELD_POSIX ? HELD_FLOCK : HELD_POSIX,
                              .end = UINT64_MAX };
    } while (grant_kind_locked(locks, li, room));
}

void postponed_settle_locked(struct locks *locks)
{
    struct held *want;

    for (uint32_t i = locks->postponed_count; i && (want = TAILQ_FIRST(&locks->postponed)); i--) {
        struct locks_inode *li = want->inode;
        AUTO(inode) inode = inode_ref(li->inode);
        TAILQ_REMOVE(&locks->postponed, want, in_postponed); /* who stays goes to the end */
        TAILQ_INSERT_TAIL(&locks->postponed, want, in_postponed);
        struct room all = room_of(want);
        if (settle_locked(locks, li, want) == MADE_ROOM)
            locks_grant_locked(locks, li, all);
    }
}

void postponed_refuse_locked(struct locks *locks, int error)
{
    struct held *want;

    while ((want = TAILQ_FIRST(&locks->postponed)) != NULL) {
        AUTO(inode) inode = inode_ref(want->inode->inode);
        held_decide_locked(locks, want, error);
    }
}

void client_yields_locked(struct locks *locks, struct locks_client *lc)
{
    uint64_t search = ++locks->searches;
    struct held *held, *want;

    TAILQ_FOREACH (held, &lc->all, in_client) {
        if (held->wait || held->inode->search == search)
            continue;
        held->inode->search = search;
        TAILQ_FOREACH (want, &held->inode->waiting, in_inode)
            postpone_locked(locks, want, true);
    }
}

/* --- waiting --------------------------------------------------------------------------------- */
static void cancel_wait(void *arg)
{
    struct wait *wait = arg;

    LOCKS_HOLD(wait->locks);
    if (wait->is_decided)
        return;
    if (!wait->want) {
        wait->result = -EINTR; /* it is not queued yet, and will not be */
        return;
    }
    wait->cancel = NULL; /* who cancels holds its guard: there is nothing to disarm */
    held_decide_locked(wait->locks, wait->want, -EINTR);
}

static void wait_free(struct wait *wait)
{
    if (wait)
        (void)call_cancel_disarm(wait->cancel);
    free(wait);
}

static struct wait *wait_new(struct locks *locks, struct call *call, struct call_later *later)
{
    struct wait *wait = calloc(1, sizeof(*wait));
    if (!wait)
        return NULL;
    wait->locks = locks;
    wait->later = later;
    wait->cancel = call->cancel;
    int ret = call_cancel_arm(call->cancel, cancel_wait, wait);
    if (ret < 0)
        wait->result = ret;
    else if (call->later)
        call_cancel_outlast(call->cancel);
    return wait;
}

/* --- taking ---------------------------------------------------------------------------------- */
/* Everything that a grant may need is allocated first, so that it cannot fail half-way. */
static int prepare(struct xlator *xl, struct call *call, struct inode *inode, struct held *want)
{
    want->inode = locks_inode_of(xl, inode);
    want->client = locks_client_of(xl, call->client);
    if (!want->inode || !want->client)
        return -ENOMEM;
    if (!held_is_range(want) || want->mode == HELD_TEST)
        return 0;
    want->spare[0] = held_new(want->kind, call);
    want->spare[1] = held_new(want->kind, call);
    return want->spare[0] && want->spare[1] ? 0 : -ENOMEM;
}

/* It is to wait: 0, or why it cannot. */
static int wait_locked(struct locks *locks, struct held *want, struct wait *wait, bool postponed)
{
    if (wait->result < 0)
        return wait->result;
    uint32_t left = locks->waits < WAITS_MAX ? WAITS_MAX - locks->waits : 0;
    if (want->client->waits >= MAX(left / 4, (uint32_t)WAITS_ALWAYS))
        return -ENOLCK;
    if (!postponed && deadlocks_locked(locks, want->inode, want))
        return -EDEADLK;
    count_add(&locks->blocked, 1);
    want->is_unchecked = postponed;
    queue_locked(locks, want, wait);
    postpone_locked(locks, want, postponed);
    return 0;
}

/* 0 or -errno: answered; 0 consumed want. -FOP_LATER: it waits, when there is a wait; else it has
 * to. */
static int take_locked(struct locks *locks, struct held *want, struct wait *wait)
{
    const struct held *blocker = NULL;
    struct locks_client *lc = want->client;

    if (lc->gone)
        return -ENOTCONN;
    if (want->mode != HELD_TEST && want->suspend != SUSPEND_TOGGLE &&
        !client_has_room_locked(want, 1 + (held_is_range(want) && posix_splits_locked(want))))
        return -ENOLCK;
    if ((want->suspend == SUSPEND_TOGGLE && !suspended_find_locked(want)) ||
        (want->suspend == SUSPEND_PART && !part_has_burst_locked(want)))
        return -EINVAL;
    if (want->reclaims &&
        (!journal_may_reclaim_locked(locks, lc) || !proxied_may_restore_locked(locks, want)))
        return -ESTALE;
    if (want->reclaims_proxied && !proxied_may_reclaim_locked(locks, want))
        return -EBUSY; /* cluster/replicate takes that as a veto */
    enum verdict verdict = judge_locked(locks, want->inode, want, &blocker);
    if (verdict == IS_TAKEN)
        mapped_note_refusal_locked(locks, blocker, want);
    if (want->mode == HELD_TEST && verdict != NOT_YET) {
        tell_locked(locks, want, blocker);
        held_free(want);
        return 0;
    }
    if (verdict == IS_FREE && mapped_would_mislead_locked(want))
        return -ENOLCK;
    if (verdict == IS_FREE) {
        struct locks_inode *li = want->inode;
        struct room all = room_of(want);
        if (grant_locked(locks, li, want))
            locks_grant_locked(locks, li, all);
        return 0;
    }
    if (!held_is_range(want) && (wait || want->mode == HELD_NOW))
        notify_blockers_locked(locks, want);
    if (verdict == IS_TAKEN && want->mode == HELD_NOW) {
        count_add(&locks->refused, 1);
        return -EAGAIN;
    }
    int ret = wait ? wait_locked(locks, want, wait, verdict == NOT_YET) : 0;
    return ret < 0 ? ret : -FOP_LATER;
}

static int take(struct locks *locks, struct held *want, const char *domain, struct wait *wait)
{
    LOCKS_HOLD(locks);
    if (domain && !(want->domain = domain_intern_locked(want->inode, domain)))
        return -ENOLCK;
    return take_locked(locks, want, wait);
}

static int take_or_wait(struct locks *locks, struct call *call, struct held *want,
                        const char *domain, struct call_later *later)
{
    int ret = take(locks, want, domain, NULL);
    if (ret == -FOP_LATER) {
        struct wait *wait = wait_new(locks, call, later);
        ret = wait ? take(locks, want, domain, wait) : -ENOLCK;
        if (ret == -FOP_LATER)
            return ret; /* want and wait are the queue's, or answered already */
        wait_free(wait);
    }
    if (ret < 0)
        held_free(want);
    return ret;
}

struct parked { /* a fiber that waits */
    struct call_later later;
    struct fiber *fiber;
    int result;
};

static void parked_answer(struct call_later *later, int ret)
{
    struct parked *parked = container_of(later, struct parked, later);
    parked->result = ret;
    fiber_wake(parked->fiber);
}

int held_take(struct xlator *xl, struct call *call, struct inode *inode, struct held *want,
              const char *domain)
{
    struct parked parked = { .later = { parked_answer }, .fiber = fiber_self() };
    struct call_later *later = call->later ? call->later : &parked.later;
    int ret = prepare(xl, call, inode, want);

    if (ret < 0) {
        held_free(want);
        return ret;
    }
    ret = take_or_wait(xl->state, call, want, domain, later);
    if (ret != -FOP_LATER || call->later)
        return ret;
    fiber_park("lock");
    (void)call_cancel_disarm(call->cancel); /* whoever cancelled is through with it */
    return parked.result;
}
