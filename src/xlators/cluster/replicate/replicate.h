/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/replicate: the state and helpers that the I/O path and self-heal share.
 *
 *     struct replica_view view = replica_view_internal(rep, PID_SELF_HEAL);
 *     struct replica_lock lock = replica_lock_of(rep, inode, MARK_DATA);
 *     ret = replica_lock(&view, &lock);                     // view.members: the locked bricks
 *     ret = marks_add(&view, view.members, inode, &(struct mark_delta){ 0 }, &marks);
 *     replica_set sources = marks_sources(rep, &marks, MARK_DATA);
 *     replica_unlock(&view, &lock);
 *
 * The invariant behind every decision: before a change is acknowledged, each brick that missed it
 * is blamed on the disks of a quorum of the others. A brick that no member of some quorum blames,
 * and that has not demoted itself, therefore has every acknowledged change. Only filled bricks make
 * a quorum. docs/spec/mortar-replication.md has all the rules. */
#pragma once

#include <errno.h>

#include "core/env.h"
#include "graph/fanout.h"

enum {
    REPLICAS_MAX = 8
};

/* Bit i stands for child i. A thin arbiter is in no set. */
typedef unsigned replica_set;
#define REPLICA(i) (1u << (i))
#define for_each_replica(i, set)                                                                   \
    for (unsigned i = 0, set_##i = (set); set_##i >> i; i++)                                       \
        if (set_##i & REPLICA(i))

static inline unsigned replica_count(replica_set set)
{
    return (unsigned)__builtin_popcount(set);
}

static inline unsigned replica_first(replica_set set)
{
    assert(set);
    return (unsigned)__builtin_ctz(set);
}

/* Whether a brick's error says that it does not have the file. */
static inline bool replica_is_absent(int ret)
{
    return ret == -ENOENT || ret == -ESTALE;
}

enum quorum_type {
    QUORUM_NONE,
    QUORUM_AUTO,
    QUORUM_FIXED
};

struct burst;
struct healer;

struct replicate {
    /* Options. Strings keep their initial value; reconfigure reads new ones from the set. */
    char *pending_names, *dirty_key, *thin_arbiter_brick, *volume_id;
    char *quorum_name, *read_subvolume;
    int64_t arbiter_count;
    _Atomic int64_t quorum_count, read_index, read_hash_mode, post_op_delay_s;
    _Atomic uint64_t quorum_wait_ns, slow_brick_ns;
    _Atomic bool choose_local, eager_lock, ensure_durability, granular_entry_heal;
    _Atomic enum quorum_type quorum_type;
    _Atomic replica_set read_preference;

    struct xlator *xl;                   /* its name is the lock domain of transactions */
    unsigned count;                      /* children, without a thin arbiter */
    replica_set all, data_bricks;        /* data_bricks: all but an arbiter */
    char *pending_key[REPLICAS_MAX + 1]; /* "trusted.afr.<id>", by child */
    struct healer *heal;

    _Atomic uint64_t epoch; /* advancing it discards every cached choice of a brick to read from */
    _Atomic uint64_t next_owner;
    _Atomic uint32_t no_compounds[REPLICAS_MAX];  /* by child: a connection that ignored one */
    _Atomic uint32_t has_compounds[REPLICAS_MAX]; /* by child: a connection that ran one */
    _Atomic uint32_t choice_minutes;              /* choice.c; 0: the default */
    _Atomic uint64_t relocks_wanted; /* counts the locks that a connected brick has missed */

    /* standing.c */
    struct fmutex reading;
    _Atomic uint64_t readings;
    _Atomic uint32_t checked[REPLICAS_MAX]; /* by child: the connection on which it was read */
    _Atomic replica_set usable;             /* read, and not suspect */
    _Atomic replica_set unfilled;           /* have no vote */
    _Atomic replica_set needed;             /* suspect, and waiting for an administrator */
    _Atomic replica_set dispensable;        /* known to be filling: no quorum needs them */

    _Atomic uint64_t bursts_opened, blames, slow_disconnects;

    pthread_mutex_t mutex; /* protects the rest, and the translator's state in inodes */
    struct fcond changed;
    bool has_quorum, is_announcing, is_stopping;
    uint64_t quorum_changed_ns;
    struct fcond burst_ended;
    TAILQ_HEAD(, burst) bursts; /* oldest first */
    unsigned burst_count, closing_count;
    TAILQ_HEAD(, replica_listing) parked; /* listing.c */
};

/* --- quorum.c --------------------------------------------------------------------------------- */

/* The bricks that are up; and those of them that take part, which excludes suspect ones. */
replica_set replica_reachable(const struct replicate *rep) nowait;
replica_set replica_connected(const struct replicate *rep) nowait;
/* Whether these bricks are a quorum if all of them have a vote. */
bool replica_is_enough(const struct replicate *rep, replica_set set) nowait;
/* Whether the filled ones are enough, or are all the filled bricks that there are (a reduced
 * quorum). That, and one brick beside a thin arbiter, is subject to replica_confirm_quorum. */
bool replica_is_quorum(const struct replicate *rep, replica_set set) nowait;
/* 0 if these bricks may speak for the replica set, else -ENOTCONN. May send requests. */
must_check int replica_confirm_quorum(struct replicate *rep, replica_set set);
/* The part of that which concerns a reduced quorum. */
must_check int replica_confirm_voters(struct replicate *rep, replica_set set);
/* Waits for quorum, up to quorum-wait after it was lost. -ENOTCONN. */
must_check int replica_await_quorum(struct replicate *rep);
/* After -ENOTCONN: pauses, and returns whether to try again. *until_ns starts as 0. */
bool replica_may_retry(struct replicate *rep, uint64_t *until_ns);
/* Call it when a child or the quorum options have changed. */
void replica_update_quorum(struct replicate *rep) nowait;
/* The announcer is the fiber that reports gain and loss of quorum to the parents. */
must_check int replica_start_announcer(struct replicate *rep);
void replica_stop_announcer(struct replicate *rep);

/* --- view.c ----------------------------------------------------------------------------------- */

/* Some bricks, each on one connection. Calls through a view fail fast and never move to a later
 * connection, so they run under the locks that were taken through it or not at all. */
struct replica_view {
    struct replicate *rep;
    struct call call;
    replica_set members;
    replica_set essential; /* no slow brick is disconnected before one of these has replied */
    struct xlator_link link[REPLICAS_MAX];
};

/* The bricks that are connected now, on behalf of a caller. */
struct replica_view replica_view_of(struct replicate *rep, const struct call *call) nowait;
/* The same as root, with a lock owner of its own. */
struct replica_view replica_view_internal(struct replicate *rep, int32_t pid) nowait;
/* The same with every brick that is up, whatever its standing. */
struct replica_view replica_view_reachable(struct replicate *rep) nowait;
/* The members that are still on the view's connection. */
replica_set replica_view_alive(const struct replica_view *view) nowait;
must_check int replica_call(const struct replica_view *view, unsigned child, enum fop op,
                            const void *args, void *reply);
/* Runs op on the targets in parallel; leg i belongs to child i. A brick that lags far behind a
 * quorum is disconnected. NULL: no memory. */
struct fanout *replica_fanout(const struct replica_view *view, replica_set targets, enum fop op,
                              const void *args);
/* Adds legs to a finished fan-out. */
void replica_fanout_more(const struct replica_view *view, struct fanout *fan, replica_set targets,
                         enum fop op, const void *args);
/* These accept NULL, as a fan-out that failed everywhere with -ENOMEM. */
replica_set replica_succeeded(const struct fanout *fan) nowait;
replica_set replica_failed_with(const struct fanout *fan, int error) nowait;
replica_set replica_absent(const struct fanout *fan) nowait;
/* The most frequent error among these legs other than -ENOTCONN, or else -ENOTCONN. */
int replica_error(const struct fanout *fan, replica_set among) nowait;

/* --- marks.c: the changelog xattrs (docs/spec/disk.md 3.1) ------------------------------------ */

enum mark_kind {
    MARK_DATA,
    MARK_METADATA,
    MARK_ENTRY,
    MARK_KINDS
};

struct marks {
    replica_set known;                                        /* whose marks were read */
    uint32_t pending[REPLICAS_MAX][REPLICAS_MAX][MARK_KINDS]; /* [i][j]: i blames j */
    uint32_t dirty[REPLICAS_MAX][MARK_KINDS];
};

struct mark_delta {
    int32_t pending[REPLICAS_MAX][MARK_KINDS];
    int32_t dirty[MARK_KINDS];
    bool is_durable;    /* on disk before the reply; GlusterFS bricks ignore this */
    struct dict *xdata; /* borrowed, optional */
};

/* A copy of xdata (may be NULL) that also requests the marks in LOOKUP or STAT. NULL: no memory. */
struct dict *marks_request(const struct replicate *rep, const struct dict *xdata) nowait;
/* Records one brick's marks from a reply's dictionary. */
void marks_parse(const struct replicate *rep, struct marks *marks, unsigned child,
                 const struct dict *dict) nowait;
/* The marks in the successful replies to marks_request. */
void marks_from_replies(const struct replicate *rep, const struct fanout *fan,
                        struct marks *ret_marks) nowait;
/* The dictionary of an XATTROP. NULL: no memory. */
struct dict *marks_encode(const struct replicate *rep, const struct mark_delta *delta) nowait;
/* Adds delta on the targets, and returns an error unless all succeeded. In either case
 * ret_marks->known is where it succeeded, with the resulting values. */
int marks_add(const struct replica_view *view, replica_set targets, struct inode *inode,
              const struct mark_delta *delta, struct marks *ret_marks);
/* The same, for a caller that needs the result of each brick. NULL: no memory. */
struct fanout *marks_fanout(const struct replica_view *view, replica_set targets,
                            struct inode *inode, const struct mark_delta *delta);
/* The bricks that some known brick blames. */
replica_set marks_blamed(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks with an unfinished transaction: dirty, or blaming themselves. */
replica_set marks_dirty(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks whose own mark says that they are no source. */
replica_set marks_demoted(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks that have every synced change, provided that `known` is a quorum. Never an
 * arbiter for data. If any brick is dirty they may differ in other changes. Empty: split-brain, or
 * the good copy is on a brick that is not known. */
replica_set marks_sources(const struct replicate *rep, const struct marks *marks,
                          enum mark_kind kind) nowait;
/* The sources that readers, writers and self-heal all prefer. Never empty if sources is not. */
replica_set marks_preferred(const struct replicate *rep, const struct marks *marks,
                            enum mark_kind kind, replica_set sources) nowait;
/* The last step of that choice, for which data needs the sizes of the preferred copies. */
replica_set marks_narrow(const struct marks *marks, enum mark_kind kind, replica_set preferred,
                         const uint64_t size[REPLICAS_MAX]) nowait;
/* Of a set, those with the size that most of it has; the larger size wins a tie. */
replica_set marks_agreeing_size(replica_set set, const uint64_t size[REPLICAS_MAX]) nowait;

/* --- lock.c: internal write locks (docs/spec/disk.md 9) --------------------------------------- */

enum {
    LOCK_CMD_GET,
    LOCK_CMD_TRY,
    LOCK_CMD_WAIT
}; /* of LK and INODELK on the wire */
enum {
    ENTRY_CMD_WAIT,
    ENTRY_CMD_UNLOCK,
    ENTRY_CMD_TRY
};

struct replica_lock {
    struct inode *inode;
    const char *domain;
    bool is_entry;
    const char *name;    /* entrylk; NULL: the whole directory */
    uint64_t start, len; /* inodelk; len 0: to the end */
    replica_set held;
};

/* The lock that excludes every transaction of that kind. Narrow it or change its domain at will. */
struct replica_lock replica_lock_of(const struct replicate *rep, struct inode *inode,
                                    enum mark_kind kind) nowait;
/* Locks every member that it can, waiting for other holders, and removes the rest from the view.
 * Fails and holds nothing unless a quorum is locked. */
must_check int replica_lock(struct replica_view *view, struct replica_lock *lock);
/* The same, but -EAGAIN where it would wait. */
must_check int replica_trylock(struct replica_view *view, struct replica_lock *lock);
void replica_unlock(const struct replica_view *view, struct replica_lock *lock);

/* --- thin_arbiter.c (docs/spec/disk.md 3.9); only if rep->thin_arbiter_brick is set ----------- */

struct thin_arbiter {
    struct replica_view view;
    struct inode *file;
    bool is_locked;
    uint32_t pending[2][MARK_KINDS]; /* against each data brick, as of the latest call */
};

/* Finds or creates the replica set's file, locks it against other writers and reads it. Call
 * thin_arbiter_end whatever this returns. */
must_check int thin_arbiter_begin(struct replicate *rep, struct thin_arbiter *arbiter);
/* -EINVAL: the other brick is already blamed. */
must_check int thin_arbiter_add(struct thin_arbiter *arbiter, const struct mark_delta *delta);
void thin_arbiter_end(struct thin_arbiter *arbiter);
/* Which bricks it blames, without taking the lock. */
must_check int thin_arbiter_query(struct replicate *rep, replica_set *ret_blamed);
