/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set of bricks that a cluster translator keeps consistent, as copies or as fragments. This layer
 * has what does not depend on which: connections, quorum, locks, bursts, listings and the heal
 * daemon. The translator embeds a struct cluster and supplies its policy in struct cluster_ops.
 *
 *     struct cluster_view view = view_internal(cluster, PID_SELF_HEAL);
 *     struct cluster_lock lock = { .inode = inode, .domain = cluster->xl->name };
 *     ret = view_lock(&view, &lock);                     // view.members: the locked bricks
 *     AUTO(fanout) fan = view_fanout(&view, view.members, FOP_STAT, &args);
 *     view_unlock(&view, &lock); */
#pragma once

#include <errno.h>

#include "core/env.h"
#include "fop/lock_commands.h"
#include "graph/fanout.h"

enum {
    CLUSTER_BRICKS_MAX = 31,
    CLUSTER_BURSTS_IDLE_MAX = 8192
};

/* Bit i stands for child i. A thin arbiter is in no set. */
typedef unsigned brick_set;
#define BRICK_BIT(i) (1u << (i))
#define for_each_brick(i, set)                                                                     \
    for (unsigned i = 0, set_##i = (set); set_##i >> i; i++)                                       \
        if (set_##i & BRICK_BIT(i))

static inline unsigned bricks_count(brick_set set)
{
    return (unsigned)__builtin_popcount(set);
}

static inline bool bricks_within(brick_set part, brick_set whole)
{
    return !(part & ~whole);
}

static inline unsigned bricks_first(brick_set set)
{
    assert(set);
    return (unsigned)__builtin_ctz(set);
}

/* Whether a brick's error says that it does not have the file. */
static inline bool error_is_absent(int ret)
{
    return ret == -ENOENT || ret == -ESTALE;
}

struct burst;
struct claim;
struct cluster;
struct heal_ops;
struct healer;
struct cluster_view;

/* For a translator whose bricks can be without a vote (docs/spec/mortar-replication.md). */
struct standing_ops {
    /* Whether the standing of every connected brick has been read on its present connection. */
    bool (*are_current)(const struct cluster *cluster);
    /* Read and apply the standings; the second only if they are not current. */
    void (*refresh)(struct cluster *cluster);
    void (*update)(struct cluster *cluster);
    /* A fiber that keeps them current until the translator stops. Its argument is the cluster. */
    fiber_fn *watch;
};

struct cluster_ops {
    /* Whether these bricks are a quorum if all of them have a vote. Never waits. */
    bool (*is_enough)(const struct cluster *cluster, brick_set set);
    /* Optional: a further condition on a quorum, which may send requests. -ENOTCONN. */
    int (*confirm_quorum)(struct cluster *cluster, brick_set set);
    const struct standing_ops *standings; /* NULL: every brick votes */
    /* Optional: a fiber that waits on cluster.changed, and returns once the cluster is stopping. */
    void (*watch)(void *cluster);

    /* Of the translator's structs that begin with struct cluster_inode and struct burst. */
    size_t inode_bytes, burst_bytes;
    /* Locks and marks the inode for the burst's first claim. */
    int (*burst_open)(struct claim *claim);
    /* Ends the burst on the bricks. Also follows a failed burst_open. */
    void (*burst_close)(struct burst *burst);
    /* Optional: gives other clients a turn without ending the burst. false: it must end. */
    bool (*burst_suspend)(struct burst *burst);
    /* With it: takes the turn back. false: the burst must end. burst_close does this itself. */
    bool (*burst_resume)(struct burst *burst);
    /* For claims that have a part: locks it while the burst is suspended. false: take the turn. */
    bool (*part_lock)(struct claim *claim);
    /* Optional: whether closing the open burst would cost a sync. Never waits. */
    bool (*burst_needs_sync)(const struct burst *burst);
    /* With it: syncs all open bursts at once. */
    int (*sync_all)(struct cluster *cluster);
    /* Optional: whether the open burst may stay open while it is idle. Never waits. */
    bool (*burst_may_stay)(const struct burst *burst);
    /* With it: syncs a burst that has no claims, and keeps lock and mark. false: it must end. */
    bool (*burst_settle)(struct burst *burst);

    /* Optional: a quorum has granted an application's lock. An error takes it back. */
    int (*confirm_lock)(const struct cluster_view *view, struct fd *fd);
    /* Optional: another client may have changed the inode. */
    void (*invalidate)(struct cluster *cluster, struct inode *inode);
    /* Optional: tries to create the inode where it is missing. Returns whether to try again. */
    bool (*restore)(struct cluster *cluster, struct inode *inode);

    /* The bricks that have every name of the open directory. */
    int (*list_sources)(struct cluster *cluster, struct fd *fd, brick_set *ret_sources);
    /* The brick to list, of a set that is not empty. Each has its own order of names, so the choice
     * must not depend on the host. Never waits. */
    unsigned (*choose)(const struct cluster *cluster, const gfid_t *gfid, brick_set set);
    /* A STAT with current attributes. */
    int (*stat)(struct cluster *cluster, struct call *call, const struct stat_args *in,
                struct stat_reply *out);
    /* Optional: turns a current brick's attributes into the file's. false: they need a STAT. */
    bool (*convert_entry)(const struct cluster *cluster, struct dirent_entry *entry);

    const struct heal_ops *heal;
};

/* sideline.h */
struct sideline {
    _Atomic brick_set wanted, omitted; /* one brick at most */
    _Atomic bool is_restoring;
    /* Under cluster.mutex: */
    uint64_t needed_until_ns, locks_due_ns, locks_rest_until_ns;
    struct sideline_consent {
        brick_set brick;
        uint32_t connection; /* on which it has agreed to be omitted, or is to be asked; 0: none */
    } given, sought;
    uint64_t ask_ns; /* not before this time */
};

struct cluster {
    /* Options of the translator. */
    _Atomic int64_t post_op_delay_s, shared_sync_threshold;
    _Atomic uint64_t quorum_wait_ns, slow_brick_ns;
    _Atomic bool eager_lock;
    _Atomic bool enforces_quorum; /* otherwise a slow brick is never left behind */

    struct xlator *xl; /* its name is the lock domain of transactions */
    const struct cluster_ops *ops;
    unsigned count;             /* children, without a thin arbiter */
    brick_set all, data_bricks; /* data_bricks: all but an arbiter */
    struct healer *heal;

    _Atomic uint64_t epoch; /* advances when a brick comes, goes or is found to be stale */
    _Atomic uint64_t next_owner;
    _Atomic uint64_t relocks_wanted; /* counts the locks that a connected brick has missed */
    _Atomic uint64_t bursts_opened, turns_passed, slow_disconnects;

    /* Set by ops->standings. */
    _Atomic uint32_t
        checked[CLUSTER_BRICKS_MAX]; /* by child: the connection on which it was read */
    _Atomic brick_set usable;        /* read, and not suspect */
    _Atomic brick_set unfilled;      /* have no vote */
    _Atomic brick_set dispensable;   /* known to be filling: no quorum needs them */

    struct sideline sideline;

    pthread_mutex_t mutex; /* protects the rest, and the translator's state in inodes */
    struct fcond changed;
    bool has_quorum, is_announcing, is_stopping;
    uint64_t quorum_changed_ns;
    uint32_t dropped[CLUSTER_BRICKS_MAX];         /* by child: the last connection that was slow */
    _Atomic uint64_t joined_ns;                   /* when a brick last connected */
    _Atomic uint64_t lost_ns[CLUSTER_BRICKS_MAX]; /* since when a child is down, or 0 */
    struct fcond burst_ended;
    TAILQ_HEAD(, burst) bursts; /* oldest first; an image's blocks by their latest use */
    unsigned burst_count, wave_weight;
    unsigned bursts_idle_max; /* above this the oldest are ended early */
    struct fcond sweep;       /* wakes the sweeper, which runs while there are bursts */
    bool is_sweeping;
    uint64_t syncs_begun, syncs_ended; /* of ops->sync_all, one at a time */
    uint64_t no_sync_until_ns;
    bool lacks_sync_all; /* a brick has said that it cannot do it */
    struct {
        struct fcond wake;
        bool is_running, is_recalled;
        _Atomic bool is_refused;          /* the bricks have granted less than it last asked for */
    } keeper;                             /* burst_warm.c */
    TAILQ_HEAD(, cluster_listing) parked; /* listing.c */
};

/* --- cluster.c: for the translator's life cycle ----------------------------------------------- */

/* The caller then sets count, all and data_bricks. Call cluster_fini whatever this returns. */
must_check int cluster_init(struct cluster *cluster, struct xlator *xl,
                            const struct cluster_ops *ops);
void cluster_fini(struct cluster *cluster);
must_check int cluster_start(struct cluster *cluster);
void cluster_stop(struct cluster *cluster);
/* Handles a child's coming and going, and passes other events on to the parents. */
void cluster_event(struct cluster *cluster, enum xlator_event event, void *data);
/* For xlator_type.release. The translator keeps nothing of its own in descriptors. */
void cluster_release(struct cluster *cluster, struct fd *fd, void *state);
void cluster_dump(struct cluster *cluster, struct dump *dump);
/* ops->standings, if there are any. */
bool cluster_standings_are_current(const struct cluster *cluster) nowait;
void cluster_update_standings(struct cluster *cluster);
void cluster_refresh_standings(struct cluster *cluster);

/* --- quorum.c --------------------------------------------------------------------------------- */

bool cluster_child_is_up(const struct cluster *cluster, unsigned index) nowait;
/* The bricks that are up; and those of them that take part: neither suspect nor sidelined. */
brick_set cluster_reachable(const struct cluster *cluster) nowait;
brick_set cluster_connected(const struct cluster *cluster) nowait;
/* Whether these bricks are a quorum if all of them have a vote. */
bool cluster_is_enough(const struct cluster *cluster, brick_set set) nowait;
/* Whether the filled ones are enough, or are all the filled bricks that there are (a reduced
 * quorum). That, and what ops->confirm_quorum asks, is subject to cluster_confirm_quorum. */
bool cluster_is_quorum(const struct cluster *cluster, brick_set set) nowait;
/* 0 if these bricks may speak for the set, else -ENOTCONN. May send requests. */
must_check int cluster_confirm_quorum(struct cluster *cluster, brick_set set);
/* The part of that which concerns a reduced quorum. */
must_check int cluster_confirm_voters(struct cluster *cluster, brick_set set);
/* Waits for quorum, up to quorum-wait after it was lost. -ENOTCONN. */
must_check int cluster_await_quorum(struct cluster *cluster);
/* After -ENOTCONN: pauses, and returns whether to try again. *until_ns starts as 0. */
bool cluster_may_retry(struct cluster *cluster, uint64_t *until_ns);
struct cluster_retry {
    uint64_t until_ns, resumed_ns;
};
/* The same for a whole request. One that waits for a lock can meet any number of outages. */
bool cluster_may_repeat(struct cluster *cluster, enum fop op, const void *args,
                        struct cluster_retry *retry);
/* After an outage bricks reconnect one by one, and only a connected one shows whether it has kept
 * unsynced changes. Waits a short time for these. */
void cluster_await_bricks(const struct cluster *cluster, brick_set bricks);
/* Call it when a child or the quorum options have changed. */
void cluster_update_quorum(struct cluster *cluster) nowait;
/* The announcer is the fiber that reports gain and loss of quorum to the parents. */
must_check int cluster_start_announcer(struct cluster *cluster);
void cluster_stop_announcer(struct cluster *cluster);

/* --- view.c ----------------------------------------------------------------------------------- */

/* Some bricks, each on one connection. Calls through a view fail fast and never move to a later
 * connection, so they run under the locks that were taken through it or not at all. */
struct cluster_view {
    struct cluster *cluster;
    struct call call;
    brick_set members;
    brick_set spare;     /* sidelined; it can take the place of a member that lags */
    brick_set essential; /* no slow brick is disconnected before one of these has replied */
    struct xlator_link link[CLUSTER_BRICKS_MAX];
};

/* The bricks that are connected now, on behalf of a caller. */
struct cluster_view view_connected(struct cluster *cluster, const struct call *call) nowait;
/* Adds the sidelined brick, if it is connected. */
void view_add_sidelined(struct cluster_view *view) nowait;
/* The same as root, with a lock owner of its own. */
struct cluster_view view_internal(struct cluster *cluster, int32_t pid) nowait;
/* The same with every brick that is up, whatever its standing. */
struct cluster_view view_reachable(struct cluster *cluster) nowait;
/* Another view's bricks and connections, with the rights of self-heal. */
struct cluster_view view_as_healer(const struct cluster_view *view) nowait;
/* The members that are still on the view's connection. */
brick_set view_alive(const struct cluster_view *view) nowait;
/* After a change on these bricks: waits until no client can still have the old state cached. */
void view_await_cache_leases(const struct cluster_view *view, brick_set applied);
must_check int view_send(const struct cluster_view *view, unsigned child, enum fop op,
                         const void *args, void *reply);
/* Runs op on the targets in parallel; leg i belongs to child i. A brick that lags far behind a
 * quorum is disconnected. NULL: no memory. */
struct fanout *view_fanout(const struct cluster_view *view, brick_set targets, enum fop op,
                           const void *args);
/* Adds legs to a finished fan-out. */
void view_fanout_more(const struct cluster_view *view, struct fanout *fan, brick_set targets,
                      enum fop op, const void *args);
/* The same without these keys of the xdata; NULL ends them. Without memory the legs stay. */
void view_fanout_without(const struct cluster_view *view, struct fanout *fan, brick_set targets,
                         enum fop op, const void *args, const char *const keys[]);
/* Like view_fanout, with arguments of its own for each brick. */
struct fanout *view_fanout_each(const struct cluster_view *view, brick_set targets, enum fop op,
                                const void *const args[CLUSTER_BRICKS_MAX]);
/* These accept NULL, as a fan-out that failed everywhere with -ENOMEM. */
brick_set legs_succeeded(const struct fanout *fan) nowait;
brick_set legs_failed_with(const struct fanout *fan, int error) nowait;
brick_set legs_absent(const struct fanout *fan) nowait;
/* The most frequent error among these legs other than -ENOTCONN, or else -ENOTCONN. */
int legs_error(const struct fanout *fan, brick_set among) nowait;
/* Of STATFS legs, one of which has succeeded: the least free space, with the smallest size. */
int legs_take_space(struct fanout *fan, struct statfs_reply *out) nowait;
/* A brick's error, if the operation is one that no quorum can decide against it. Otherwise 0. */
int legs_veto(const struct fanout *fan, enum fop op, const void *args) nowait;
/* Whether another brick could do better. After -ENOTCONN the whole operation is tried again. */
bool error_is_read_failure(int ret) nowait;

/* --- lock.c: internal locks (docs/spec/disk.md 9) --------------------------------------------- */

struct cluster_lock {
    struct inode *inode;
    const char *domain;
    bool is_entry;
    bool is_shared;      /* inodelk: a read lock */
    const char *name;    /* entrylk; NULL: the whole directory */
    uint64_t start, len; /* inodelk; len 0: to the end */
    struct dict *xdata;  /* of its requests; borrowed, optional */
    brick_set held;
};

/* Locks every member that it can, waiting for other holders, and removes the rest from the view.
 * Fails and holds nothing unless a quorum is locked. */
must_check int view_lock(struct cluster_view *view, struct cluster_lock *lock);
/* The same for a lock that somebody probably has. */
must_check int view_lock_contended(struct cluster_view *view, struct cluster_lock *lock);
/* The same, but -EAGAIN where it would wait. */
must_check int view_trylock(struct cluster_view *view, struct cluster_lock *lock);
void view_unlock(const struct cluster_view *view, struct cluster_lock *lock);

/* --- forward_locks.c: the locks of applications and of translators above ---------------------- */

/* LK, LEASE, and INODELK and ENTRYLK in both forms. */
must_check int cluster_forward_lock(struct cluster *cluster, struct call *call, enum fop op,
                                    const void *args, void *reply);
must_check int cluster_flush(struct cluster *cluster, struct call *call, const void *args,
                             void *reply);

/* --- readdir.c -------------------------------------------------------------------------------- */

/* Call it before the bricks get an OPENDIR. */
must_check int cluster_prepare_listing(struct cluster *cluster, struct fd *fd);
must_check int cluster_readdir(struct cluster *cluster, struct call *call, enum fop op,
                               const void *args, void *reply);
/* Self-heal's own directory in the root is not for applications. */
bool names_is_private(const struct call *call, const struct inode *parent, const char *name) nowait;

/* --- brick_xattrs.c: virtual xattrs that combine the values of all bricks --------------------- */

bool cluster_xattr_is_combined(const char *name) nowait;
/* label: what the path information calls this translator. */
must_check int cluster_get_combined(struct cluster *cluster, struct call *call, struct inode *inode,
                                    const char *name, const char *label, struct dict **ret_dict);
