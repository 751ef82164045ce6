/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/locks: the locks of a brick: fcntl/flock ranges (lk), and the ranges and names that
 * clustering translators lock (inodelk, entrylk) in domains of their own.
 * Promises: two owners never hold what conflicts. An owner is (client, lock owner of the call).
 *           A waiter is granted in the order of asking among those that can be, is answered -EINTR
 *           when its caller gives up and -ENOTCONN when its client is gone, whose locks go with it.
 *           Who waits by call->later holds no fiber, and a bounded number waits.
 *           Locks of fcntl end with flush by their owner and with the fd they were taken through.
 *           A ring of waiting fcntl owners is refused (-EDEADLK), unless it hides behind a million
 *           locks and waiters.
 *           A client that is silent keeps its locks until somebody wants one: then the fds that
 *           it may have protected are marked, so that nobody writes under a lock that he lost.
 *           After a restart of the brick those who had fcntl or flock locks come first (journal.c).
 *           Nobody gets a lock on a file that a former holder can write in passthrough.
 *           An NFS client reclaims only what nobody else has had meanwhile (proxied.c).
 * Keeps:    per inode the granted and the waiting, per client all of its own; on disk which
 *           sessions have locks.
 * Locks:    `mutex` over all of it; never held while parking. A call's cancel guard comes before
 *           it. Answers to waiters are sent after it.
 *
 *   inode slot: granted -> held -> held        client slot: all -> held -> held -> held
 *               waiting -> held -> wait -> who is told
 */
#include "xlators/features/locks/locks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/lock_keys.h"
#include "fop/migration.h"
#include "graph/bypass.h"
#include "graph/leases/lease_table.h"

enum lk_cmd { LK_GET, LK_SET, LK_SET_WAIT, LK_GET_FD = 6 };
enum inodelk_cmd { INODELK_GET, INODELK_SET, INODELK_SET_WAIT };
enum entrylk_cmd { ENTRYLK_LOCK, ENTRYLK_UNLOCK, ENTRYLK_LOCK_NB };

/* --- ranges of the wire ---------------------------------------------------------------------- */
static int range_of(const struct lock *lock, struct held *held)
{
    if (lock->whence != SEEK_SET || lock->start > INT64_MAX || lock->len > INT64_MAX)
        return -EINVAL; /* the front doors resolve whence; fcntl has no negative ranges then */
    held->start = lock->start;
    held->end = lock->len ? lock->start + lock->len - 1 : UINT64_MAX;
    held->pid = lock->pid;
    return 0;
}

/* --- fcntl and flock ------------------------------------------------------------------------- */
/* flock(2) and fcntl(2) locks do not see each other. The wire knows one kind only: our mounts say
 * in xdata that a lock is flock's, which a genuine brick passes over. Locks of a genuine client may
 * be either, and exclude both. */
static enum held_kind kind_of(const struct lk_args *in)
{
    return dict_get(in->xdata, FLOCK_KEY) ? HELD_FLOCK : HELD_POSIX;
}

/* They go whole: the session that now serves the NFS client has its own copy of the rest. */
static bool drop_copies_locked(struct locks_inode *li, const struct held *want)
{
    struct held_walk walk = held_walk_in(li, held_range(want));
    bool any = false;

    for (struct held *held; (held = held_next_locked(&walk));) {
        if (held->kind == want->kind && held->client != want->client &&
            lkowner_equal(&held->owner, &want->owner)) {
            held_drop_locked(held);
            any = true;
        }
    }
    return any;
}

static int unlock_range(struct xlator *xl, struct inode *inode, struct held *want,
                        const struct call *call, bool ends_copies)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = slot_get(&inode->slots, xl);

    if (!li) {
        held_free(want);
        return 0;
    }
    want->inode = li;
    want->spare[0] = held_new(want->kind, call);
    want->spare[1] = held_new(want->kind, call);
    if (!want->spare[0] || !want->spare[1]) {
        held_free(want);
        return -ENOLCK;
    }
    LOCKS_HOLD(locks);
    if (!client_has_room_locked(want, 1) && posix_splits_locked(want)) {
        held_free(want);
        return -ENOLCK;
    }
    const bool had_copies = ends_copies && drop_copies_locked(li, want);
    const struct room room = { .kind = want->kind, .start = had_copies ? 0 : want->start,
                               .end = had_copies ? UINT64_MAX : want->end };
    const bool makes_room = posix_apply_locked(li, want) || had_copies;
    proxied_unlocked_locked(locks, li, &call->owner);
    if (makes_room)
        locks_grant_locked(locks, li, room);
    return 0;
}

/* The fd's end takes its locks along: it is marked, with whose they are, for release to be called.
 * A call without a client is the brick's own. */
int locks_mark_fd(struct xlator *xl, struct fd *fd, struct client *client)
{
    if (slot_get(&fd->slots, xl))
        return 0;
    void *mark = client ? client_ref(client) : xl->state;
    void *kept = slot_add(&fd->slots, xl, mark);
    if (kept != mark && client)
        client_unref(client);
    return kept ? 0 : -ENOMEM;
}

static int check_lk(const struct lk_args *in, struct held *want)
{
    static const enum held_mode modes[] = { HELD_TEST, HELD_NOW, HELD_WAIT };
    int ret = range_of(&in->lock, want);

    if (ret < 0)
        return ret;
    if (in->lock.type > RANGE_UNLOCK || in->cmd > LK_SET_WAIT ||
        (in->cmd == LK_GET && in->lock.type == RANGE_UNLOCK)) /* the latter as fcntl(2) */
        return -EINVAL;
    want->mode = modes[in->cmd];
    want->type = in->lock.type;
    want->reclaims_proxied = want->mode == HELD_NOW && dict_get(in->xdata, PROXIED_RECLAIM_KEY);
    want->reclaims = want->mode == HELD_NOW && dict_get(in->xdata, RECLAIM_KEY) &&
                     !want->reclaims_proxied;
    want->catches_up = dict_get(in->xdata, CATCH_UP_KEY) != NULL;
    return 0;
}

int locks_lk(struct xlator *xl, struct call *call, const struct lk_args *in, struct lk_reply *out)
{
    struct held *want = held_new(kind_of(in), call);
    if (!want)
        return -ENOLCK;
    int ret = check_lk(in, want);
    want->fd = in->fd;
    want->out = &out->lock;
    want->client = locks_client_of(xl, call->client);
    if (ret == 0 && !want->client)
        ret = -ENOLCK;
    if (ret == 0 && want->mode != HELD_TEST)
        ret = locks_mark_fd(xl, in->fd, call->client);
    if (ret < 0) {
        held_free(want);
        return ret;
    }
    if (want->type != RANGE_UNLOCK && want->mode == HELD_NOW && dict_get(in->xdata, INHERIT_KEY))
        return inherit_take(xl, call, want);
    if (want->type != RANGE_UNLOCK)
        closing_await(xl, call, want);
    if (want->mode == HELD_TEST)
        return held_take(xl, call, in->fd->inode, want, NULL);
    out->lock = in->lock;
    out->lock.owner = call->owner;
    if (want->type == RANGE_UNLOCK)
        return unlock_range(xl, in->fd->inode, want, call,
                            owner_is_proxied(&call->owner) &&
                                dict_get(in->xdata, PROXIED_UNLOCK_KEY));
    ret = held_take(xl, call, in->fd->inode, want, NULL);
    if (ret < 0 && ret != -FOP_LATER)
        out->lock = (struct lock){};
    return ret;
}

/* Drops the fcntl and flock locks for which `is_it` holds. */
static void drop_posix(struct xlator *xl, struct inode *inode,
                       bool (*is_it)(const struct held *held, const void *arg), const void *arg)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = inode ? slot_get(&inode->slots, xl) : NULL;
    struct room rooms[] = { { .kind = HELD_POSIX, .start = UINT64_MAX },
                            { .kind = HELD_FLOCK, .start = UINT64_MAX } };

    if (!li)
        return;
    LOCKS_HOLD(locks);
    for (struct held *held = TAILQ_FIRST(&li->granted), *next; held; held = next) {
        next = TAILQ_NEXT(held, in_inode);
        if (held_is_range(held) && is_it(held, arg)) {
            struct room *room = &rooms[held->kind == HELD_FLOCK];
            room->start = MIN(room->start, held->start);
            room->end = MAX(room->end, held->end);
            proxied_orphan_locked(locks, held);
            held_drop_locked(held);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(rooms); i++)
        if (rooms[i].start <= rooms[i].end)
            locks_grant_locked(locks, li, rooms[i]);
}

static bool is_callers(const struct held *held, const void *arg)
{
    const struct held *caller = arg;
    return held->client == caller->client && lkowner_equal(&held->owner, &caller->owner);
}

static int locks_flush(struct xlator *xl, struct call *call, const struct flush_args *in,
                       struct flush_reply *out)
{
    if (slot_get(&in->fd->inode->slots, xl)) {
        struct held caller = { .client = locks_client_of(xl, call->client), .owner = call->owner };
        drop_posix(xl, in->fd->inode, is_callers, &caller);
        closing_note_flush(xl, in->fd);
    }
    return locks_forward(xl, call, FOP_FLUSH, in, out);
}

static bool is_through_fd(const struct held *held, const void *arg)
{
    return held->fd == arg;
}

/* A waiter's request keeps its fd open, but not one that the waiter was handed over to. Only
 * such an fd is worth the search: thousands may wait, each through an anonymous fd of its own. */
static void dismiss_waiters(struct xlator *xl, const struct fd *fd)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = fd->inode ? slot_get(&fd->inode->slots, xl) : NULL;

    if (!li)
        return;
    LOCKS_HOLD(locks);
    for (struct held *want = TAILQ_FIRST(&li->waiting), *next; want; want = next) {
        next = TAILQ_NEXT(want, in_inode);
        if (want->fd == fd)
            held_decide_locked(locks, want, -EBADF);
    }
}

static void locks_release(struct xlator *xl, struct fd *fd, void *state)
{
    struct locks *locks = xl->state;
    struct client *client = state == locks ? NULL : state;

    if (fd->got_lock_waiters)
        dismiss_waiters(xl, fd);
    drop_posix(xl, fd->inode, is_through_fd, fd);
    mapped_note_release(xl, fd);
    if (fd->lost_locks) {
        struct locks_client *lc = locks_client_of(xl, client);
        HOLD(&locks->mutex);
        lc->lost_fds--;
        journal_keep_locked(locks, lc);
    }
    client_unref(client);
}

/* --- inodelk --------------------------------------------------------------------------------- */
static int unlock_exact(struct xlator *xl, struct inode *inode, const struct held *want,
                        const char *domain)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = slot_get(&inode->slots, xl);
    struct held *held;

    if (!li)
        return -EINVAL;
    LOCKS_HOLD(locks);
    TAILQ_FOREACH (held, &li->granted, in_inode) {
        bool names = (!held->name && !want->name) ||
                     (held->name && want->name && strcmp(held->name, want->name) == 0);
        if (held->kind == want->kind && is_callers(held, want) &&
            strcmp(held->domain->name, domain) == 0 && names && held->start == want->start &&
            held->end == want->end)
            break;
    }
    if (!held)
        return -EINVAL; /* not held: what the genuine one answers too */
    if (want->suspend == SUSPEND_TOGGLE) {
        held->is_suspended = true;
        held_note_waiters_locked(locks, held);
        locks_grant_locked(locks, li, (struct room){ .kind = held->kind, .domain = held->domain,
                                                     .end = UINT64_MAX });
        return 0;
    }
    struct room room = { .kind = held->kind, .domain = held->domain, .end = UINT64_MAX };
    if (!held->suspend) /* otherwise a part lock may be waiting behind a request that has gone */
        room = (struct room){ held->kind, held->domain, held->name, held->start, held->end };
    held_leave_locked(held);
    locks_grant_locked(locks, li, room);
    held_free(held);
    return 0;
}

static int inode_lock(struct xlator *xl, struct call *call, struct inode *inode, uint32_t cmd,
                      const struct lock *lock, const char *domain, const struct dict *xdata)
{
    char metadata[DOMAIN_BYTES_MAX + sizeof(METADATA_DOMAIN_SUFFIX)];

    if (domain && lock->start == METADATA_LOCK_START && lock->len == 0) {
        snprintf(metadata, sizeof(metadata), "%.*s" METADATA_DOMAIN_SUFFIX, DOMAIN_BYTES_MAX,
                 domain);
        domain = metadata;
    }
    struct held *want = held_new(HELD_INODELK, call);
    if (!want)
        return -ENOLCK;
    int ret = range_of(lock, want);
    want->type = lock->type;
    want->suspend = suspend_mode_of(xdata);
    want->client = locks_client_of(xl, call->client);
    if (ret == 0 && (want->type > RANGE_UNLOCK || !domain || cmd > INODELK_SET_WAIT))
        ret = -EINVAL;
    if (ret == 0 && cmd == INODELK_GET)
        ret = -EOPNOTSUPP; /* as the genuine brick */
    want->mode = cmd == INODELK_SET_WAIT ? HELD_WAIT : HELD_NOW;
    if (ret == 0 && want->type != RANGE_UNLOCK)
        return held_take(xl, call, inode, want, domain);
    if (ret == 0)
        ret = unlock_exact(xl, inode, want, domain);
    held_free(want);
    return ret;
}

static int locks_inodelk(struct xlator *xl, struct call *call, const struct inodelk_args *in,
                         struct inodelk_reply *out)
{
    (void)out;
    return inode_lock(xl, call, in->inode, in->cmd, &in->lock, in->domain, in->xdata);
}

static int locks_finodelk(struct xlator *xl, struct call *call, const struct finodelk_args *in,
                          struct finodelk_reply *out)
{
    (void)out;
    return inode_lock(xl, call, in->fd->inode, in->cmd, &in->lock, in->domain, in->xdata);
}

/* --- entrylk --------------------------------------------------------------------------------- */
static int entry_lock(struct xlator *xl, struct call *call, struct inode *inode, uint32_t cmd,
                      uint32_t type, const char *name, const char *domain, const struct dict *xdata)
{
    struct held *want = held_new(HELD_ENTRYLK, call);
    if (!want)
        return -ENOLCK;
    int ret = cmd > ENTRYLK_LOCK_NB || type > RANGE_WRITE || !domain ? -EINVAL : 0;
    want->type = type;
    want->suspend = suspend_mode_of(xdata);
    want->client = locks_client_of(xl, call->client);
    if (ret == 0 && name && !(want->name = strdup(name)))
        ret = -ENOLCK;
    want->mode = cmd == ENTRYLK_LOCK ? HELD_WAIT : HELD_NOW;
    if (ret == 0 && cmd != ENTRYLK_UNLOCK)
        return held_take(xl, call, inode, want, domain);
    if (ret == 0)
        ret = unlock_exact(xl, inode, want, domain);
    held_free(want);
    return ret;
}

static int locks_entrylk(struct xlator *xl, struct call *call, const struct entrylk_args *in,
                         struct entrylk_reply *out)
{
    (void)out;
    return entry_lock(xl, call, in->inode, in->cmd, in->type, in->name, in->domain, in->xdata);
}

static int locks_fentrylk(struct xlator *xl, struct call *call, const struct fentrylk_args *in,
                          struct fentrylk_reply *out)
{
    (void)out;
    return entry_lock(xl, call, in->fd->inode, in->cmd, in->type, in->name, in->domain, in->xdata);
}

/* --- what others ask about locks ------------------------------------------------------------- */
static int locks_getactivelk(struct xlator *xl, struct call *call,
                             const struct getactivelk_args *in, struct getactivelk_reply *out)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = slot_get(&in->inode->slots, xl);
    struct held *held;
    int ret = 0;

    (void)call;
    if (!li)
        return 0;
    HOLD(&locks->mutex);
    TAILQ_FOREACH (held, &li->granted, in_inode) {
        struct lock lock;
        if (held->kind != HELD_POSIX || ret < 0)
            continue;
        held_lock(held, &lock);
        ret = locklist_add(&out->locks, &lock, held->client->uid, 0);
    }
    return ret < 0 ? ret : (int)out->locks.count;
}

/* --- giving up a wait from afar --------------------------------------------------------------- */

/* A client whose caller was interrupted asks by an xattr's name,
 * "<key><whence>,<start>-<len>", to have the caller's blocked lock taken back (seen on the wire; in
 * no document). */
static struct held *waiting_locked(struct locks_inode *li, const struct held *asked)
{
    struct held *held;

    TAILQ_FOREACH (held, &li->waiting, in_inode)
        if (held_is_range(held) &&
            (held->client == asked->client || held->asked_by == asked->client) &&
            held->start == asked->start && held->end == asked->end &&
            (lkowner_equal(&held->owner, &asked->owner) || held->caller_pid == asked->caller_pid))
            return held;
    return NULL;
}

static int interrupt_wait(struct xlator *xl, struct call *call, struct inode *inode,
                          const char *range, struct dict **ret_dict)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = slot_get(&inode->slots, xl);
    struct held asked = { .client = locks_client_of(xl, call->client), .owner = call->owner,
                          .caller_pid = call->pid };
    struct lock lock = {};
    int length = 0;
    bool found = false;

    if (sscanf(range, "%u,%lu-%lu%n", &lock.whence, &lock.start, &lock.len, &length) != 3 ||
        range[length] != '\0' || range_of(&lock, &asked) < 0)
        return -EINVAL;
    if (li) {
        LOCKS_HOLD(locks);
        struct held *waiting = waiting_locked(li, &asked);
        found = waiting != NULL;
        if (waiting)
            held_decide_locked(locks, waiting, -EINTR);
    }
    if (!*ret_dict && !(*ret_dict = dict_new()))
        return -ENOMEM;
    char key[sizeof(INTERRUPT_KEY) + 64], text[64];
    snprintf(key, sizeof(key), INTERRUPT_KEY "%.63s", range);
    snprintf(text, sizeof(text), "posix: blocked locks=%d granted locks=0", found);
    return dict_set_str(*ret_dict, key, text);
}

static bool asks_interrupt(const char *name)
{
    return name && strncmp(name, INTERRUPT_KEY, sizeof(INTERRUPT_KEY) - 1) == 0;
}

static int locks_getxattr(struct xlator *xl, struct call *call, const struct getxattr_args *in,
                          struct getxattr_reply *out)
{
    if (asks_interrupt(in->name))
        return interrupt_wait(xl, call, in->inode, in->name + sizeof(INTERRUPT_KEY) - 1,
                              &out->dict);
    return locks_forward(xl, call, FOP_GETXATTR, in, out);
}

static int locks_fgetxattr(struct xlator *xl, struct call *call, const struct fgetxattr_args *in,
                           struct fgetxattr_reply *out)
{
    if (asks_interrupt(in->name))
        return interrupt_wait(xl, call, in->fd->inode, in->name + sizeof(INTERRUPT_KEY) - 1,
                              &out->dict);
    if (in->name &&
        (strcmp(in->name, ALL_LOCKS_XATTR) == 0 || strcmp(in->name, OWN_LOCKS_XATTR) == 0))
        return locks_list(xl, call, in, out);
    if (in->name && strcmp(in->name, HANDOVER_XATTR) == 0)
        return handover_offer(xl, call, in, out);
    return locks_forward(xl, call, FOP_FGETXATTR, in, out);
}

/* The caller would rely on mandatory locks. Heal and rebalance only copy the attribute. */
static bool asks_for_mandatory(const struct call *call, const struct dict *dict)
{
    return call->pid >= 0 && dict_get(dict, "trusted.glusterfs.enforce-mandatory-lock");
}

static int locks_setxattr(struct xlator *xl, struct call *call, const struct setxattr_args *in,
                          struct setxattr_reply *out)
{
    if (asks_for_mandatory(call, in->dict))
        return -EINVAL;
    return locks_forward(xl, call, FOP_SETXATTR, in, out);
}

static int locks_fsetxattr(struct xlator *xl, struct call *call, const struct fsetxattr_args *in,
                           struct fsetxattr_reply *out)
{
    if (dict_get(in->dict, HANDOVER_XATTR))
        return handover_accept(xl, call, in);
    if (asks_for_mandatory(call, in->dict))
        return -EINVAL;
    return locks_forward(xl, call, FOP_FSETXATTR, in, out);
}

/* --- ends ------------------------------------------------------------------------------------ */
/* Before its locks cease to be in others' way. */
static void files_bar_locked(struct locks *locks, const struct locks_client *lc)
{
    const uint64_t search = ++locks->searches;

    for (const struct held *held = TAILQ_FIRST(&lc->all); held; held = TAILQ_NEXT(held, in_client))
        if (held_is_range(held) && !held->wait && held->inode->search != search) {
            held->inode->search = search;
            lease_table_bar(lc->session, held->inode->inode);
        }
}

static void client_leaves_locked(struct locks *locks, struct locks_client *lc)
{
    warm_charge_locked(lc, 0);
    lc->gone = true;
    locks->silent_clients -= lc->is_silent;
    lc->is_silent = false;
    journal_gone_locked(locks, lc);
}

static void locks_client_gone(struct xlator *xl, struct client *client)
{
    struct locks *locks = xl->state;
    struct locks_client *lc = locks_client_of(xl, client);
    struct held *held, *next;

    if (!lc)
        return;
    LOCKS_HOLD(locks);
    files_bar_locked(locks, lc);
    client_leaves_locked(locks, lc);
    for (held = TAILQ_FIRST(&lc->all); held; held = next) {
        next = TAILQ_NEXT(held, in_client);
        if (held->wait)
            held_decide_locked(locks, held, -ENOTCONN);
    }
    client_yields_locked(locks, lc);
    while ((held = TAILQ_FIRST(&lc->all)) != NULL) {
        proxied_orphan_locked(locks, held);
        mapped_note_loss_locked(held);
        held_drop_locked(held);
    }
    postponed_settle_locked(locks);
}

/* Internal locks belong to a connection, so that a client can tell which requests they cover. */
static void locks_client_disconnected(struct xlator *xl, struct client *client)
{
    struct locks *locks = xl->state;
    struct locks_client *lc = slot_get(&client->slots, xl);

    if (!lc)
        return;
    LOCKS_HOLD(locks);
    warm_charge_locked(lc, 0);
    client_yields_locked(locks, lc);
    for (struct held *held = TAILQ_FIRST(&lc->all), *next; held; held = next) {
        next = TAILQ_NEXT(held, in_client);
        if (!held_is_range(held) && !held->wait)
            held_drop_locked(held);
    }
    postponed_settle_locked(locks);
}

static void locks_client_silent(struct xlator *xl, struct client *client)
{
    struct locks *locks = xl->state;
    struct locks_client *lc = slot_get(&client->slots, xl);

    if (!lc)
        return; /* it never had a lock */
    LOCKS_HOLD(locks);
    if (lc->is_silent || lc->gone)
        return;
    files_bar_locked(locks, lc);
    lc->is_silent = true;
    locks->silent_clients++;
    /* An NFS server's clients need time to reclaim their locks through the next one. */
    for (struct held *held = TAILQ_FIRST(&lc->all); held; held = TAILQ_NEXT(held, in_client))
        if (!held->wait)
            proxied_orphan_locked(locks, held);
    client_yields_locked(locks, lc);
    postponed_settle_locked(locks);
}

static void locks_client_back(struct xlator *xl, struct client *client)
{
    struct locks *locks = xl->state;
    struct locks_client *lc = slot_get(&client->slots, xl);

    if (!lc)
        return;
    LOCKS_HOLD(locks);
    if (!lc->is_silent)
        return;
    lc->is_silent = false;
    locks->silent_clients--;
    lease_table_decide_bars(lc->session, BAR_NONE);
    proxied_restored_locked(locks, lc);
    journal_keep_locked(locks, lc);
    postponed_settle_locked(locks); /* who was about to take one of its locks waits for it now */
}

static void locks_client_reclaimed(struct xlator *xl, struct client *client)
{
    struct locks *locks = xl->state;
    struct locks_client *lc = locks_client_of(xl, client);

    if (!lc)
        return; /* without memory: the grace ends by itself */
    LOCKS_HOLD(locks);
    if (journal_may_reclaim_locked(locks, lc))
        proxied_restored_locked(locks, lc);
    journal_reclaimed_locked(locks, lc);
}

static void locks_client_free(struct xlator *xl, struct client *client, void *state)
{
    struct locks *locks = xl->state;
    struct locks_client *lc = state;
    (void)client;
    assert(TAILQ_EMPTY(&lc->all));
    {
        HOLD(&locks->mutex);
        client_leaves_locked(locks, lc); /* it may stay where we leave the graph */
    }
    free(lc);
}

static void locks_forget(struct xlator *xl, struct inode *inode, void *state)
{
    struct locks_inode *li = state;
    (void)xl;
    (void)inode;
    assert(TAILQ_EMPTY(&li->granted) && TAILQ_EMPTY(&li->waiting));
    for (struct domain *domain = li->domains, *next; domain; domain = next) {
        next = domain->next;
        free(domain);
    }
    free(li);
}

/* --- life ------------------------------------------------------------------------------------ */
static int check_mandatory(struct xlator *xl)
{
    struct locks *locks = xl->state;
    if (strcmp(locks->mandatory, "off") == 0 && !locks->enforce_mandatory)
        return 0;
    log_error(xl, 0, "%s: mandatory locks are not in this version; set it to off",
              locks->enforce_mandatory ? "enforce-mandatory-lock on" : "mandatory-locking");
    return -EOPNOTSUPP;
}

static int locks_init(struct xlator *xl)
{
    struct locks *locks = xl->state;
    locks->xl = xl;
    env_random(&locks->handover_secret, sizeof(locks->handover_secret));
    pthread_mutex_init(&locks->mutex, NULL);
    locks_client_init(&locks->internal, locks, "", NULL);
    TAILQ_INIT(&locks->postponed);
    TAILQ_INIT(&locks->queued);
    STAILQ_INIT(&locks->answers);
    TAILQ_INIT(&locks->journal.holders);
    fcond_init(&locks->journal.changed);
    proxied_init(locks);
    return check_mandatory(xl);
}

static int locks_start(struct xlator *xl)
{
    int ret = proxied_start(xl->state);
    if (ret < 0)
        return ret;
    ret = journal_start(xl->state);
    if (ret < 0)
        proxied_stop(xl->state);
    return ret;
}

static void locks_stop(struct xlator *xl)
{
    journal_stop(xl->state);
    proxied_stop(xl->state);
}

static int locks_reconfigure(struct xlator *xl, const struct option_set *set)
{
    (void)set;
    return check_mandatory(xl);
}

static void find_held(struct inode *inode, void *arg)
{
    struct xlator **xl = arg;
    struct locks_inode *li = *xl ? slot_get(&inode->slots, *xl) : NULL;

    if (!li)
        return;
    HOLD(&((struct locks *)(*xl)->state)->mutex);
    if (!TAILQ_EMPTY(&li->granted) || !TAILQ_EMPTY(&li->waiting))
        *xl = NULL; /* found */
}

/* Nobody else knows who holds what. */
static int locks_detach(struct xlator *xl)
{
    struct xlator *search = xl;

    inode_table_each(xl->graph->inodes, find_held, &search);
    return search ? 0 : -EBUSY;
}

static void locks_fini(struct xlator *xl)
{
    struct locks *locks = xl->state;
    journal_fini(locks);
    proxied_fini(locks);
    pthread_mutex_destroy(&locks->mutex);
}

static void locks_dump(struct xlator *xl, struct dump *dump)
{
    struct locks *locks = xl->state;
    dump_value(dump, "granted", "%lu", (unsigned long)locks->granted);
    dump_value(dump, "blocked", "%lu", (unsigned long)locks->blocked);
    dump_value(dump, "refused", "%lu", (unsigned long)locks->refused);
    dump_value(dump, "lost-by-silent-clients", "%lu", (unsigned long)locks->lost);
    HOLD(&locks->mutex);
    dump_value(dump, "held-bytes", "%lu", (unsigned long)locks->held_bytes);
    dump_value(dump, "warm-weight", "%u", locks->warm.weight);
    dump_value(dump, "waiting", "%u", locks->waits);
    dump_value(dump, "waiting-for-journal", "%u", locks->postponed_count);
    dump_value(dump, "silent-clients", "%u", locks->silent_clients);
    dump_value(dump, "sessions-in-journal", "%u", locks->journal.count);
    dump_value(dump, "sessions-that-may-reclaim", "%u", locks->journal.reclaimers);
    dump_value(dump, "proxied-records", "%u", locks->proxied.count);
}

static const char *const mandatory_modes[] = { "off", "file", "forced", "optimal", NULL };

#define NO_REVOCATION "Locks are not revoked; a client loses them when it disconnects."

static const struct option locks_options[] = {
    OPTION_STR(struct locks, mandatory, "mandatory-locking", .fallback = "off",
               .values = mandatory_modes, .help = "Only off is supported."),
    OPTION_NONE(OPT_BOOL, "trace", .help = "debug/trace shows lock operations."),
    OPTION_NONE(OPT_BOOL, "monkey-unlocking", .help = "Used only by GlusterFS's own tests."),
    OPTION_NONE(OPT_INT, "revocation-secs", .min = 0, .max = 2147483647, .help = NO_REVOCATION),
    OPTION_NONE(OPT_BOOL, "revocation-clear-all", .help = NO_REVOCATION),
    OPTION_NONE(OPT_INT, "revocation-max-blocked", .min = 0, .max = 2147483647,
                .help = NO_REVOCATION),
    OPTION_BOOL(struct locks, notifies_contention, "notify-contention", .fallback = "yes",
                .flags = OPTION_LIVE,
                .help = "Notify the holder of an inodelk or entrylk that another owner wants."),
    OPTION_INT(struct locks, contention_delay_s, "notify-contention-delay", .fallback = "5",
               .min = 0, .max = 60, .flags = OPTION_LIVE,
               .help = "Minimum seconds between two notices about one lock."),
    OPTION_BOOL(struct locks, enforce_mandatory, "enforce-mandatory-lock", .fallback = "off",
                .help = "Only off is supported."),
    OPTION_NONE(OPT_BOOL, "mandatory-locks", .aliases = { "mandatory" },
                .help = "Obsolete since 3.7; see mandatory-locking."),
    OPTION_END,
};

const struct xlator_type xlator_features_locks = {
    .name = "features/locks",
    .aliases = { "features/posix-locks" },
    .state_size = sizeof(struct locks),
    .options = locks_options,
    .children_min = 1,
    .children_max = 1,
    .init = locks_init,
    .start = locks_start,
    .stop = locks_stop,
    .fini = locks_fini,
    .reconfigure = locks_reconfigure,
    .detach = locks_detach,
    .forget = locks_forget,
    .release = locks_release,
    .client_gone = locks_client_gone,
    .client_disconnected = locks_client_disconnected,
    .client_silent = locks_client_silent,
    .client_back = locks_client_back,
    .client_reclaimed = locks_client_reclaimed,
    .client_free = locks_client_free,
    .dump = locks_dump,
    .ask = locks_ask,
    .any = locks_forward,
    .bypass = bypass_always,
    .fops = {
        .lk = wide_lk,
        .flush = locks_flush,
        .inodelk = locks_inodelk,
        .finodelk = locks_finodelk,
        .entrylk = locks_entrylk,
        .fentrylk = locks_fentrylk,
        .lookup = locks_lookup,
        .getactivelk = locks_getactivelk,
        .getxattr = locks_getxattr,
        .fgetxattr = locks_fgetxattr,
        .setxattr = locks_setxattr,
        .fsetxattr = locks_fsetxattr,
        .ipc = locks_ipc,
    },
};
