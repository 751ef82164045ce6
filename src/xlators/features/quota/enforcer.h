/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The client's role: an operation takes what it may need from a grant of each limit above it.
 *
 * To get a grant, the client stores a reservation on every brick. Each replies with its usage and
 * the other clients' reservations, and the grant is what then fits below the limit. Of two clients
 * that ask at once, at least one sees the other.
 *
 * Locks: a subject's `advancing`, an account's `renewing`, then enforcer->mutex. */
#pragma once

#include "core/sync.h"
#include "xlators/features/quota/quota.h"

enum {
    ACCOUNT_BUCKETS = 256,
    PROSPECT_SLOTS = 1024,
};

/* What the client knows of an inode. Under enforcer->mutex. */
struct subject {
    struct inode *inode;
    struct scope *scope;
    uint64_t until_ns, epoch; /* how long the scope is valid */
    bool is_unflushed;        /* then the list holds a reference */
    TAILQ_ENTRY(subject) link;
    struct fmutex advancing; /* see subject_advance_begin */
    unsigned advance_count;  /* the writes that hold it or wait for it */
    uint64_t advance_end;    /* where the last of them ends */
};

/* The limits that would apply to a caller's new inode, or after a chown. Under enforcer->mutex. */
struct prospect {
    gfid_t dir; /* null for a chown */
    uint32_t ids[QUOTA_OWNER_TYPES];
    struct scope *scope;
    uint64_t until_ns, epoch;
};

/* One limit. It is under the enforcer's mutex. The table and each scope have a reference. */
struct account {
    struct account *next;
    _Atomic unsigned refs;
    gfid_t gfid;
    uint64_t hard[QUOTA_KINDS];
    uint64_t left[QUOTA_KINDS], flying[QUOTA_KINDS]; /* of the grant: unused, and in requests */
    uint64_t spent[QUOTA_KINDS], room[QUOTA_KINDS];  /* since the last renewal, and then free */
    uint64_t until_ns, used_ns;
    uint64_t held, held_ns; /* the held bytes that refused the last renewal, and since when */
    uint64_t settling_ns;   /* since when the bricks have asked to wait for a count; or 0 */
    bool is_reserved;       /* the bricks may have a reservation */
    bool is_tight;          /* the last renewal was refused */
    struct fmutex renewing;
};

/* The limits above an inode. It never changes. */
struct scope {
    _Atomic unsigned refs;
    size_t count;
    struct account *accounts[];
};

struct enforcer {
    struct xlator *xl;
    pthread_mutex_t mutex;
    struct account *accounts[ACCOUNT_BUCKETS];
    size_t account_count, sweep_count; /* at the latter, the unused ones are dropped */
    struct prospect prospects[PROSPECT_SLOTS];
    uint64_t epoch;                  /* advances when this client moves a name between limits */
    TAILQ_HEAD(, subject) unflushed; /* sharded files whose usage the bricks may not know yet */
    size_t unflushed_count;
    struct fmutex flushing;
    bool is_returning; /* the fiber that returns idle grants runs */
    _Atomic bool is_stopping;
    struct fcond changed;
};

/* enforcer.c: operations */
must_check int enforcer_new(struct xlator *xl, struct enforcer **ret_enforcer);
void enforcer_stop(struct enforcer *enforcer);
void enforcer_free(struct enforcer *enforcer);
must_check int enforcer_serve(struct enforcer *enforcer, struct call *call, enum fop op,
                              const void *args, void *reply);

/* scope.c */
void subject_free(struct subject *subject) nowait;
void scope_unref(struct scope *scope) nowait;
AUTO_DEFINE(scope, scope_unref)
/* fd may be NULL. */
must_check int scope_get(struct enforcer *enforcer, struct call *call, struct inode *inode,
                         struct fd *fd, struct scope **ret_scope);
/* Whether all these limits are known to apply to the inode. Sends no request. */
bool scope_is_known(struct enforcer *enforcer, struct inode *inode, const struct scope *scope)
    nowait;
/* The limits of a new inode that this caller makes in `dir`. */
must_check int scope_of_child(struct enforcer *enforcer, struct call *call, struct inode *dir,
                              struct scope **ret_scope);
/* The limits of these owners. An ID may be QUOTA_ANY_ID. The inode only selects a brick. */
must_check int scope_of_owners(struct enforcer *enforcer, struct call *call, struct inode *inode,
                               struct fd *fd, const uint32_t ids[QUOTA_OWNER_TYPES],
                               struct scope **ret_scope);
/* The limits of the owners that a file gains with a name outside the trash. */
must_check int scope_of_return(struct enforcer *enforcer, const struct call *call,
                               struct inode *file, struct scope **ret_scope);
/* Gives the caller's new file the limits of scope_of_child. */
void scope_inherit(struct enforcer *enforcer, const struct call *call, struct inode *file,
                   struct inode *dir) nowait;
void scope_forget(struct enforcer *enforcer, struct inode *inode) nowait;
/* Leaves out the limits of these owners. NULL: no memory. */
struct scope *scope_without_owners(const struct scope *scope, const uint32_t ids[QUOTA_OWNER_TYPES])
    nowait;
void account_unref(struct account *account) nowait;
/* The limits that only the first scope has. NULL: no memory. */
struct scope *scope_without(const struct scope *scope, const struct scope *except) nowait;
/* Writes that advance through a file ask for space in order. Otherwise a later one could get the
 * last space and leave a gap, which XFS fills with blocks that nobody has reserved. A write to an
 * earlier place may be an overwrite, so it does not wait, and the result is NULL. */
struct subject *subject_advance_begin(struct enforcer *enforcer, const struct quota_extent *extent);
void subject_advance_end(struct enforcer *enforcer, struct subject *subject) nowait;
void subject_written(struct enforcer *enforcer, struct inode *inode) nowait;
/* Has the usage of the files that were written so far stored on the bricks. */
void subjects_flush(struct enforcer *enforcer);

/* grant.c */
/* The usage under a limit, over all bricks. */
must_check int account_usage(struct enforcer *enforcer, struct account *account,
                             struct quota_report *ret_report);
/* The same for an owner, as this caller and without a reservation. -EACCES: it may not see that. */
must_check int owner_usage(struct enforcer *enforcer, const struct call *call, const gfid_t *owner,
                           struct quota_report *ret_report);
/* Takes `need` from every limit, or from none. Without may_wait it fails with -EDQUOT at once,
 * also if the space is only reserved. */
must_check int grants_take(struct enforcer *enforcer, const struct scope *scope,
                           const uint64_t need[QUOTA_KINDS], bool may_wait);
/* The bytes that are left in all the grants. */
uint64_t grants_spare(struct enforcer *enforcer, const struct scope *scope) nowait;
/* After the request has ended. */
void grants_settle(struct enforcer *enforcer, const struct scope *scope,
                   const uint64_t need[QUOTA_KINDS]) nowait;

/* own_usage.c */
/* Whether this is one of the xattrs that show an owner's usage. */
bool own_usage_is_named(const char *name) nowait;
must_check int own_usage_get(struct enforcer *enforcer, const struct call *call, const char *name,
                             struct dict **ret_dict);
