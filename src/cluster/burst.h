/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A burst is a run of changes of one kind to one inode that share a lock and a dirty mark:
 *
 *     lock, mark dirty | change, change, ... | sync, clear dirty, unlock
 *       first change     one round trip each   in the background, when idle or contended
 *
 * Between two changes a burst may be suspended, so that another client's burst has a turn.
 * A partial claim needs no turn: it runs in the suspended burst, under a lock of its own.
 * A warm burst, of a block of an open image, only syncs when it is idle (burst_warm.c).
 * This layer decides when a burst begins and ends. The translator locks and marks. */
#pragma once

#include "cluster/cluster.h"

enum {
    BURST_KINDS = 3 /* that an inode can have at once; their meaning is the translator's */
};

/* One operation's place in a burst. Claims that overlap run in order of arrival, so that every
 * brick applies them in the same order. */
struct claim {
    struct inode *inode;
    unsigned kind;
    uint64_t start, end; /* bytes or name hashes; end is exclusive */
    bool is_shared;      /* it does not wait for other shared claims */
    bool is_advance;     /* it only opens the burst, for a change that may never come */
    bool is_partial;     /* set by burst_join: it has a lock on its part, and not the turn */
    bool may_pass_turn;  /* set by burst_open: the new burst can be suspended before its change */
    void *context;       /* for cluster_ops.burst_open */
    void *part;          /* for cluster_ops.part_lock; NULL: it needs the turn */
    struct burst *burst;
    TAILQ_ENTRY(claim) link;
};

/* The start of the translator's state in an inode. */
struct cluster_inode {
    struct burst *burst[BURST_KINDS]; /* under cluster.mutex */
    struct fcond changed;
    uint64_t owner;                     /* shared by its bursts */
    _Atomic uint64_t in_order_until_ns; /* an application's lock has met a conflict lately */
};

/* An open burst admits claims, and a suspended one partial claims. burst.c has the transitions. */
enum burst_phase {
    BURST_OPENING = 1,       /* its first claim locks and marks */
    BURST_OPEN,              /* it has the turn */
    BURST_SUSPENDING,        /* it gives the turn away once its claims have left */
    BURST_SUSPENDED,         /* it keeps its mark */
    BURST_RESUMING,          /* a new claim takes the turn back, after the partial ones */
    BURST_SETTLING,          /* it is warm and idle, and its closer syncs it */
    BURST_CLOSING,           /* retired with the turn; it ends once its claims have left */
    BURST_CLOSING_SUSPENDED, /* the same, but it may not have the turn */
    BURST_CLOSING_UNOPENED,  /* the same, but its opening has failed or is still running */
    BURST_PHASES
};

/* The start of the translator's state of a burst. The rest begins as zeros. */
struct burst {
    struct cluster *cluster;
    struct inode *inode;
    struct cluster_inode *state;
    unsigned kind;
    _Atomic bool polls;   /* its operations ask for the lock count, so it needs no limit of age */
    _Atomic bool lingers; /* idles twice as long, for another burst to end it by burst_seize */
    _Atomic uint64_t named_directory_ns; /* when it last gave a name to a directory */

    /* These change under cluster.mutex. */
    _Atomic enum burst_phase phase;
    TAILQ_ENTRY(burst) link;
    TAILQ_HEAD(, claim) claims;
    struct fcond closer;
    bool has_closer;
    unsigned weight; /* its part of cluster.wave_weight */

    /* These too. The closer and the sweeper decide by them when the phase changes. */
    bool is_contended;           /* somebody wants its lock */
    bool is_turn_wanted;         /* somebody wants only a turn */
    bool is_busy;                /* it has had an operation since then */
    bool prefers_turns;          /* its next claim takes the turn, even if it could be partial */
    bool is_outdated;            /* it ends with the next wave, or before its next use */
    uint64_t opened_ns, used_ns; /* opened_ns: when it last got the turn or a part lock */
    uint64_t awaited_sync;       /* it is due, and waits until cluster.syncs_ended is this; or 0 */

    /* And these, for a block of an image. */
    unsigned warm_weight; /* as counted for the latest renewal; 0: it may not stay */
    bool is_warm;         /* the bricks' allowance covers it */
    bool is_settled;      /* it has been kept past its delay, and not used since */
    bool was_settled;     /* at any time */
    bool is_shared;       /* another client has wanted it, so it is never warm again */
};

static inline bool burst_is_closing(const struct burst *burst)
{
    return burst->phase >= BURST_CLOSING;
}

/* Whether the translator's part of it has been set up. */
static inline bool burst_has_opened(const struct burst *burst)
{
    const enum burst_phase phase = burst->phase;

    return phase != BURST_OPENING && phase != BURST_CLOSING_UNOPENED;
}

/* Creates the state on first use. NULL: no memory. */
struct cluster_inode *cluster_inode_of(struct cluster *cluster, struct inode *inode) nowait;
/* Joins the inode's burst or opens one, then waits for earlier overlapping claims. */
must_check int burst_join(struct cluster *cluster, struct claim *claim);
/* Starts the burst of a file that is about to be created. Returns false if the inode has one
 * already. The CREATE then locks and marks, and burst_adopt must follow. */
must_check bool burst_reserve(struct cluster *cluster, struct claim *claim);
/* Opens a reserved burst, or ends it. Leaves the claim. */
void burst_adopt(struct claim *claim, bool is_locked);
/* Whether burst_reserve would not have to wait for another burst to end. */
bool bursts_have_room(struct cluster *cluster) nowait;
/* Joins the inode's burst only if it is open and needs a sync. */
must_check bool burst_join_unsynced(struct cluster *cluster, struct claim *claim) nowait;
/* Joins the inode's burst only if it is open and has no other claim. */
must_check bool burst_join_idle(struct cluster *cluster, struct claim *claim) nowait;
/* Joins the inode's burst as a partial claim, only if it would admit one now. Locks nothing. */
must_check bool burst_join_suspended(struct cluster *cluster, struct claim *claim) nowait;
/* Retires the inode's burst if it is idle and needs no sync. It does not close before the claim has
 * left it. Returns whether there was one. */
must_check bool burst_seize(struct cluster *cluster, struct claim *claim) nowait;
void burst_leave(struct claim *claim) nowait;
/* Leaves, but `heir` keeps the burst from closing or resuming until it leaves too. */
void burst_pass_on(struct claim *claim, struct claim *heir) nowait;
/* Part locks would only cost the suspended burst requests. */
void burst_prefer_turns(struct burst *burst) nowait;
/* Whether the sweeper is ending it together with many others, and nobody has asked for that. */
bool burst_ends_in_crowd(const struct burst *burst) nowait;
/* Admits no more claims. */
void burst_retire(struct burst *burst) nowait;
/* Whether this client has a burst of that kind, and has given the turn to another. */
bool burst_is_shared(struct cluster *cluster, struct inode *inode, unsigned kind) nowait;
/* Whether this client has a burst of that kind open, and the turn. */
bool burst_is_open(struct cluster *cluster, struct inode *inode, unsigned kind) nowait;
/* Waits while the inode's burst is closing. Returns the burst that it then has, or NULL. */
struct burst *burst_await_closed_locked(struct cluster *cluster, struct cluster_inode *state,
                                        unsigned kind);
/* Ends the inode's burst soon, because somebody else wants its lock. */
void burst_yield(struct cluster *cluster, struct inode *inode, unsigned kind) nowait;
/* The same if a turn is all that the other wants. */
void burst_yield_turn(struct cluster *cluster, struct inode *inode, unsigned kind) nowait;
/* Yields the turn if a brick counts more inodelks on the file than this client holds. */
void burst_note_lock_count(struct burst *burst, int64_t count) nowait;
void bursts_yield_all(struct cluster *cluster) nowait;
/* Ends every burst and waits for that. */
void bursts_drain(struct cluster *cluster);

/* --- burst_warm.c ----------------------------------------------------------------------------- */

/* After each use of a burst. */
void burst_warm_touch_locked(struct burst *burst) nowait;
/* A brick wants the warm bursts ended. */
void bursts_warm_recall(struct cluster *cluster) nowait;
