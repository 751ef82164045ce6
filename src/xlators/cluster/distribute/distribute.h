/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: what its parts share. distribute.c has the overview. */
#pragma once

#include <errno.h>

#include "core/env.h"
#include "core/map.h"
#include "fop/fop_codec.h"
#include "fop/hash_rules.h"
#include "fop/migration.h"
#include "graph/fanout.h"
#include "xlators/cluster/distribute/layout.h"

#define MDS_XATTR "trusted.glusterfs.dht.mds"
#define COMMIT_HASH_XATTR "trusted.glusterfs.dht.commithash"
#define TIMES_XATTR "trusted.glusterfs.mdata"
#define ONLY_LINKTO_KEY "unlink-only-if-dht-linkto-file"
#define DHT_GFID_KEY "gfid-req"

/* A reply that is freed at the end of the block. */
#define DHT_REPLY(op) __attribute__((cleanup(op##_reply_fini))) struct op##_reply

enum {
    SUBVOL_ID_BITS = 10,
    SUBVOLS_MAX = 1 << SUBVOL_ID_BITS,
    DHT_TRIES_MAX = 8, /* of an operation whose file or layout keeps changing */
    DHT_CHANGE_STRIPES = 1024,
};

/* A child. The struct stays valid, with xl NULL, after the child has left the graph. */
struct subvol {
    struct xlator *xl;
    uint32_t index;               /* in dht->subvol, layouts and fan-outs */
    _Atomic bool is_leaving;      /* remove-brick is emptying it */
    _Atomic bool has_extensions;  /* its bricks support fop/migration.h */
    _Atomic uint64_t syncs_mkdir; /* dht_connections when all its bricks last synced with a MKDIR */
    _Atomic uint64_t covers;      /* the same when they last covered a name (durable.h) */
    struct fsstat space;          /* under dht->mutex */
    _Atomic uint64_t space_ns;    /* when that was read; 0: never */
};

/* Of a file whose locks this client has been asked to take on a second subvolume. */
struct lock_copies {
    struct fmutex mutex; /* held while locks are copied or dropped */
    uint64_t count;      /* of copies so far */
    struct subvol *_Atomic source, *_Atomic target;
};

struct dht {
    /* options */
    _Atomic bool lookup_optimize, is_weighted, hashes_gfid, was_shrunk;
    bool is_frozen;
    _Atomic int64_t spread;
    _Atomic uint32_t workers; /* files that rebalance migrates at once */

    struct xlator *xl;
    bool is_active;  /* it has, or once had, several children */
    bool was_single; /* it started with one */
    uint32_t count, generation;
    _Atomic uint32_t commit_hash;
    _Atomic bool knows_commit_hash;
    _Atomic uint64_t lock_owners;
    _Atomic uint64_t brick_repair_ns; /* until then, see repair_through_brick */
    _Atomic uint64_t resettle_ns;     /* until then, resettle.c takes no directory */
    _Atomic uint64_t lookups, broadcasts, relocations;
    struct rebalance *rebalance; /* NULL in ordinary clients */
    struct fgroup background, unlocks, removals;
    _Atomic uint64_t leftovers_begun, leftovers_ended;
    _Atomic bool is_stopping;

    pthread_mutex_t mutex; /* what follows, and the cached layouts */
    struct option_amount min_free_disk;
    double min_free_inodes;
    gfid_t task; /* that glusterd wants this process to run; null: none */
    int64_t task_kind;
    struct dir_listing *parked[32]; /* listing.h */
    struct hash_rules rules;
    struct leftover *leftovers; /* leftover.h */
    struct fcond leftover_gone;
    struct map unsettled; /* resettle.c */

    /* Tell whether attributes that a listing read ahead predate a change by this client. */
    _Atomic uint64_t listing_clock, changed_at[DHT_CHANGE_STRIPES];

    struct subvol *subvol[SUBVOLS_MAX]; /* in volfile order */
    uint32_t by_name[SUBVOLS_MAX];      /* indexes, sorted by name */
    struct subvol table[SUBVOLS_MAX];   /* by ID, which survives changes of the graph */
};

/* --- subvol.c --- */
void dht_subvols_update(struct dht *dht) nowait;
struct subvol *dht_subvol_named(struct dht *dht, const char *name) nowait; /* or NULL */
struct subvol *dht_first_up(struct dht *dht) nowait; /* the first of all if none is up */
bool dht_all_up(const struct dht *dht) nowait;
/* The cluster/replicate that a subvolume consists of; NULL for a single brick. */
struct xlator *subvol_replicas(const struct subvol *subvol) nowait;
uint32_t subvol_brick_count(const struct subvol *subvol) nowait;
struct xlator *subvol_first_brick(const struct subvol *subvol) nowait;
/* Whether all its bricks are known to run Mortar. has_extensions speaks for one of them. */
bool subvol_is_all_mortar(const struct subvol *subvol) nowait;
/* Runs an operation on every subvolume that is up. NULL: no memory. */
struct fanout *dht_broadcast(struct dht *dht, const struct call *call, enum fop op,
                             const void *args);
/* Runs an operation on each brick of a subvolume, bypassing replication. NULL: no memory. */
struct fanout *subvol_bricks_call(const struct subvol *subvol, const struct call *call, enum fop op,
                                  const void *args);
/* The same, returning only the first failure. */
int subvol_bricks_run(const struct subvol *subvol, const struct call *call, enum fop op,
                      const void *args);
/* The first failure among the legs that were started; -ENOMEM for NULL. */
int dht_first_error(const struct fanout *fan) nowait;
/* Runs an operation and drops its reply. */
int dht_run(struct xlator *xl, struct call *call, enum fop op, const void *args);
/* The identity for housekeeping: root, and changing no timestamps. */
struct call dht_admin(void) nowait;
/* dht_run with that identity, or with the caller's where root is squashed. */
int dht_run_admin(struct xlator *xl, struct call *call, enum fop op, const void *args);
/* The same for a step that sets timestamps as the caller's operation does. */
int dht_run_stamped(struct xlator *xl, struct call *call, enum fop op, const void *args);

static inline bool subvol_is_up(const struct subvol *subvol)
{
    return subvol->xl->told == EVENT_CHILD_UP;
}

static inline bool dht_is_absent(int ret)
{
    return ret == -ENOENT || ret == -ESTALE;
}

static inline bool dht_is_dot(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

/* --- options.c --- */
extern const struct option dht_options[];
must_check int dht_configure(struct xlator *xl, const struct option_set *set);
uint32_t dht_hash(struct dht *dht, const char *name) nowait;
/* Also tells whether a GlusterFS client may hash the name differently. */
uint32_t dht_hash_checked(struct dht *dht, const char *name, bool *ret_may_differ) nowait;

/* --- cache.c: hints kept with an inode --- */
struct subvol *dht_cached_subvol(struct dht *dht, struct inode *inode) nowait; /* or NULL */
struct layout *dht_cached_layout(struct dht *dht, struct inode *inode) nowait; /* owned, or NULL */
void dht_cache_subvol(struct dht *dht, const struct iatt *stat, struct subvol *subvol) nowait;
void dht_cache_layout(struct dht *dht, struct inode *inode, struct layout *layout) nowait;
/* A directory's path when it was last known; to be freed, or NULL. */
char *dht_cached_path(struct dht *dht, struct inode *dir) nowait;
void dht_cache_path(struct dht *dht, struct inode *dir, const char *path) nowait;
/* NULL: there are none, or no memory. They last as long as the inode. */
struct lock_copies *dht_lock_copies(struct dht *dht, struct inode *inode, bool create) nowait;
/* Where the file was when its locks were last checked; 0 at first. NULL: no memory. */
_Atomic uint64_t *dht_locks_checked(struct dht *dht, struct inode *inode) nowait;
void dht_forget(struct xlator *xl, struct inode *inode, void *state);

/* --- space.c --- */
/* Where a new file goes: `hashed`, unless that is full or leaving and another is better. */
struct subvol *dht_place(struct dht *dht, const struct layout *layout, struct subvol *hashed,
                         uint64_t bytes);
/* Whether the subvolume stays above the free-space limits with so many bytes more. */
bool dht_has_space(struct dht *dht, struct subvol *subvol, uint64_t bytes);
/* cluster.min-free-disk, as a share of the subvolume's size. */
double dht_min_free_share(struct dht *dht, struct subvol *subvol) nowait;
/* Of those that can take a file of the directory and are not left out (by index), the one with the
 * most free space. NULL: none has so many bytes. */
struct subvol *dht_roomiest(struct dht *dht, const struct layout *layout, const bool *is_left_out,
                            uint64_t bytes);
struct fsstat dht_space(struct dht *dht, struct subvol *subvol);
/* Refreshes the sizes that are older than max_age_ns. */
void dht_spaces_refresh(struct dht *dht, uint64_t max_age_ns);

/* --- file.c: operations on an inode --- */
/* The subvolume with the file's data. *ret_subvol is NULL for a directory. */
must_check int dht_locate(struct dht *dht, struct inode *inode, struct subvol **ret_subvol);
must_check int dht_inode_call(struct dht *dht, struct call *call, enum fop op, const void *args,
                              void *reply);

/* --- lost_locks.c --- */
/* Before an operation goes to a subvolume: voids descriptors whose locks are on another one. */
must_check int dht_check_locks(struct dht *dht, struct subvol *subvol, enum fop op,
                               const void *args);
void dht_report_lock_left_behind(const struct dht *dht, const struct inode *inode) nowait;

/* --- follow.c: open files that are migrated --- */
/* In the background: copies the file's locks from `source`; with NULL, reopens the file. */
void dht_follow(struct dht *dht, const gfid_t *gfid, struct subvol *source) nowait;
/* Sends LK or FLUSH to the subvolume, and releases the same locks among the copies. */
must_check int dht_lock_call(struct dht *dht, struct call *call, struct subvol *subvol, enum fop op,
                             const void *args, void *reply);

/* --- operations with code of their own --- */
must_check int dht_create(struct dht *dht, struct call *call, enum fop op, const void *args,
                          void *reply); /* CREATE, MKNOD, SYMLINK */
must_check int dht_getxattr(struct dht *dht, struct call *call, enum fop op, const void *args,
                            void *reply);
must_check int dht_ask(struct xlator *xl, const char *what, const struct json_t *request,
                       struct json_t *answer);
must_check int dht_setxattr(struct dht *dht, struct call *call, enum fop op, const void *args,
                            void *reply); /* and removal */
fop_lookup_fn dht_lookup;
fop_link_fn dht_link;
fop_unlink_fn dht_unlink;
fop_mkdir_fn dht_mkdir;
fop_rmdir_fn dht_rmdir;
fop_rename_fn dht_rename;
fop_opendir_fn dht_opendir;
fop_readdir_fn dht_readdir;
fop_readdirp_fn dht_readdirp;
fop_statfs_fn dht_statfs;
fop_copy_file_range_fn dht_copy_file_range;
void dht_release(struct xlator *xl, struct fd *fd, void *state);
void dht_note_change(struct dht *dht, const gfid_t *gfid) nowait;
/* Whether an xattr describes one brick's copy, and so is never copied to another subvolume. */
bool dht_xattr_is_local(const char *name) nowait;
/* Compares two "list-xattr" replies: what to set and what to remove so that `have` becomes
 * `want`. */
must_check int dht_xattrs_diff(const struct dict *want, const struct dict *have, struct dict *set,
                               struct dict *remove) nowait;
