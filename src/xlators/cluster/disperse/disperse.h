/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/disperse: its state, and the marks that it keeps on the bricks. */
#pragma once

#include "cluster/cluster.h"
#include "fop/fragments.h"
#include "xlators/cluster/disperse/code.h"

struct disperse {
    struct cluster cluster;
    int64_t redundancy;
    bool is_daemon;
    _Atomic bool ignores_direct;
    _Atomic int64_t quorum_count;

    unsigned data_count; /* k: so many fragments make a file */
    uint64_t stripe_bytes;
    uint64_t config; /* the value of FRAGMENT_CONFIG_XATTR */
    const struct code_kernel *kernel;
    _Atomic uint64_t recoveries, exclusions;
    _Atomic bool has_foreign_readers; /* according to the latest change */
    _Atomic uint64_t linked_until_ns; /* so long a link of this client's may be unsynced */

    /* restored.c */
    struct fmutex reading_stamps;
    _Atomic brick_set restored;
    _Atomic uint64_t restored_read_ns;
    _Atomic uint32_t not_blank[CLUSTER_BRICKS_MAX]; /* the connection on which that was seen */
};

static inline struct disperse *disperse_of(const struct cluster *cluster)
{
    return cluster->xl->state;
}

static inline bool is_decodable(const struct disperse *disperse, brick_set set)
{
    return bricks_count(set) >= disperse->data_count;
}

/* --- marks.c ---------------------------------------------------------------------------------- */

/* The two words of the version and of the dirty mark. */
enum part {
    PART_CONTENTS, /* a file's data, or a directory's names */
    PART_METADATA,
    PARTS
};

/* Of a new inode. Version 1 is what an interrupted first change makes of version 0. */
#define VERSION_FIRST 2

struct brick_marks {
    uint64_t version[PARTS], dirty[PARTS];
    uint64_t size, config;
    uint64_t length; /* of the fragment */
    struct undo_report log;
};

/* The marks of one inode. */
struct survey {
    brick_set known;
    brick_set logging; /* have reported on their undo log */
    brick_set linkto;  /* have the mode of a linkto file */
    uint32_t type;     /* S_IFMT */
    struct brick_marks of[CLUSTER_BRICKS_MAX];
};

/* The state that a file's bricks can agree on. */
struct verdict {
    uint64_t version, base_size, number;
    brick_set current, healing;
    brick_set uncommitted; /* have that version only as a prepared one */
    bool needs_recovery;
};

/* A copy of xdata (may be NULL) that asks for the marks too. NULL: no memory. */
struct dict *survey_request(const struct dict *xdata) nowait;
/* Whether the connections' caches may answer that request. At first they may not. */
must_check int survey_accept_cached(struct dict *request, bool accepts) nowait;
/* Reads the replies of these bricks to such a request, or to an XATTROP on all marks. */
void survey_read(const struct fanout *fan, brick_set bricks, struct survey *ret_survey) nowait;
/* The bricks whose dirty mark has at least this unit. */
brick_set survey_dirty(const struct survey *survey, uint64_t unit) nowait;
/* The bricks with the highest version of a directory's names or of any inode's metadata. Empty if
 * too few bricks are known to be sure of it. */
brick_set survey_newest(const struct disperse *disperse, const struct survey *survey,
                        enum part part) nowait;
/* For a regular file. false: no state is within reach of enough bricks. */
bool survey_judge(const struct disperse *disperse, const struct survey *survey,
                  struct verdict *ret_verdict) nowait;
/* The bricks with current contents, whatever the type. Empty: it cannot be told. */
brick_set survey_current(const struct disperse *disperse, const struct survey *survey) nowait;
/* The bricks with a higher version of a file's data than the one that k bricks agree on. */
brick_set survey_ahead(const struct disperse *disperse, const struct survey *survey) nowait;
/* The fragments with DIRTY_OUTDATED, and whether too few others are left. */
brick_set survey_outdated(const struct survey *survey) nowait;
bool survey_is_split(const struct disperse *disperse, const struct survey *survey) nowait;
/* Whether the known bricks differ in a version or in the size. */
bool survey_differs(const struct survey *survey) nowait;

/* The part of a dirty mark that is in units of DIRTY_DEEP; of a file, that is DIRTY_OUTDATED. */
uint64_t marks_deep(const struct brick_marks *marks) nowait;
bool marks_is_key(const char *key) nowait;
/* Removes them from a dictionary, which may be NULL. */
void marks_hide(struct dict *dict) nowait;
/* Puts the marks with which an inode is born into xdata. A blank one awaits self-heal. */
must_check int marks_of_new(const struct disperse *disperse, uint32_t mode, bool is_blank,
                            struct dict *xdata) nowait;
/* Adds to one pair of marks on the targets. pair may be NULL for zeros. NULL: no memory. */
struct fanout *marks_add_pair(const struct cluster_view *view, brick_set targets,
                              struct inode *inode, const char *key, const uint64_t pair[PARTS],
                              bool is_durable);
/* Lists the inode in the indexes of the targets. Needs no lock. */
must_check int marks_request_heal(const struct cluster_view *view, brick_set targets,
                                  struct inode *inode, uint32_t type);
/* Turns the attributes of a fragment into those of a file of that size. */
void marks_scale(const struct disperse *disperse, struct iatt *stat, uint64_t size) nowait;
