/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The context of an operation: on whose behalf it runs. Borrowed by everything it passes
 * through. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#include "fop/iatt.h"

enum call_pid { /* internal callers, spec/wire.md 1.5 */
    PID_GSYNCD = -1, PID_REBALANCE = -3, PID_NO_ROOT_SQUASH = -4, PID_QUOTA_MOUNT = -5,
    PID_SELF_HEAL = -6, PID_GLFS_HEAL = -7, PID_BITD = -8, PID_SCRUB = -9, PID_TRASH = -11,
    PID_ADD_REPLICA = -12, PID_SET_UTIME = -13,
};

enum call_times { /* which times the brick sets from ctime (v3 credential flags) */
    TIMES_CTIME = 1, TIMES_MTIME = 2, TIMES_ATIME = 4,
    TIMES_PARENT_CTIME = 8, TIMES_PARENT_MTIME = 16, TIMES_PARENT_ATIME = 32,
    TIMES_RELATIME = 64, /* of OPEN: the atime, unless the brick keeps it; since 0.8 */
    TIMES_OF_NAME = TIMES_CTIME | TIMES_PARENT_CTIME | TIMES_PARENT_MTIME,
    TIMES_OF_NEW = TIMES_OF_NAME | TIMES_MTIME | TIMES_ATIME,
};

/* What the kernel of a mount made by root has checked, with the caller's capabilities and id
 * mapping (v3 credential flags; mount/fuse/permissions/vouch.h). */
enum call_vouched {
    VOUCHED_MODE = 1 << 16, /* everything but ACLs */
    VOUCHED_ACL = 1 << 17,
    VOUCHED_ALL = VOUCHED_MODE | VOUCHED_ACL,
};
#define UID_UNKNOWN UINT32_MAX /* also as a gid; it never creates a file */

struct cache_cover;
struct client;
struct call_later;
struct call_mark;
struct call_place;
struct call_victim;
struct call_write_step;
struct lock_change;
struct payload;

struct call {
    struct client *client;   /* on a brick: whose connection; NULL elsewhere */
    int32_t pid;             /* negative: enum call_pid */
    uint32_t uid, gid;
    uint32_t vouched;        /* enum call_vouched */
    uint32_t group_count;
    const uint32_t *groups;  /* supplementary */
    uint32_t times;          /* enum call_times */
    uint32_t ctime_nsec;
    uint64_t ctime_sec;
    struct lkowner owner;
    uint8_t lease_id[LEASE_ID_BYTES]; /* under whose lease it runs; all zero: nobody says */
    uint64_t deadline_ns;    /* env's clock; 0: none */
    uint64_t unique;
    /* Set by whoever wants to interrupt a wait for a lock (FUSE INTERRUPT, disconnect): a waiter
     * registers `wake(wake_arg)` under `guard`, checks `cancelled` after waking: -EINTR. */
    struct call_cancel *cancel; /* NULL: cannot be cancelled */
    struct call_later *later;   /* NULL: who has to wait parks the fiber */
    struct call_place *place;   /* NULL: nobody waits for it */
    /* Of readv: memory for what is read, or NULL. Whoever has the bytes may put them there; the
     * reply's payload then is that memory. Who makes more than one READ of a call clears it. */
    const struct payload *landing;
    /* For translators that handle a brick's failure themselves. protocol/client sends the request
     * at most once and never waits for a connection. -ENOTCONN then means that the connection has
     * ended, and that the request may or may not have run. */
    bool fail_fast;
    /* Of LK and FLUSH (graph/locks/table.h): it changes no row, because a translator above has seen
     * to that, or because it only copies or takes back a lock. */
    bool is_lock_noted;
    struct lock_change *lock_change; /* then the program's request, or NULL */
    bool checks_access; /* of STAT: only the type, mode, owner and group are used */
    bool is_admitted; /* on a brick: no snapshot comes between (census_change_begin) */
    /* With fail_fast: -ENOTCONN on any connection but this one (xlator_link). 0: any. Pinning a
     * call to the connection that took an inodelk or entrylk ensures that it runs under that lock,
     * because bricks release those locks only after the connection has ended and drained. */
    uint32_t connection;
    /* Collects how long cache leases cover the reply (fop/cache_lease.h), or NULL. A copy of the
     * call that outlives the operation must clear it. */
    struct cache_cover *cover;
    /* On a brick, work for the operation's own worker, or NULL. Each has a header of its name. */
    struct call_mark *mark;
    struct call_victim *victim;
    struct call_write_step *write_step;
    /* Of reads and writes: flows get equal shares of a full link. 0: each file is a flow. */
    uint64_t flow;
    /* Of a WRITE, or NULL: the bricks that have its payload already (fop/bulk_payload.h). */
    const struct push *push;
    struct call_expiry *expiry; /* of a WRITE with SEND_BEFORE_KEY, or NULL */
};

/* Lets a write outlast its SEND_BEFORE_KEY while its payload waits for a full link. */
struct call_expiry {
    void (*extend)(struct call_expiry *expiry); /* keeps before_ns ahead from now on; never waits */
    _Atomic uint64_t before_ns;                 /* counts if it is later than the key's time */
};

/* How a call is answered that waits for somebody's unlock and holds no fiber meanwhile. Where
 * call->later is set, an operation may return -FOP_LATER: the caller then gets what it would have
 * returned by answer(), once, from any lane, perhaps before the return. Until both have come,
 * call, arguments and reply stay valid. Translators on the way pass -FOP_LATER on and count it as
 * no result; who makes an operation of its own from a call clears `later` in it.
 *
 *     struct call_later later = { .answer = answer };
 *     call.later = &later;
 *     if (fop_lk(xl, &call, &args, &reply) == -FOP_LATER)
 *         return;                                          // answer(&later, ret) will follow */
enum { /* no errnos, nor anything that a peer's errno can become */
    FOP_LATER = 4095,
    FOP_AGAIN = 4094, /* it waited, and an edit of the graph with it: graph_call asks again */
    FOP_DECLINED = 4093, /* nothing has changed, because of the work for its worker */
};
struct call_later {
    /* Never waits. It may be called under call->cancel's guard. */
    void (*answer)(struct call_later *later, int ret);
};

/* Of a client, so many calls are served at a time. Who holds one back for long, for a reason that
 * is not the call's own, lets another have its place: call_step_aside(call), on its fiber. */
struct call_place {
    void (*leave)(struct call_place *place); /* never waits; a second time: nothing happens */
};
static inline void call_step_aside(const struct call *call)
{
    if (call->place)
        call->place->leave(call->place);
}

/* Shared by the front door and the waiter. Lives as long as the call. */
struct call_cancel {
    pthread_mutex_t guard;
    bool cancelled;          /* nobody wants the answer any more */
    bool taken_back;         /* by an edit of the graph: it is going to be asked again */
    bool outlasts_edits;
    void (*wake)(void *arg); /* nowait; called at most once, under guard */
    void *wake_arg;
};
void call_cancel_init(struct call_cancel *cancel) nowait;
void call_cancel_fini(struct call_cancel *cancel) nowait;
/* Marks and wakes the waiter, if any. */
void call_cancel_fire(struct call_cancel *cancel) nowait;
/* Ends the wait as well; its caller asks again: see call_cancel_again. */
void call_cancel_take_back(struct call_cancel *cancel) nowait;
/* The waiter that is registered keeps nobody inside an operation: it is not to be taken back. */
void call_cancel_outlast(struct call_cancel *cancel) nowait;
/* After -EINTR: whether the wait was only taken back, so that the operation is to be called again.
 * Forgets it. */
must_check bool call_cancel_again(struct call_cancel *cancel) nowait;
/* Registers a waiter: -EINTR when already cancelled or taken back. cancel NULL: 0. */
must_check int call_cancel_arm(struct call_cancel *cancel, void (*wake)(void *arg), void *arg)
    nowait;
/* Takes the registration back; true when cancelled meanwhile. */
bool call_cancel_disarm(struct call_cancel *cancel) nowait;
