/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The locks and shares of NFS clients on one export. Locks are POSIX locks on the bricks, so they
 * conflict with those of mounts and of other NFS servers. Here each owner has an open file, for as
 * long as it holds or awaits something. claims.h keeps what must outlive this process.
 *
 * Locking: an owner's mutex is taken before a claim mutex, and that before the table's.
 * Call these outside the graph. */
#pragma once

#include "graph/locks/rows.h"
#include "xlators/nfs/server/monitor.h"
#include "xlators/nfs/server/request.h"

enum nfs_lock_command {
    NFS_LOCK_TEST,
    NFS_LOCK_TRY,
    NFS_LOCK_WAIT, /* up to here as lk_args.cmd */
    NFS_LOCK_RECLAIM,
    NFS_LOCK_RELEASE /* an unlock that the client has sent */
};

struct nfs_owner { /* a client's process, and one file */
    struct nfs_export *export;
    struct inode *inode;
    char address[INET6_ADDRSTRLEN], local_address[INET6_ADDRSTRLEN];
    struct lkowner id; /* the same on every server */
    uint32_t pid;
    uint32_t client;                   /* a hash of its host's name */
    bool syncs;                        /* its claims */
    _Atomic uint32_t token;            /* random: marks the claims that this object wrote */
    _Atomic uint64_t reclaim_until_ns; /* what is in `lost` may still be reclaimed */
    _Atomic unsigned reclaims;         /* that the bricks have not granted yet */
    _Atomic bool is_fenced;            /* it believes in a lock that it does not have */
    _Atomic bool has_locks;            /* `held` is not empty, so `fd` is set and stays */
    _Atomic uint64_t verified_ns;      /* the locks still held at this time */
    _Atomic uint32_t reboots;          /* of the client, since this owner was made */

    LIST_ENTRY(nfs_owner) link; /* these: under the table's mutex */
    unsigned refs;
    uint32_t share_access, share_deny;

    struct fmutex mutex; /* the rest, and the order of the owner's requests to the bricks */
    struct fd *fd;
    struct nfs_host *host;
    uint32_t state;  /* of the client: changes when it reboots */
    bool knows_boot; /* `state` is from a new lock, as Linux sends none with a reclaim */
    struct lock_rows held, lost; /* rows of nfs_lock_row */
    bool lost_is_span;           /* of more ranges than a claim lists */
    bool is_claimed, was_fenced; /* at the latest save of its claims */
    uint64_t reviewed_ns;        /* when they were last seen to be its own */
    LIST_HEAD(, nfs_waiter) waiters;
};

struct nfs_locks *nfs_locks_new(void) nowait;
/* Cancels all waits and refuses new ones. */
void nfs_locks_shut_down(struct nfs_locks *locks);
bool nfs_locks_are_shut_down(const struct nfs_locks *locks) nowait;
void nfs_locks_free(struct nfs_locks *locks);
/* Releases what a client held before it rebooted into *state. NULL: all that it holds. */
void nfs_locks_release_client(struct nfs_locks *locks, const char token[NSM_TOKEN_BYTES],
                              const uint32_t *state);
/* Abandons the locks of clients that use another server now. Call it every second. */
void nfs_locks_abandon_moved(struct nfs_locks *locks);
bool nfs_locks_have_token(struct nfs_locks *locks, const struct inode *inode, uint32_t token)
    nowait;
/* Serializes changes of the file's claims. Take it inside the graph. */
struct fmutex *nfs_locks_claim_mutex(struct nfs_locks *locks, const struct inode *inode) nowait;

/* Resolves the request. The owner is made if it is new. -ENOLCK: too many. */
must_check int nfs_owner_get(struct nfs_request *req, const nlm_caller *caller, uint32_t pid,
                             struct nfs_owner **ret_owner);
struct nfs_owner *nfs_owner_ref(struct nfs_owner *owner) nowait;
void nfs_owner_unref(struct nfs_owner *owner);
AUTO_DEFINE(nfs_owner, nfs_owner_unref)
/* Whether a reclaim of any owner's lock on the same file is still pending. */
bool nfs_owner_file_is_reclaimed(const struct nfs_owner *owner) nowait;
/* Checks the user's permission and opens the file, unless it is open. */
must_check int nfs_owner_open_locked(struct nfs_owner *owner, struct nfs_request *req);
/* Sends one request to the bricks. A test puts the conflicting lock into *lock. */
must_check int nfs_owner_call(struct nfs_owner *owner, enum nfs_lock_command command,
                              struct lock *lock, struct call_cancel *cancel);
/* Locks or unlocks without waiting. -EAGAIN: a conflict. */
must_check int nfs_owner_set_locked(struct nfs_owner *owner, struct lock lock);
/* For the client's own request, which holds for all servers. */
must_check int nfs_owner_release_locked(struct nfs_owner *owner, struct lock lock);
/* Forgets the owner's locks, but not its claims. The bricks let its client reclaim them. */
void nfs_owner_abandon_locked(struct nfs_owner *owner);
/* -EBUSY: somebody else may have had the lock meanwhile. */
must_check int nfs_owner_reclaim_locked(struct nfs_owner *owner, struct lock lock);
/* Notes a failed reclaim. NLM cannot tell the process, so nfs_locks_check_io refuses its host's I/O
 * until the owner has unlocked the range or locked it again. */
void nfs_owner_fence_locked(struct nfs_owner *owner, const struct lock *lock);
/* Whether the request's client may read or change the data of its file. -EIO: it has lost a lock on
 * it. -EAGAIN: that is not known yet. */
must_check int nfs_locks_check_io(const struct nfs_request *req);
/* Checks that the client's locks on the file held at that time or later; -EIO if not. Call it
 * inside the graph. When the bricks take a lock away, writes fail through every descriptor that we
 * have on the file, but not through one that is opened later. */
must_check int nfs_locks_verify(struct nfs_request *req, uint64_t since_ns);
/* Replaces the owner's share reservation. -EAGAIN: a conflict. */
must_check int nfs_owner_share(struct nfs_owner *owner, uint32_t access, uint32_t deny) nowait;

/* An owner's rows say only which bytes it has locked. */
static inline struct lock_row nfs_lock_row(const struct lock *lock)
{
    return (struct lock_row){ .range = lock_range_of(lock),
                              .type = lock->type == RANGE_UNLOCK ? RANGE_UNLOCK : RANGE_READ };
}

static inline bool nfs_rows_overlap(const struct lock_rows *rows, const struct lock *lock)
{
    const struct lock_row row = nfs_lock_row(lock);

    return lock_rows_first(rows, (struct lock_filter){ .like = &row }) != NULL;
}
