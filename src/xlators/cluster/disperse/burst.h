/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/disperse does in a burst (cluster/burst.h). An inode has one lock for its contents
 * and metadata. Readers share it. A writer has it alone, marks the inode dirty and first finishes
 * whatever an earlier burst has left.
 *
 *     struct claim claim = { .inode = inode, .start = start, .end = end };
 *     ret = claim_join(disperse, &claim, ACCESS_WRITE);
 *     ... claim_burst(&claim)->current ...
 *     burst_leave(&claim); */
#pragma once

#include "cluster/burst.h"
#include "cluster/times.h"
#include "core/map.h"
#include "xlators/cluster/disperse/disperse.h"

/* Acknowledged changes that were still unsynced when their burst lost quorum. */
struct unsynced_changes {
    brick_set holders;
    uint32_t boot[CLUSTER_BRICKS_MAX];
    uint64_t version[PARTS];
};

struct disperse_inode {
    struct cluster_inode base;
    _Atomic unsigned writers; /* that are joining: the next burst must be exclusive */
    uint64_t stepped_epoch;   /* of the cluster, at this client's last checkpoint */
    uint64_t shared_until_ns; /* another client had its lock lately */
    uint64_t linked_until_ns; /* under cluster.mutex, as the next: see moves.c */
    gfid_t linked_in;         /* the directory of its recent links; null: several */
    struct unsynced_changes *_Atomic unsynced; /* between two bursts; may be NULL */
};

struct disperse_burst {
    struct burst base;
    struct disperse *disperse;
    struct disperse_inode *state;

    /* Fixed once the burst is open. */
    struct cluster_view view; /* its members have the inode */
    struct cluster_lock lock;
    uint32_t type;
    brick_set marked;                          /* carry our dirty mark */
    uint64_t dirty[CLUSTER_BRICKS_MAX][PARTS]; /* including it */
    brick_set logging;
    brick_set full;     /* have had no space for the mark */
    bool has_leaving;   /* a brick has refused the mark, because it may be replaced */
    bool is_sound;      /* the opening has succeeded */
    bool is_doubtful;   /* fewer than k bricks are deciding the names of an interrupted directory */
    bool has_recovered; /* the opening has found an interrupted burst, or bricks that differ */

    /* These change only while no change is in flight. */
    _Atomic brick_set current; /* have every acknowledged change */
    _Atomic brick_set healing; /* take the changes to a file too, and count for nothing */
    brick_set dropped[PARTS];  /* have left `current` since excludes_stale was last set */
    uint64_t version[PARTS];
    bool excludes_stale[PARTS];  /* no other brick can pass for a current one */
    bool is_unsynced[PARTS];     /* has changes of names or metadata that need a sync */
    bool is_changed[PARTS];      /* has had such changes: the version rises at the end */
    bool has_synced_versions;    /* until then, a power loss may undo their last rise */
    bool has_unsynced_move;      /* of a name to another directory */
    bool has_unsynced_overwrite; /* a directory has left its name here to replace another */
    struct map arrivals;         /* unsynced names from a rename, link or mkdir */
    bool has_shrunk;        /* since the last checkpoint: a migration must see the version jump */
    bool is_verified;       /* self-heal has compared the current bricks */
    bool shares_syncs;      /* it is ending, and its PREPARE may sync whole file systems */
    _Atomic bool is_broken; /* quorum was lost in a change: the marks and logs stay */
    struct fmutex syncing;

    /* Changes to a file's data (changes.c), under cluster.mutex. */
    _Atomic uint64_t size;  /* after the acknowledged ones */
    uint64_t base_size;     /* at `version` */
    uint64_t next_size;     /* after those in flight */
    uint64_t sent, settled; /* the numbers that were given out, and acknowledged */
    uint64_t generation;    /* of the numbering: counts checkpoints */
    uint64_t first_sent_ns; /* when number 1 was given out */
    _Atomic uint64_t logged_bytes;
    unsigned in_flight;
    bool is_settling;
    struct fcond progress;
    _Atomic uint64_t polled_ns; /* when a write last asked whether others want the lock */
    uint8_t *stripe;            /* the last one that was written in part, or NULL */
    uint64_t stripe_offset;
    struct burst_times times[CLUSTER_BRICKS_MAX];

    /* lookup.c; under the cluster's mutex */
    unsigned stats; /* since the latest change */
    uint64_t stats_generation;
};

static inline struct disperse_burst *claim_burst(const struct claim *claim)
{
    return (struct disperse_burst *)claim->burst;
}

static inline brick_set burst_active(const struct disperse_burst *burst)
{
    return burst->current | burst->healing;
}

enum access {
    ACCESS_READ,
    ACCESS_WRITE
};

/* --- open.c ----------------------------------------------------------------------------------- */

/* Waits for quorum and joins a burst whose bricks are still connected. -EIO: too few bricks have
 * the inode's current state. */
must_check int claim_join(struct disperse *disperse, struct claim *claim, enum access access);
/* Leaves the claim, ends its burst and waits for that. */
void claim_finish(struct claim *claim);
/* The caller's identity on the burst's connections. Its members are the active bricks. */
struct cluster_view burst_view(const struct disperse_burst *burst, const struct call *call) nowait;
/* Reads the marks and the undo logs of the members. */
must_check int burst_survey(const struct disperse_burst *burst, struct survey *ret_survey);
/* A reserved burst of a file that the view is about to create: what the CREATE must carry, and the
 * opening by its replies (NULL: none). The second leaves the claim. */
must_check int burst_prepare_create(struct claim *claim, const struct cluster_view *view,
                                    struct dict *xdata) nowait;
void burst_adopt_created(struct claim *claim, const struct fanout *fan);
must_check int burst_open(struct claim *claim);

/* --- checkpoint.c. Each needs an exclusive burst in which no change is in flight -------------- */

/* Whether these bricks may acknowledge a change. */
bool burst_is_viable(const struct disperse_burst *burst, brick_set bricks) nowait;
/* Continues with these bricks only. Call burst_exclude_stale before acknowledging anything. */
void burst_keep(struct disperse_burst *burst, brick_set survivors) nowait;
/* The same with those that have succeeded. */
void burst_keep_succeeded(struct disperse_burst *burst, const struct fanout *fan) nowait;
/* Marks the inode as waiting for self-heal if a brick is left out, as the end of the burst would.
 * Bricks neither count nor guard one that is only in use (cluster/links.h). */
void burst_announce_stale(struct disperse_burst *burst);
/* Durably puts the active bricks ahead of all others, unless they are. -ENOTCONN. */
must_check int burst_exclude_stale(struct disperse_burst *burst, enum part part);
/* Makes the settled changes to a file durable as its next version, and undoes later ones. */
must_check int burst_checkpoint(struct disperse_burst *burst, bool must_exclude);
/* Commits the version that these bricks have prepared. Returns where it succeeded. */
brick_set burst_commit(struct disperse_burst *burst, brick_set targets, bool is_durable);
/* Makes every change of the burst durable. */
must_check int burst_sync(struct disperse_burst *burst);
/* Gives stale bricks the burst's version of their names or metadata, durably. */
must_check int burst_promote(struct disperse_burst *burst, const struct survey *survey,
                             brick_set bricks, enum part part);
/* Adds deltas[i] to the dirty mark of each marked brick, and unlocks. */
void burst_release(struct disperse_burst *burst, uint64_t deltas[][PARTS]);
void burst_close(struct burst *base);
/* Judges what an earlier burst has left unsynced, by the survey that opens the next one. */
void burst_adopt_unsynced(struct disperse_burst *burst, const struct survey *survey) nowait;

/* --- changes.c -------------------------------------------------------------------------------- */

/* One change to a file's fragments. The caller has claimed its stripes. */
struct data_change {
    struct call *call;
    enum fop op;
    const void *args[CLUSTER_BRICKS_MAX]; /* by brick; their xdata is the next member */
    struct dict *xdata;
    uint64_t offset, bytes; /* in each fragment */
    uint64_t size;          /* the file gets at least this size */
    bool is_exact;          /* or exactly this one; the caller has claimed all of it */
};

/* Returns when the change and all before it are on every active brick. A refused one is undone. */
must_check int burst_change(struct disperse_burst *burst, const struct data_change *change,
                            void *reply);

/* --- repair.c, names.c ------------------------------------------------------------------------ */

/* Gives the active bricks the newest metadata. Returns 1 if that changed something. */
must_check int repair_metadata(struct disperse_burst *burst);
/* Makes the current bricks of a directory agree on its names, gives those to the sinks, and makes
 * the sinks current. Returns 1 if that changed something. */
must_check int repair_directory(struct disperse_burst *burst, brick_set sinks);

/* Repairs names on the current bricks and the sinks. The caller syncs the directory. `small`
 * gets the files that it can fill, and may be NULL. */
struct small_fragments;
must_check int names_repair(struct disperse_burst *burst, brick_set sinks,
                            const char *const names[], size_t count, struct small_fragments *small);
