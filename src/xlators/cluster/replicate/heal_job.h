/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The work of self-heal on one inode, and the steps that its parts share.
 *
 *     AUTO(heal) heal = NULL;
 *     ret = heal_new(healer, &gfid, &heal);
 *     HEAL_LOCK lock = { .heal = heal };       // the whole file, until the end of the block
 *     ret = heal_lock(&lock);
 *     ret = heal_inspect_all(heal);
 *
 * Every request is pinned to the connections that the job began with, so it either runs under the
 * job's locks or fails. Unlike a transaction, a job needs all its bricks and waits for slow ones.
 * Lock order: healer, transaction (data, then metadata), placement. */
#pragma once

#include "graph/fanout.h"
#include "xlators/cluster/replicate/heal.h"

enum heal_policy {
    POLICY_NONE,
    POLICY_SIZE,
    POLICY_CTIME,
    POLICY_MTIME,
    POLICY_MAJORITY,
    POLICY_BRICK,
};

/* A snapshot of the translator's options. */
struct heal_settings {
    unsigned count;      /* of bricks; a thin arbiter is the child after them */
    replica_set all;     /* the set of them */
    replica_set arbiter; /* a set of one, or empty */
    unsigned quorum;     /* 0 unless every acknowledged change has reached a majority */
    bool has_thin_arbiter, is_daemon, is_enabled, is_granular, copies_in_full;
    enum heal_policy policy;
    unsigned favorite; /* for POLICY_BRICK */
    unsigned large_files_max;
    uint64_t timeout_s;
    gfid_t volume, node;
};

/* The changelog of one type on all bricks. */
struct heal_marks {
    uint32_t pending[REPLICAS_MAX][REPLICAS_MAX]; /* [i][j]: i accuses j */
    uint32_t dirty[REPLICAS_MAX];
};

struct heal_verdict {
    unsigned source;
    replica_set sinks;
    replica_set outranked;   /* sinks that are sources too, but not preferred ones */
    replica_set equals;      /* of dirty data: as good as the source, which they can outvote */
    struct heal_marks marks; /* on which it rests, and which a finished heal subtracts */
};

struct heal {
    struct healer *healer;
    struct xlator *xl;
    struct replicate *rep;
    struct heal_settings settings;
    struct inode *inode;
    struct fd *fd; /* anonymous */
    struct call call;
    uint32_t connection[REPLICAS_MAX + 1];
    replica_set up, local, mortar;
    unsigned origin; /* the brick whose progress figures count this work */
    bool is_full;    /* compare all names of a directory, whatever its changelog says */
    bool is_sample;  /* with is_full: of a clean directory, only the first names of each brick */
    bool skips_names;
    replica_set fills;  /* of a name's heal: bricks on which it is part of their filling */
    struct fanout *fan; /* the replies to heal_send */

    /* The results of heal_inspect. */
    struct fanout *lookups;
    replica_set present;
    struct marks changelog;
    struct heal_marks marks[MARK_KINDS]; /* the same, by kind */
};

/* --- heal_job.c ------------------------------------------------------------------------------- */

must_check int heal_new(struct healer *healer, const gfid_t *gfid, struct heal **ret_heal);
must_check int heal_new_in_view(const struct replica_view *view, const gfid_t *gfid,
                                struct heal **ret_heal);
/* A job on another inode that shares the parent's settings and connections, but not its locks. */
must_check int heal_fork(const struct heal *parent, const gfid_t *gfid, struct heal **ret_heal);
void heal_free(struct heal *heal);
AUTO_DEFINE(heal, heal_free)

void heal_start(struct heal *heal, struct fanout *fan, unsigned brick, enum fop op,
                const void *args);
/* Waits for heal->fan. Returns 0 or the first error in the set. */
must_check int heal_wait(struct heal *heal, replica_set set);
must_check int heal_call(struct heal *heal, replica_set set, enum fop op, const void *args);
/* heal_send(heal, sinks, FOP_FSYNC, fsync, .fd = heal->fd) */
#define heal_send(heal, set, op, name, ...)                                                        \
    heal_call(heal, set, op, &(struct name##_args){ __VA_ARGS__ })
/* Valid until the next request to that brick. */
static inline union fop_reply *heal_reply(const struct heal *heal, unsigned brick)
{
    return &heal->fan->leg[brick].reply;
}

enum heal_domain {
    DOMAIN_TRANSACTION, /* excludes clients */
    DOMAIN_HEALER,      /* one healer for an inode; never waits, but fails with -EAGAIN */
    DOMAIN_PLACEMENT,   /* one healer adds, moves or removes the names of an inode */
};
struct heal_lock {
    struct heal *heal;
    enum heal_domain domain;
    bool is_entry;
    const char *name;       /* NULL: the whole directory */
    uint64_t start, length; /* 0, 0: all data */
    struct heal_lock *with; /* taken after this one and released with it */
    replica_set held;
};
/* The lock that excludes every transaction of that kind. */
struct heal_lock heal_lock_of(struct heal *heal, enum mark_kind type) nowait;
/* On every connected brick. */
must_check int heal_lock(struct heal_lock *lock);
void heal_unlock(struct heal_lock *lock);
#define HEAL_LOCK __attribute__((cleanup(heal_unlock))) struct heal_lock

/* The next entries of the job's directory, without "." and "..". Returns 0 at its end, or 1. */
must_check int heal_list(struct heal *heal, unsigned brick, uint64_t *offset, struct dirents *page);
#define DIRENTS __attribute__((cleanup(dirents_fini))) struct dirents
/* A job on one of a brick's index directories. key: the virtual xattr that has its gfid. */
must_check int heal_open_index(struct heal *heal, unsigned brick, const char *key,
                               struct heal **ret_index);
/* One path of the job's inode on a brick, to be freed. NULL: unknown. */
char *heal_path(struct heal *heal, unsigned brick);
/* Looks a name up on one brick. */
must_check int heal_find(struct heal *heal, unsigned brick, const gfid_t *parent, const char *name,
                         gfid_t *ret_gfid);
/* Resolves the first `bytes` of a path on one brick. */
must_check int heal_walk(struct heal *heal, unsigned brick, const char *path, size_t bytes,
                         gfid_t *ret_gfid);

/* --- heal_settings.c -------------------------------------------------------------------------- */

void heal_settings_read(const struct xlator *xl, struct heal_settings *settings) nowait;
enum heal_policy heal_policy_parse(const char *name) nowait;

/* --- heal_marks.c ----------------------------------------------------------------------------- */

/* Looks up the inode, or a name in it, on the connected bricks. It may be absent from any. */
must_check int heal_inspect(struct heal *heal, const char *name);
/* The inode must be on every brick: -ENOTCONN, -ENOENT. */
must_check int heal_inspect_all(struct heal *heal);
static inline const struct iatt *heal_stat(const struct heal *heal, unsigned brick)
{
    return &heal->lookups->leg[brick].reply.lookup.stat;
}
static inline const struct dict *heal_xattrs(const struct heal *heal, unsigned brick)
{
    return heal->lookups->leg[brick].reply.lookup.xdata;
}
/* The bricks that any of `accusers` accuse. */
replica_set heal_accused(const struct heal_marks *marks, replica_set accusers) nowait;
replica_set heal_dirty(const struct heal_marks *marks) nowait;
bool heal_is_clean(const struct heal_marks *marks) nowait;
/* Durably adds one delta per type (NULL: none) to the changelog, or subtracts it. */
must_check int heal_mark(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS]);
must_check int heal_unmark(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS]);
/* Makes these bricks demote themselves, by type, unless they have. */
must_check int heal_demote(struct heal *heal, const replica_set losers[MARK_KINDS]);
/* Adds nothing, which makes the bricks drop index entries that are out of date. */
must_check int heal_refresh_index(struct heal *heal, replica_set set, bool is_durable);

/* --- heal_source.c: decisions from the latest inspection -------------------------------------- */

/* The bricks that have missed no acknowledged change. Empty: split-brain. */
replica_set heal_sources(const struct heal *heal, enum mark_kind type) nowait;
bool heal_is_split(const struct heal *heal) nowait;
/* The brick that a policy prefers, or -EIO. */
int heal_favorite(const struct heal *heal, enum heal_policy policy, replica_set candidates) nowait;
/* For data and metadata. -EIO: split-brain. */
must_check int heal_decide(const struct heal *heal, enum mark_kind type,
                           struct heal_verdict *verdict) nowait;
/* The bricks whose names count in a directory. The others are made to match their union. */
replica_set heal_name_sources(const struct heal *heal) nowait;

/* --- heal_data.c, heal_metadata.c ------------------------------------------------------------- */

/* Starts and, on success, ends with the whole file locked and inspected. In between it releases
 * the lock, unless the file is small. */
must_check int heal_data(struct heal *heal, const struct heal_verdict *verdict,
                         struct heal_lock *whole);
bool heal_metadata_matches(const struct heal *heal, unsigned a, unsigned b) nowait;
must_check int heal_metadata(struct heal *heal, const struct heal_verdict *verdict);
must_check int heal_times(struct heal *heal, unsigned source, replica_set sinks);

/* --- heal_entry.c, heal_name.c, heal_park.c --------------------------------------------------- */

/* Each returns 1 if it changed something. */
must_check int heal_entries(struct heal *dir);
/* Locks the name itself. */
must_check int heal_one_name(struct heal *dir, const char *name);
/* The caller has locked the name, and syncs the directory afterwards. */
must_check int heal_locked_name(const struct heal *dir, const char *name, replica_set sources);
/* Heals every name on the inode's path, as that brick knows it. */
must_check int heal_ancestry(struct heal *heal, unsigned brick);
/* -EIO if a name means different files and no brick can be preferred. Copies that name. */
must_check int heal_check_names(struct heal *dir, unsigned brick, char *name, size_t size);
must_check int heal_check_name(const struct heal *dir, const char *name, replica_set sources);

/* Names in the root directory that belong to one brick and are not replicated. */
bool heal_name_is_private(const struct heal *dir, const char *name) nowait;
/* Removes a name of `object` from one brick. The caller holds the object's placement lock. */
must_check int heal_remove_name(struct heal *object, unsigned brick, struct inode *parent,
                                const char *name);
/* The bricks on which the inspected inode has a name outside the parking directory. */
replica_set heal_named_on(struct heal *object);
/* Disposes of what is parked on a brick. Returns the number of objects removed. */
must_check int heal_clean_parking(struct heal *heal, unsigned brick);

/* --- heal_resolve.c --------------------------------------------------------------------------- */

/* heal_run, waiting a while for another healer to finish. */
must_check int heal_run_patiently(struct heal *heal);
/* Before a split-brain is resolved: has the other bricks put their copies in quarantine. */
must_check int heal_keep_losers(struct heal *heal, unsigned winner);
/* Applies the job's policy to a path or to "gfid:UUID". -EALREADY: it is not in split-brain.
 * -EISDIR: only names in it are. -EIO: the policy prefers no brick. */
must_check int heal_resolve_file(struct heal *root, const char *file);

/* --- heal.c ----------------------------------------------------------------------------------- */

/* Both heal an inspected inode. The first fails with -ENOENT if a brick lacks it. */
must_check int heal_run(struct heal *heal);
must_check int heal_run_with_ancestry(struct heal *heal);
/* Whether the latest inspection found a changelog entry, or replicas that differ. */
bool heal_is_needed(const struct heal *heal) nowait;
/* Whether it found a lock that a client or a healer holds. */
bool heal_is_locked(const struct heal *heal) nowait;
/* Long loops end with -ECANCELED when this holds. */
bool heal_must_yield(const struct heal *heal) nowait;
