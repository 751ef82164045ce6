/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/replicate: the state and helpers that the I/O path and self-heal share.
 *
 *     struct cluster_view view = view_internal(&rep->cluster, PID_SELF_HEAL);
 *     struct cluster_lock lock = replica_lock_of(rep, inode, MARK_DATA);
 *     ret = view_lock(&view, &lock);                     // view.members: the locked bricks
 *     ret = marks_add(&view, view.members, inode, &(struct mark_delta){ 0 }, &marks);
 *     brick_set sources = marks_sources(rep, &marks, MARK_DATA);
 *     view_unlock(&view, &lock);
 *
 * The invariant behind every decision: before a change is acknowledged, each brick that missed it
 * is blamed on the disks of a quorum of the others. A brick that no member of some quorum blames,
 * and that has not demoted itself, therefore has every acknowledged change. Only filled bricks make
 * a quorum. docs/spec/mortar-replication.md has all the rules. */
#pragma once

#include <errno.h>

#include "cluster/cluster.h"
#include "cluster/trial.h"
#include "fop/bulk_payload.h"
#include "fop/range_record.h"
#include "xlators/cluster/replicate/read_speeds.h"

enum {
    REPLICAS_MAX = 8
};

enum quorum_type {
    QUORUM_NONE,
    QUORUM_AUTO,
    QUORUM_FIXED
};

struct replicate {
    struct cluster cluster;

    /* Options. Strings keep their initial value; reconfigure reads new ones from the set. */
    char *pending_names, *dirty_key, *thin_arbiter_brick, *volume_id;
    char *quorum_name, *read_subvolume;
    int64_t arbiter_count;
    _Atomic int64_t quorum_count, read_index, sidelined, read_hash_mode;
    _Atomic bool choose_local, ensure_durability, granular_entry_heal;
    _Atomic enum quorum_type quorum_type;
    _Atomic brick_set read_preference;

    char *pending_key[REPLICAS_MAX + 1]; /* "trusted.afr.<id>", by child */
    _Atomic uint64_t batches, batched_writes, part_locks, early_locks;
    _Atomic uint32_t choice_minutes; /* choice.c; 0: the default */
    /* standing.c */
    struct fmutex reading;
    _Atomic uint64_t readings;
    _Atomic brick_set needed; /* suspect, and waiting for an administrator */

    /* warm.c */
    struct fmutex committing;
    _Atomic uint64_t commits_begun;
    _Atomic uint64_t committed;   /* the latest that has succeeded; set under `committing` */
    _Atomic unsigned marks_ahead; /* on their way to the bricks */

    struct {
        char *mode_name;
        _Atomic enum bulk_mode mode;
        struct trial trial;
        uint16_t start; /* random */
    } relay;            /* relay.c */
    struct {
        char *mode_name;
        _Atomic enum bulk_mode mode;
        struct trial trial;
        struct read_speeds speeds;
        _Atomic uint64_t bytes;
    } spread; /* spread.c */

    _Atomic brick_set awaited_holders; /* of unsynced changes; see unsynced_watch */
    _Atomic uint64_t blames;
};

static inline struct replicate *replicate_of(const struct cluster *cluster)
{
    return cluster->xl->state;
}

/* --- policy.c: what the cluster layer leaves to this translator ------------------------------- */

extern const struct cluster_ops replicate_cluster_ops;
/* Whether two sides can never change a file independently, even without a thin arbiter. */
bool replicate_has_one_history(const struct replicate *rep) nowait;
/* Whether self-heal may take a page of a dirty file from most sources, against their ranking. */
bool replicate_outvotes(const struct replicate *rep) nowait;

/* --- marks.c: the changelog xattrs (docs/spec/disk.md 3.1) ------------------------------------ */

enum mark_kind {
    MARK_DATA,
    MARK_METADATA,
    MARK_ENTRY,
    MARK_KINDS
};

struct marks {
    brick_set known;                                          /* whose marks were read */
    uint32_t pending[REPLICAS_MAX][REPLICAS_MAX][MARK_KINDS]; /* [i][j]: i blames j */
    uint32_t dirty[REPLICAS_MAX][MARK_KINDS];
};

struct mark_delta {
    int32_t pending[REPLICAS_MAX][MARK_KINDS];
    int32_t dirty[MARK_KINDS];
    bool is_durable;    /* on disk before the reply; GlusterFS bricks ignore this */
    uint8_t names;      /* enum names_mark */
    struct dict *xdata; /* borrowed, optional */
    /* For the bricks' records of changed ranges. 0: RANGES_KEEP if a data mark changes. */
    enum ranges_request ranges;
};

/* The bricks that store changes of that kind. An arbiter accepts data without storing it. */
static inline brick_set marks_storing(const struct replicate *rep, enum mark_kind kind)
{
    return kind == MARK_DATA ? rep->cluster.data_bricks : rep->cluster.all;
}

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
/* Puts what goes with delta into the xdata of its request. */
must_check int marks_put_xdata(const struct cluster_view *view, const struct mark_delta *delta,
                               struct dict *xdata) nowait;
/* Adds delta on the targets, and returns an error unless all succeeded. In either case
 * ret_marks->known is where it succeeded, with the resulting values. */
int marks_add(const struct cluster_view *view, brick_set targets, struct inode *inode,
              const struct mark_delta *delta, struct marks *ret_marks);
/* The same, for a caller that needs the result of each brick. NULL: no memory. */
struct fanout *marks_fanout(const struct cluster_view *view, brick_set targets, struct inode *inode,
                            const struct mark_delta *delta);
/* The bricks that some known brick blames. */
brick_set marks_blamed(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks with an unfinished transaction: dirty, or blaming themselves. */
brick_set marks_dirty(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks whose own mark says that they are no source. */
brick_set marks_demoted(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks that have lost power, or their disk, in an unfinished transaction. */
brick_set marks_interrupted(const struct marks *marks, enum mark_kind kind) nowait;
/* The bricks that are blamed, dirty or demoted. */
brick_set marks_unclean(const struct marks *marks, enum mark_kind kind) nowait;
/* The known bricks that have every synced change, provided that `known` is a quorum. Never an
 * arbiter for data. If any brick is dirty they may differ in other changes. Empty: split-brain, or
 * the good copy is on a brick that is not known. */
brick_set marks_sources(const struct replicate *rep, const struct marks *marks, enum mark_kind kind)
    nowait;
/* Its last resort: the known copies that are not demoted, and that no quorum can have blamed. */
brick_set marks_unrefuted(const struct replicate *rep, const struct marks *marks,
                          enum mark_kind kind) nowait;
/* The sources that readers, writers and self-heal all prefer. Never empty if sources is not. */
brick_set marks_preferred(const struct replicate *rep, const struct marks *marks,
                          enum mark_kind kind, brick_set sources) nowait;
/* The last step of that choice, for which data needs the sizes of the preferred copies. */
brick_set marks_narrow(const struct marks *marks, enum mark_kind kind, brick_set preferred,
                       const uint64_t size[REPLICAS_MAX]) nowait;
/* Of a set, those with the size that most of it has; the larger size wins a tie. */
brick_set marks_agreeing_size(brick_set set, const uint64_t size[REPLICAS_MAX]) nowait;

/* The lock that excludes every transaction of that kind. Narrow it or change its domain at will. */
struct cluster_lock replica_lock_of(const struct replicate *rep, struct inode *inode,
                                    enum mark_kind kind) nowait;

/* --- thin_arbiter.c (docs/spec/disk.md 3.9); only if rep->thin_arbiter_brick is set ----------- */

struct thin_arbiter {
    struct cluster_view view;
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
must_check int thin_arbiter_query(struct replicate *rep, brick_set *ret_blamed);
