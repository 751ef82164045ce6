/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/locks: what its parts share. See locks.c for promises, state and order of locking. */
#pragma once

#include <sys/queue.h>

#include "core/sync.h"
#include "fop/compound.h"
#include "fop/lock_index.h"
#include "fop/proxied_locks.h"
#include "graph/fop_call.h"

enum {
    LOCKS_PER_CLIENT_MAX = 65536, /* granted and waiting: of applications, and as many others */
    RESTORED_LOCKS_MAX = LOCKS_PER_CLIENT_MAX + 256 * 64, /* with those that wide locks hid */
    WAITS_MAX = 16384,            /* of all clients; one has a quarter of what the others leave, */
    WAITS_ALWAYS = 16,            /* but so many in any case */
    HELD_BYTES_MAX = 256 << 20,   /* of all locks and waits, shared by the same rule: */
    HELD_BYTES_ALWAYS = 16 << 10, /* a client alone has room for LOCKS_PER_CLIENT_MAX plain ones */
    OWNER_BUCKETS = 64,
    DOMAINS_PER_INODE_MAX = 256,
    DOMAINS_IDLE_MAX = 4,
    DOMAIN_BYTES_MAX = 1024,
    PROXIED_BUCKETS = 256,
    GRACE_MS = 8000,              /* for which new locks wait for reclaims */
};

enum held_kind { HELD_POSIX, HELD_FLOCK, HELD_INODELK, HELD_ENTRYLK };
enum held_mode { HELD_NOW, HELD_WAIT, HELD_TEST }; /* what to do when it is not free */

/* A lock, granted or waited for. `end` is inclusive; a lock to the end of the file ends at
 * UINT64_MAX. */
struct held {
    TAILQ_ENTRY(held) in_inode;  /* its inode's granted or waiting list */
    TAILQ_ENTRY(held) in_client; /* its client's list */
    TAILQ_ENTRY(held) in_waiting; /* waiting: its client's list of those */
    TAILQ_ENTRY(held) in_search; /* waiting: while a ring is looked for */
    TAILQ_ENTRY(held) in_postponed; /* waiting: until the journal allows an answer */
    struct lock_node node;       /* granted, of fcntl or flock: in its inode's index */
    uint64_t search;             /* the latest search that met it */
    uint64_t next_notice_ns;     /* granted: no contention notice before this time */
    uint64_t next_turn_notice_ns; /* the same for a request to suspend it */
    uint64_t closing_until_ns;   /* granted: see closing.c */
    uint64_t recalled_ns;        /* wide: when its holder was first asked to narrow it, or 0 */
    enum held_kind kind;
    enum held_mode mode;
    enum suspend_mode suspend;   /* of its request */
    bool is_suspended;           /* it blocks only requests with SUSPEND_NONE */
    bool is_contended;           /* and its client has not polled since (warm.c) */
    bool is_wide;                /* its holder may need less (wide.c) */
    int sync_error;              /* that another client got meanwhile; for its next FSYNC */
    struct locks_client *client;
    const struct locks_client *asked_by; /* before a handover; only for comparison */
    struct locks_inode *inode;
    struct lkowner owner;
    uint32_t type;               /* RANGE_READ, RANGE_WRITE; while waiting also */
    uint64_t start, end;
    uint32_t pid;
    int32_t caller_pid;          /* of the call that asked */
    uint32_t caller_uid;
    struct fd *fd;               /* fcntl, flock: through which it was taken; its end ends them */
    struct domain *domain;       /* inodelk, entrylk */
    char *name;                  /* entrylk: NULL is the whole directory */
    struct wait *wait;           /* waiting: who; NULL: granted */
    struct lock *out;            /* lk, until it is answered: the reply's */
    bool reclaims;               /* its client had it before this brick was started */
    bool catches_up;             /* its owner has locks on other bricks of the set */
    bool reclaims_proxied;       /* its owner had it through another session (proxied.c) */
    bool is_postponed;
    bool is_unchecked;           /* waiting: it may close a ring */
    struct held *spare[2];       /* for the pieces that a posix lock may split another into */
};
TAILQ_HEAD(held_list, held);

/* Who waits. A fiber that is parked, or a call that holds none: both are told by `later`. */
struct wait {
    STAILQ_ENTRY(wait) next;     /* decided: to be answered when the mutex is free */
    TAILQ_ENTRY(wait) in_queued;
    uint64_t since_ns;           /* when it was queued */
    struct locks *locks;
    struct held *want;           /* while it is queued */
    struct call_later *later;
    struct call_cancel *cancel;  /* NULL: nothing to disarm */
    struct lock *out;
    int result;                  /* before it is queued: why it must not be */
    bool is_decided;
};
STAILQ_HEAD(wait_list, wait);

struct locks_client { /* in the client's slot */
    struct locks *locks;
    struct client *identity;       /* NULL: calls without a client */
    const char *uid, *session;
    struct held_list all, waiting[OWNER_BUCKETS]; /* waiting: by owner */
    uint32_t count, waits;
    uint32_t range_count;        /* those of them that are applications' */
    uint64_t bytes;              /* that its locks take, and its waits */
    uint32_t lost_fds;           /* open files of it whose locks went to others */
    uint64_t loss;               /* the latest one for which its open files were looked through */
    struct holder *holder;       /* journal.c; NULL: it cannot reclaim */
    uint32_t warm_weight;        /* what it may keep, or has yet to end (warm.c) */
    LIST_ENTRY(locks_client) in_warm; /* while that is not 0 */
    bool has_contended;          /* one of its locks may have is_contended */
    bool gone, is_silent;
    bool is_vague;               /* a genuine one, which does not tell flock's from fcntl's */
};

struct domain { /* of an inode; one without locks goes when there are some of them */
    struct domain *next;
    uint32_t uses;
    char name[];
};

struct locks_inode { /* in the inode's slot; every lock, held or waited for, references the inode */
    struct inode *inode;
    struct held_list granted, waiting;
    struct lock_index ranges; /* the granted ones of fcntl and flock */
    uint32_t wide_count;
    struct domain *domains;
    uint32_t domain_count;
    bool is_mixed;   /* somebody vague locked it */
    bool is_mapped;  /* see mapped.c, as the next two */
    bool is_abandoned;
    uint64_t next_log_ns;
    uint64_t search; /* the latest look at all waiters that met it */
    int deciding;    /* wide.c: requests that are neither answered nor queued yet */
    uint64_t narrow_until_ns; /* no lock is widened before then */
};

struct journal { /* journal.c */
    TAILQ_HEAD(, holder) holders;
    uint32_t count, reclaimers; /* holders; those who may still reclaim */
    uint64_t grace_until_ns;
    struct fcond changed;       /* there is something to write, to wait for, or to stop */
    uint64_t poll_ns;           /* when to look at the postponed again; 0: never */
    bool is_running, is_stopping, is_failing;
};

struct proxied { /* proxied.c */
    LIST_HEAD(proxied_bucket, proxied_record) buckets[PROXIED_BUCKETS]; /* by file */
    TAILQ_HEAD(, proxied_record) records;
    uint32_t count, on_disk;
    uint64_t due_ns;      /* when to look at the postponed again */
    struct fcond changed; /* there is something to write, to wait for, or to stop */
    bool has_disk, is_unread, is_running, is_stopping, is_failing;
};

struct warm_allowances { /* warm.c */
    LIST_HEAD(, locks_client) clients;
    uint32_t weight;           /* their sum */
    uint64_t refuses_until_ns; /* after a recall */
};

struct locks {
    struct xlator *xl;
    pthread_mutex_t mutex; /* over everything above and below, of this brick */
    struct locks_client internal; /* calls without a client */
    struct journal journal;
    struct proxied proxied;
    struct warm_allowances warm;
    struct held bar; /* what a test for a lock on a barred file finds */
    struct held_list postponed;
    TAILQ_HEAD(, wait) queued;    /* all who wait, the oldest first */
    uint32_t postponed_count, waits, silent_clients;
    uint64_t held_bytes;          /* of all clients */
    struct wait_list answers;     /* decided while the mutex is held */
    uint64_t searches;            /* for rings, so far */
    uint64_t losses;              /* how often locks of an inode were taken away */
    uint64_t handover_secret;
    struct notice *notices;       /* of contention, queued while the mutex is held */
    _Atomic bool notifies_contention;
    _Atomic int64_t contention_delay_s;
    char *mandatory;
    bool enforce_mandatory;
    _Atomic uint64_t granted, blocked, refused, lost;
};

/* HOLD(&locks->mutex); whoever's wait was decided meanwhile is answered at its end. */
void locks_hold_end(struct locks **locks) nowait;
#define LOCKS_HOLD(locks_)                                                                         \
    __attribute__((cleanup(locks_hold_end), unused)) struct locks *HOLD_CAT(held_, __LINE__) =     \
        (hold_begin(&(locks_)->mutex), (locks_))

static inline bool held_is_range(const struct held *held) /* what applications lock */
{
    return held->kind == HELD_POSIX || held->kind == HELD_FLOCK;
}

static inline struct lock_range held_range(const struct held *held)
{
    return (struct lock_range){ held->start, held->end };
}

/* Granted locks, among them all that overlap the range. They may be dropped during the walk. */
struct held_walk {
    const struct locks_inode *inode;
    bool is_indexed;
    struct lock_cursor cursor;
    struct held *next;
};
/* Those of fcntl and flock. */
struct held_walk held_walk_in(const struct locks_inode *li, struct lock_range range) nowait;
/* Those that want can meet. */
struct held_walk held_walk_near(const struct locks_inode *li, const struct held *want) nowait;
struct held *held_next_locked(struct held_walk *walk) nowait;

/* --- held.c: granting, waiting, dropping. *_locked: the caller holds locks->mutex ------------ */
struct held *held_new(enum held_kind kind, const struct call *call) nowait; /* NULL: no memory */
bool held_conflicts(const struct held *held, const struct held *want) nowait;
void held_free(struct held *held) nowait;
const struct held *held_blocker_locked(const struct held *want) nowait; /* NULL: none */
void held_lock(const struct held *held, struct lock *ret_lock) nowait; /* as the wire says it */

/* The inode's and client's state, made at first use. NULL: no memory. */
struct locks_inode *locks_inode_of(struct xlator *xl, struct inode *inode) nowait;
struct locks_client *locks_client_of(struct xlator *xl, struct client *client) nowait;
void locks_client_init(struct locks_client *lc, struct locks *locks, const char *uid,
                       const char *session) nowait;
/* Whether its client may have `more` such locks: they take memory that others need, too. */
must_check bool client_has_room_locked(const struct held *like, uint32_t more) nowait;
/* NULL: no memory or too many. */
struct domain *domain_intern_locked(struct locks_inode *li, const char *name) nowait;

/* Takes want, waits for it, or tells who has it, by its mode; want is consumed in any case. 0;
 * -EAGAIN, -EINTR, -EDEADLK, -ENOTCONN, -ENOLCK, -ENOMEM, -ESTALE (a lock that cannot be
 * reclaimed), -FOP_LATER. */
must_check int held_take(struct xlator *xl, struct call *call, struct inode *inode,
                         struct held *want, const char *domain);
/* Grants to those who wait for it what nobody holds any more. The caller keeps the inode. */
struct room {
    enum held_kind kind;
    const struct domain *domain;
    const char *name;
    uint64_t start, end;
};
void locks_grant_locked(struct locks *locks, struct locks_inode *li, struct room room) nowait;
/* Tells the holder of a granted inodelk or entrylk about those who wait for it. */
void held_note_waiters_locked(struct locks *locks, struct held *held) nowait;
void held_grant_locked(struct held *held) nowait; /* enters it as it is */
void held_drop_locked(struct held *held) nowait;  /* a granted one: off all lists, freed */
void held_leave_locked(struct held *held) nowait; /* the same, but it is the caller's */
/* Gives a lock or a waiter to another client and open file. It keeps its place in the queue. */
void held_move_locked(struct held *held, struct locks_client *to, struct fd *fd) nowait;
/* Before a granted one is taken from its client: what it protected serves no more, so that nobody
 * writes under a lock that he has lost. That is the open file that it was taken through, and for a
 * lock of fcntl, which is its process's, all that the client has open of the file. loss: a number
 * of locks->losses for all that are taken of an inode at once. Whether that open file had lost none
 * before. */
bool held_lose_locked(struct held *held, uint64_t loss) nowait;
/* Answers a waiter: off all lists, freed. */
void held_decide_locked(struct locks *locks, struct held *want, int result) nowait;
/* Looks again at all whose answer had to wait for the journal; or answers them with an error. */
void postponed_settle_locked(struct locks *locks) nowait;
void postponed_refuse_locked(struct locks *locks, int error) nowait;
/* Before the client's locks cease to be in others' way: postpones those who wait for them. */
void client_yields_locked(struct locks *locks, struct locks_client *lc) nowait;

/* posix.c: makes room for want in its owner's locks (splitting, merging) and inserts it;
 * RANGE_UNLOCK only makes room. Uses want->spare. Consumes want. Whether there is room for others
 * now. */
bool posix_apply_locked(struct locks_inode *li, struct held *want) nowait;
bool posix_splits_locked(const struct held *want) nowait;

/* closing.c: after a FLUSH of a file that has had locks; before an application's request. */
void closing_note_flush(struct xlator *xl, const struct fd *fd) nowait;
void closing_await(struct xlator *xl, const struct call *call, const struct held *want);

/* mapped.c: a mark conflicts with nothing else. The second tells whether the file's use as shared
 * memory puts a granted lock in want's way. */
bool held_is_mark(const struct held *held) nowait;
bool mapped_excludes(const struct held *held, const struct held *want) nowait;
void mapped_note_refusal_locked(struct locks *locks, const struct held *blocker,
                                const struct held *want) nowait;
/* The type of the lock that a test finds. */
uint32_t mapped_shown_type_locked(const struct held *blocker, const struct held *want) nowait;
/* Before a granted lock ends without an unlock, and before one is granted. */
void mapped_note_loss_locked(const struct held *held) nowait;
void mapped_note_grant_locked(const struct held *want) nowait;
/* Whether want, which is free, must be refused because its program would use lost memory. */
bool mapped_would_mislead_locked(const struct held *want) nowait;
void mapped_note_release(struct xlator *xl, const struct fd *fd) nowait;

/* contention.c: queues a notice for the holder; sends and frees a list of them. */
void contention_note_locked(struct locks *locks, struct held *held, const struct held *want) nowait;
void contention_notify_locked(struct locks_client *lc, const gfid_t *gfid, const char *domain)
    nowait; /* a recall; the domain is a constant */
void contention_send(struct xlator *xl, struct notice *notices) nowait;

/* warm.c */
int warm_renew(struct xlator *xl, const struct call *call, const struct dict *request,
               struct dict **ret_reply);
/* Sets the client's share of the brick's limit; 0 when its connection has ended. */
void warm_charge_locked(struct locks_client *lc, uint32_t weight) nowait;
/* Before a snapshot or a planned stop, has the clients end their warm bursts. */
void warm_observe(struct locks *locks, const char *what, const struct json_t *request);

/* wide.c: LK, around locks_lk of locks.c. */
fop_lk_fn wide_lk, locks_lk;
/* Waits a short time for the file's wide locks to be narrowed, and widens none for bar_ns. */
void wide_recall_all(struct locks *locks, const struct call *call, struct locks_inode *li,
                     uint64_t bar_ns);

/* suspend.c */
enum suspend_mode suspend_mode_of(const struct dict *xdata) nowait;
/* The suspended lock that want resumes, or NULL. */
struct held *suspended_find_locked(const struct held *want) nowait;
/* For a part lock: whether its owner has a suspended lock; the waiter that goes first, or NULL. */
bool part_has_burst_locked(const struct held *want) nowait;
struct held *part_yields_to_locked(const struct held *want) nowait;
int64_t suspended_count(struct xlator *xl, struct inode *inode, const char *domain) nowait;
/* After an operation that may have synced a file. Returns the result that its caller gets. */
int suspended_share_error(struct xlator *xl, const struct call *call, enum fop op, const void *args,
                          int ret) nowait;

/* counts.c: pass an operation on and add the lock counts that it requests. */
fop_lookup_fn locks_lookup;
int locks_forward(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply);

/* name_fence.c: -ENOTCONN if the request names an entry lock that its client does not hold. */
must_check int locks_check_fence(struct xlator *xl, const struct call *call,
                                 const struct dict *xdata) nowait;

/* migration.c: answers MIGRATION_TRACK and MIGRATION_FREEZE with -EBUSY if the file's locks cannot
 * move; serves ALL_LOCKS_XATTR and OWN_LOCKS_XATTR. */
fop_ipc_fn locks_ipc;
int locks_list(struct xlator *xl, const struct call *call, const struct fgetxattr_args *in,
               struct fgetxattr_reply *out);

/* handover.c: a GlusterFS client moves its locks to a new connection. */
int handover_offer(struct xlator *xl, const struct call *call, const struct fgetxattr_args *in,
                   struct fgetxattr_reply *out);
int handover_accept(struct xlator *xl, const struct call *call, const struct fsetxattr_args *in);
/* Whether a waiter was left behind on an old graph: the client hands over only descriptors that
 * hold a lock. It would close that connection right after the grant, and lose the lock unawares. */
bool handover_is_missed(const struct held *want) nowait;
/* locks.c: makes the fd's release drop the locks that were taken through it. */
must_check int locks_mark_fd(struct xlator *xl, struct fd *fd, struct client *client) nowait;

/* inherit.c: answers a request with INHERIT_KEY, and consumes want. -ENOLCK: it is refused. */
must_check int inherit_take(struct xlator *xl, const struct call *call, struct held *want);

/* waits.c: answers LOCK_WAITS_REQUEST. */
must_check int waits_report(struct locks *locks, const struct json_t *request,
                            struct json_t *answer);
/* And GRANTED_LOCKS_REQUEST. */
must_check int granted_report(struct locks *locks, struct json_t *answer);

/* clear.c */
int locks_ask(struct xlator *xl, const char *what, const struct json_t *request,
              struct json_t *answer);

/* --- proxied.c: which locks NFS clients may reclaim. Other owners' locks are ignored. --------- */
void proxied_init(struct locks *locks) nowait;
must_check int proxied_start(struct locks *locks);
void proxied_stop(struct locks *locks);
void proxied_fini(struct locks *locks) nowait;
bool proxied_may_reclaim_locked(struct locks *locks, const struct held *want) nowait;
/* Whether a session may restore a lock: its client may have unlocked it through another server. */
bool proxied_may_restore_locked(struct locks *locks, const struct held *want) nowait;
/* Whether a request that no lock blocks may be answered now. If not, the postponed are settled when
 * it may. */
bool proxied_admits_locked(struct locks *locks, const struct held *want) nowait;
/* Whether an NFS client may have a lock on the file, or may reclaim one. */
bool proxied_concerns_locked(struct locks *locks, const gfid_t *gfid) nowait;
void proxied_granted_locked(struct locks *locks, const struct held *want) nowait;
void proxied_unlocked_locked(struct locks *locks, const struct locks_inode *li,
                             const struct lkowner *owner) nowait;
/* Before a lock ends with its open file or its session. */
void proxied_orphan_locked(struct locks *locks, const struct held *held) nowait;
/* The session has reclaimed all its locks after a restart of the brick. */
void proxied_restored_locked(struct locks *locks, const struct locks_client *lc) nowait;
/* The owner has lost the lock. Whether that is on disk; until it is, nothing is admitted. */
bool proxied_revoke_locked(struct locks *locks, const struct held *held) nowait;
/* Another brick is about to grant the file's locks. */
void proxied_revoke_file_locked(struct locks *locks, const gfid_t *gfid) nowait;

/* --- journal.c: who may reclaim after a restart ----------------------------------------------- */
must_check int journal_start(struct locks *locks);
void journal_stop(struct locks *locks);
void journal_fini(struct locks *locks) nowait;
/* Whether want, a lock of fcntl or flock, may be answered now. If not, the journal's fiber sees to
 * it, and settles the postponed when it is so. */
bool journal_admits_locked(struct locks *locks, struct held *want) nowait;
/* The same for a lock that is not new. */
bool journal_has_entered_locked(struct locks *locks, struct locks_client *lc) nowait;
/* Whether the client could not reclaim what is taken from it now. If not, as above. */
bool journal_is_off_locked(struct locks *locks, struct locks_client *lc) nowait;
bool journal_may_reclaim_locked(struct locks *locks, struct locks_client *lc) nowait;
/* Settles the postponed again soon: nothing announces the end of a bar. */
void journal_poll_locked(struct locks *locks) nowait;
/* It has reclaimed what it wants. */
void journal_reclaimed_locked(struct locks *locks, struct locks_client *lc) nowait;
/* It holds locks, or ceased to be silent or to miss some: it belongs on the journal if it may. */
void journal_keep_locked(struct locks *locks, struct locks_client *lc) nowait;
/* Before its locks go. */
void journal_gone_locked(struct locks *locks, struct locks_client *lc) nowait;
