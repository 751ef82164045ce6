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
 * Lock order: healer, transaction, placement. */
#pragma once

#include <limits.h>

#include "cluster/cluster.h"

/* A snapshot of the translator's options. */
struct heal_settings {
    unsigned count; /* of bricks; a thin arbiter is the child after them */
    brick_set all;  /* the set of them */
    bool is_daemon, is_enabled;
    unsigned large_files_max;
    uint64_t timeout_s;
    gfid_t volume, node;
    bool knows_own; /* the volfile names this server's bricks */
    brick_set own;
};

void heal_settings_read(const struct cluster *cluster, struct heal_settings *settings) nowait;

/* The start of the translator's state of a job. */
struct heal {
    struct healer *healer;
    struct xlator *xl;
    struct cluster *cluster;
    struct heal_settings settings;
    struct inode *inode;
    struct fd *fd;       /* anonymous */
    struct fd *nameless; /* of a deleted file; bricks serve that only to clients that hold it */
    struct call call;
    uint32_t connection[CLUSTER_BRICKS_MAX];
    brick_set up, local, mortar;
    unsigned origin; /* the brick whose progress figures count this work */
    bool is_full;    /* compare all names of a directory, whatever its changelog says */
    bool is_sample;  /* with is_full: of a clean directory, only the first names of each brick */
    bool is_partial; /* it heals the connected bricks although others are away */

    struct fanout *fan; /* the replies to heal_send */

    /* The results of heal_inspect. */
    struct fanout *lookups;
    brick_set present;
};

/* --- heal_job.c ------------------------------------------------------------------------------- */

must_check int heal_new(struct healer *healer, const gfid_t *gfid, struct heal **ret_heal);
must_check int heal_new_in_view(const struct cluster_view *view, const gfid_t *gfid,
                                struct heal **ret_heal);
/* A job on another inode that shares the parent's settings and connections, but not its locks. */
must_check int heal_fork(const struct heal *parent, const gfid_t *gfid, struct heal **ret_heal);
void heal_free(struct heal *heal);
AUTO_DEFINE(heal, heal_free)

void heal_start(struct heal *heal, struct fanout *fan, unsigned brick, enum fop op,
                const void *args);
/* Waits for heal->fan. Returns 0 or the first error in the set. */
must_check int heal_wait(struct heal *heal, brick_set set);
must_check int heal_call(struct heal *heal, brick_set set, enum fop op, const void *args);
/* The same for one of several fibers, each with a fan-out of its own. */
must_check int heal_call_with(struct heal *heal, struct fanout *fan, brick_set set, enum fop op,
                              const void *args);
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
    brick_set held;
};
/* On every connected brick. */
must_check int heal_lock(struct heal_lock *lock);
/* Only on these bricks, and without waiting. After a failure, some of them may have granted it. */
must_check int heal_try_lock(struct heal_lock *lock, brick_set set);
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

/* Looks up the inode, or a name in it, on the connected bricks. It may be absent from any. */
must_check int heal_inspect(struct heal *heal, const char *name);
/* After an inspection that has found the inode nowhere. If it is a deleted file that is open on
 * every connected brick, the job opens it too, and its inspections find it from now on. */
must_check int heal_inspect_nameless(struct heal *heal);
/* The inode must be on every brick, or with is_partial on all that are up: -ENOTCONN, -ENOENT. */
must_check int heal_inspect_all(struct heal *heal);
static inline const struct iatt *heal_stat(const struct heal *heal, unsigned brick)
{
    return &heal->lookups->leg[brick].reply.lookup.stat;
}
static inline const struct iatt *heal_first_stat(const struct heal *heal)
{
    return heal_stat(heal, bricks_first(heal->present));
}
static inline const struct dict *heal_xattrs(const struct heal *heal, unsigned brick)
{
    return heal->lookups->leg[brick].reply.lookup.xdata;
}
/* Whether it found a lock that a client or a healer holds. */
brick_set heal_locked_bricks(const struct heal *heal) nowait;
/* Granted and waiting ones, on a brick that has the inode. */
int64_t heal_lock_count(const struct heal *heal, unsigned brick) nowait;
/* Long loops end with -ECANCELED when this holds. */
bool heal_must_yield(const struct heal *heal) nowait;

/* --- heal_metadata.c -------------------------------------------------------------------------- */

bool heal_metadata_matches(const struct heal *heal, unsigned a, unsigned b) nowait;
/* Before one of the inspected inode's names is added or removed on that brick. */
void heal_ctime(struct heal *object, unsigned brick);
bool heal_xattrs_match(const struct heal *heal, unsigned a, unsigned b) nowait;
/* Copies the owner, mode and xattrs of the inspected inode. */
must_check int heal_metadata(struct heal *heal, unsigned source, brick_set sinks);
must_check int heal_times(struct heal *heal, unsigned source, brick_set sinks);
/* Both, for a new copy of a regular file. Without xattrs, that takes one request. */
must_check int heal_attributes(struct heal *heal, unsigned source, brick_set sinks);

/* --- heal_place.c: `entry` is a job on a directory that has inspected the name ---------------- */

/* The bricks on which the name is that inode. */
brick_set heal_holders(const struct heal *entry, const gfid_t *gfid) nowait;
/* Takes an inode's placement lock and inspects it. -EAGAIN: another heal has moved it meanwhile. */
must_check int heal_lock_placement(struct heal *entry, const char *name, struct heal_lock *lock);
must_check int heal_drop_name(struct heal *entry, const char *name, unsigned brick);
/* NAME.GFID, for an inode whose name is taken. `unique` may be `name`. */
void heal_unique_name(const char *name, const gfid_t *gfid, char unique[NAME_MAX + 1]) nowait;
/* Creates an empty inode like the winner's. xdata has the marks with which it is born. */
must_check int heal_make(struct heal *object, const struct heal *entry, const char *name,
                         unsigned winner, brick_set sinks, struct dict *xdata);
/* The directory of the inode's path on that brick. -EAGAIN: the path leads to another inode now. */
must_check int heal_parent_of(struct heal *object, unsigned brick, const char *path,
                              struct inode **ret_parent);
/* Gives the name to an inode that the brick has elsewhere. A directory is moved. */
must_check int heal_add_name(struct heal *object, struct heal *entry, const char *name,
                             unsigned brick);
/* Heals every name on the inode's path, as that brick knows it. */
must_check int heal_ancestry(struct heal *heal, unsigned brick);
/* heal_ops.run, after heal_ancestry if a brick lacks the inode. */
must_check int heal_run_with_ancestry(struct heal *heal);

/* --- heal_links.c ----------------------------------------------------------------------------- */

/* Heals a file's names until all connected copies have several, or none has. The caller holds no
 * lock, and checks the result itself. */
void heal_links(struct cluster *cluster, const gfid_t *gfid);

/* --- heal_park.c ------------------------------------------------------------------------------ */

/* Names in the root directory that belong to one brick and are not replicated. */
bool heal_name_is_private(const struct heal *dir, const char *name) nowait;
bool heal_is_parking(const struct heal *heal) nowait;
/* Whether a path on a brick leads through the parking directory. */
bool heal_path_is_parked(const char *path) nowait;
/* Removes a name of the locked and inspected inode from one brick. */
must_check int heal_remove_name(const struct heal_lock *placement, unsigned brick,
                                struct inode *parent, const char *name);
/* For a file that has got a name again. Its parked link would outlive a deletion. */
void heal_unpark(struct heal *object, unsigned brick);
/* The bricks on which the inspected inode has a name outside the parking directory. */
brick_set heal_named_on(struct heal *object);
/* Disposes of what is parked on a brick. Returns the number of objects removed. */
must_check int heal_clean_parking(struct heal *heal, unsigned brick);

/* For bricks that GlusterFS may serve again with a translator that would show the directory. */
void heal_remove_parking(struct heal *root, unsigned brick);
