/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/replicate keeps in a burst (cluster/burst.h), and the marks that it leaves. */
#pragma once

#include "cluster/burst.h"
#include "cluster/times.h"
#include "xlators/cluster/replicate/range_cuts.h"
#include "xlators/cluster/replicate/replicate.h"

/* Only files up to this size get an early write, because one that is cut short needs a heal.
 * Self-heal relies on no early write ending beyond it, so it can never rise. */
#define EARLY_WRITE_FILE_BYTES_MAX (1024 * 1024)

/* A WRITE or SETATTR that may travel with the pre-op if it is the first change of a burst. */
struct early_change {
    const struct call *call;
    enum fop op;
    const void *args;
    bool is_sent;
    bool is_in_doubt;       /* a copy may keep it even if it is refused next time */
    brick_set refused;      /* have not written, because of marks or somebody's lock */
    struct fanout *replies; /* if every brick has run it; otherwise it must be sent again */
};

/* Acknowledged changes that were still unsynced when their burst lost quorum. */
struct unsynced_changes {
    brick_set holders;
    uint32_t boot[REPLICAS_MAX];
};

/* The translator's state in an inode, under cluster.mutex. */
struct replica_inode {
    struct cluster_inode base;
    struct unsynced_changes unsynced[MARK_KINDS];
    _Atomic uint64_t empty_until_ns; /* this client has just created it and not yet written */
    uint64_t shared_until_ns;        /* another client had its lock lately; its opener's */
    _Atomic bool is_large;           /* last seen above EARLY_WRITE_FILE_BYTES_MAX */

    /* early_lock.c */
    _Atomic uint64_t new_name;     /* 1 + the hash of the latest that this client changed; or 0 */
    _Atomic bool has_removed_name; /* that change was an UNLINK */
    struct early_lock *early_lock; /* that a change may still take over, or NULL */
    /* choice.c */
    brick_set choice;
    uint64_t choice_until_ns;
    /* sources.c */
    brick_set readable[MARK_KINDS];
    _Atomic brick_set lagging; /* of a dirty inode: they have an older mtime than other sources */
    _Atomic brick_set missed;  /* lacked data when last seen, or blamed by this client since */
    uint64_t missed_ns;        /* of its latest blame */
    uint64_t
        missed_ctime_ns; /* they are healed once they have the data of this ctime; 0: unknown */
    unsigned dirty_kinds;
    _Atomic bool may_be_outvoted;  /* the readable copy has lost power, and others may be sources */
    _Atomic uint64_t chosen_epoch; /* of the cluster, when a read has last demoted those (read.c) */
    unsigned read_checks;          /* in progress */
    uint64_t epoch, checked_ns, rechecked_ns, invalidated_ns, lease_retry_ns;
    uint64_t cache_lease_until_ns; /* see struct sources_stamp */
};

struct replica_burst {
    struct burst base;
    struct replicate *rep;
    struct inode *inode;
    struct replica_inode *state;
    enum mark_kind kind;

    /* Fixed during a turn. assert_sets in txn.c says how all these sets relate. */
    struct cluster_view view;
    struct cluster_lock lock;
    brick_set marked; /* carry our dirty mark */
    brick_set judges; /* have the current owner, mode and ACL */
    bool was_dirty;   /* an earlier burst did not finish */
    bool has_glusterfs_brick;
    bool is_suspended;
    bool has_durable_mark;    /* a new file's is not synced */
    bool began_large;         /* otherwise the bricks record no ranges for it */
    uint64_t covering_commit; /* of a new block: the first that can have its mark; or 0 */

    /* sync.c */
    _Atomic uint64_t epoch;      /* replicate.epoch when the next was found */
    _Atomic bool needs_metadata; /* somebody else may have left the metadata unsynced */

    struct fmutex blaming;
    _Atomic brick_set sources; /* are up to date; shrinks under `blaming` */
    _Atomic brick_set active;  /* have every change of this burst; shrinks under `blaming` */
    _Atomic brick_set blamed;  /* grows under `blaming` */
    _Atomic brick_set demoted; /* have marked themselves as no source; grows under `blaming` */
    /* Its directory was removed with the mark. Distribute may put it back under the same gfid. */
    _Atomic bool has_lost_mark;
    _Atomic bool may_differ; /* a change failed halfway: the dirty mark stays for self-heal */
    _Atomic bool is_ahead;   /* some bricks have an early write that has no result yet */
    _Atomic uint64_t changes, synced; /* how many changes need a sync, and how many had one */
    _Atomic uint64_t polled_ns;       /* when a write last asked whether others want the lock */
    _Atomic uint64_t append_offset;   /* the file's size if the latest change was an append, or 0 */
    struct range_cuts cuts;

    /* Under cluster.mutex. */
    struct write_batch *batch; /* that further writes may join (batch.c), or NULL */
    struct burst_times times[REPLICAS_MAX];
    uint64_t being_synced; /* `changes` when the latest shared sync began */
};

static_assert((int)MARK_KINDS == (int)BURST_KINDS, "each kind of mark has its own bursts");

/* NULL unless the claim is in a burst. */
static inline struct replica_burst *claim_burst(const struct claim *claim)
{
    return (struct replica_burst *)claim->burst;
}

/* range_cuts.c: whether every brick has every change that has ended, and has not restarted. */
bool burst_has_equal_copies(const struct replica_burst *burst) nowait;

/* sources.c: after this client has blamed these bricks for data. */
void sources_note_blame(struct replicate *rep, struct replica_inode *state, brick_set blamed)
    nowait;

/* Creates the state on first use. NULL: no memory. */
static inline struct replica_inode *replica_inode_of(struct replicate *rep, struct inode *inode)
{
    return (struct replica_inode *)cluster_inode_of(&rep->cluster, inode);
}

/* Whether the directory's changes are marked before and synced after, so that bricks may record
 * their names (fop/changed_names.h). */
static inline bool burst_vouches_for_names(const struct replica_burst *burst)
{
    return burst->kind == MARK_ENTRY && burst->rep->ensure_durability &&
           !burst->has_glusterfs_brick;
}

/* --- outvote.c -------------------------------------------------------------------------------- */

/* Before the other sources are demoted: gives an interrupted copy the pages of the majority. */
must_check int outvote_winner(const struct replica_burst *burst, unsigned winner,
                              brick_set sources);

/* --- pre_op.c --------------------------------------------------------------------------------- */

/* Chooses the bricks and the lock. */
void pre_op_prepare(struct replica_burst *burst) nowait;
/* Opens reserved bursts by the replies to the CREATE that did their pre-op (NULL: none), or ends
 * them. Leaves the claims. The one for metadata need not be in a burst. */
void pre_op_adopt(struct claim *data, struct claim *metadata, const struct fanout *fan);
/* Locks, marks dirty and finds the sources. claim->context is a struct early_change, or NULL. */
must_check int pre_op_run(struct claim *claim);
/* Takes the turn back and finds the sources again. If that fails, the burst leaves its marks. */
must_check bool pre_op_resume(struct burst *base);

/* --- blame.c ---------------------------------------------------------------------------------- */

/* Whether the active bricks among these are a quorum that includes a source. */
bool blame_has_quorum(const struct replica_burst *burst, brick_set survivors) nowait;
/* Continues with the survivors only. On success every other brick is blamed on their disks. */
must_check int blame_all_but(struct replica_burst *burst, brick_set survivors);
/* The losers stay in the burst, but are no sources any more: they record that themselves, and the
 * other active bricks blame them. At least one source must remain. */
must_check int blame_demote(struct replica_burst *burst, brick_set losers);

/* --- turn.c ----------------------------------------------------------------------------------- */

/* Whether every brick has the burst's lock, its mark and all changes, as far as it knows. */
bool turn_is_intact(const struct replica_burst *burst) nowait;
/* For struct cluster_ops. */
bool turn_suspend(struct burst *base);
/* Takes a new burst's lock, past the suspended ones. */
must_check int turn_lock(struct replica_burst *burst);
/* Resumes the lock and reads the marks, as turn_discount leaves them. -ESTALE: every brick has
 * deleted the inode. */
must_check int turn_resume(struct replica_burst *burst, struct marks *ret_marks);
/* Like marks_add followed by turn_discount, in one request. */
must_check int turn_mark_directory(struct replica_burst *burst, struct mark_delta delta,
                                   struct marks *ret_marks);
/* Takes the marks of suspended bursts off those of a pre-op, if all these bursts are intact. */
void turn_discount(struct replica_burst *burst, struct marks *marks);

/* --- post_op.c -------------------------------------------------------------------------------- */

bool post_op_needs_sync(const struct burst *base) nowait;
/* Syncs a burst without claims. A failure is recorded, as blame or for the next fsync. */
void post_op_sync(struct replica_burst *burst);
/* Adds to the targets' dirty mark, and unlocks all bricks. */
void post_op_unlock(struct replica_burst *burst, brick_set targets, int32_t dirty);
/* Syncs, clears the dirty mark and unlocks. Also follows a failed pre-op. */
void post_op_run(struct burst *base);

/* --- warm.c ----------------------------------------------------------------------------------- */

/* For struct cluster_ops. */
bool warm_may_stay(const struct burst *base) nowait;
bool warm_settle(struct burst *base);
/* Opens the burst of a block before its first write, if that is easy. */
void warm_open_ahead(struct replicate *rep, struct inode *inode);
/* The pre-op of such a burst. It never waits for a lock, and fails unless all copies are clean. */
must_check int warm_lock_and_mark(struct replica_burst *burst, struct marks *ret_marks);

/* --- unsynced.c ------------------------------------------------------------------------------- */

/* Whether this client has changes of that kind that a sync must account for. */
bool burst_has_unsynced(struct replicate *rep, struct inode *inode, enum mark_kind kind);
/* Leaves the burst's changes to the next one, which adopts them. dirty: by the marks it found. */
void unsynced_hand_on(struct replica_burst *burst, brick_set holders) nowait;
must_check int unsynced_adopt(struct replica_burst *burst, brick_set dirty);
/* A fiber that syncs such changes as soon as their holders are back. Otherwise a holder that goes
 * away much later could not be told from one that has lost them. */
void unsynced_watch(void *cluster);
void unsynced_report_loss(struct replica_burst *burst, int error);

/* --- shared_sync.c ---------------------------------------------------------------------------- */

/* Whether a sync through another view, which succeeded on these bricks, counts for the burst. */
bool shared_sync_covers(const struct replica_burst *burst, const struct cluster_view *view,
                        brick_set done) nowait;
must_check int shared_sync_run(struct cluster *cluster);
