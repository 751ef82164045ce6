/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of features/shard share. See shard.c for promises and the order of locks. */
#pragma once

#include "core/env.h"
#include "core/map.h"
#include "core/sync.h"
#include "fop/block_numbers.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/glusterfs_writers.h"
#include "fop/shard_names.h"
#include "graph/fanout.h"

#define SHARD_XATTR_PREFIX "trusted.glusterfs.shard."
#define SHARD_CHECK_NS NS_PER_S /* how long a writer trusts the base file's state */

enum {
    SHARD_NAME_SIZE = UUID_TEXT_SIZE + 21, /* "<gfid>.<index>" */
    SHARD_REACH_UNIT = 4096,  /* the remainder of a reach counts the removals of leftovers */
    SHARD_STREAMS_MAX = 16,   /* that wait for their next blocks to be opened */
    SHARD_TRIES_MAX = 4,      /* after a stale block or a lost connection */
    SHARD_LOCK_TRIES_MAX = 8, /* of an append or truncate that loses its lock */
};

enum {
    MUST_FINISH_CUT = -EINPROGRESS /* a truncate must be completed, and the change repeated */
};

enum shard_dir {
    SHARD_BLOCKS,
    SHARD_MARKERS,
    SHARD_DIRS
}; /* /.shard, /.shard/.remove_me */

/* The xattrs of a base file or of a deletion marker. */
struct shard_layout {
    uint64_t block_size; /* 0: the file is not sharded */
    uint64_t size, sectors;
    int64_t sum;      /* the sectors as they were read, which can be negative */
    uint64_t reach;   /* blocks may exist up to this offset, even past the size */
    bool is_cutting;  /* they may hold old data: a truncate has not finished */
    bool is_clearing; /* that cut only removes unfinished writes, so it may be given up */
};

/* A block that is known to exist. It holds a reference to its base file's inode. */
struct shard_block {
    uint64_t index;
    struct shard_file *file;
    struct fd *fd;      /* anonymous */
    bool is_dirty;      /* written since its last fsync began */
    uint64_t boots;     /* shard_boots when it became dirty */
    uint64_t warmed_ns; /* its latest write or opening ahead; 0: it is not in file->warm */
    uint64_t streamed;  /* bytes written since it last counted as part of a stream */
    TAILQ_ENTRY(shard_block) in_lru, in_dirty, in_warm;
};
TAILQ_HEAD(shard_blocks, shard_block);

/* Writes have relied on a size that they did not set, and that may not be on disk. */
struct shard_reliance {
    uint64_t end;   /* 0: none has */
    uint64_t boots; /* shard_boots when that size was learned */
};

/* While single writes and flushes alternate, each write carries the sync of its flush. */
struct shard_commits {
    uint64_t begun, flushed; /* changes of blocks: so far, and before the latest flush */
    uint32_t running;
    uint32_t streak;                /* flushes in a row that have followed a single change */
    uint64_t carrier, synced_index; /* `begun` of the latest write with a sync; its block */
};

/* The slot of a base file's inode. */
struct shard_file {
    struct inode *inode;
    _Atomic uint64_t block_size; /* 0: not sharded. It changes only if the gfid is used again */
    struct frwlock content;      /* exclusive for truncate and append */
    struct fmutex creating, raising, syncing, storing;
    _Atomic uint32_t losses_heard;                 /* by shard_base_sync */
    uint64_t raised_reach;                         /* as the latest raise found it; under raising */
    uint64_t raises_served;                        /* under raising */
    _Atomic bool base_is_dirty, size_is_dirty;     /* since the base file's last fsync */
    _Atomic uint64_t synced_size;                  /* a size that is known to be on disk */
    _Atomic uint64_t check_due_ns;                 /* when a write fetches the attributes again */
    _Atomic uint64_t checked_boots;                /* shard_boots before that last happened */
    _Atomic uint64_t recalls;                      /* of its cache lease */
    _Atomic uint64_t blocks_found, blocks_checked; /* so far; and before the latest such fetch */
    _Atomic uint64_t flags_due_ns; /* until then, bricks are taken to have no chattr */
    _Atomic uint64_t seen_reach;
    _Atomic bool was_locked;                       /* by an application on this client */
    _Atomic uint64_t foreign_seen, foreign_synced; /* count changes by other clients */
    _Atomic uint64_t own_change_ns;                /* wall clock when our latest change began */
    /* Under shard->mutex: */
    uint32_t writer;        /* uid of the latest change */
    struct iatt stat;       /* as last seen; the size may be out of date in either direction */
    uint64_t raised_at;     /* shard->clock when this client last raised the size */
    int64_t sectors_added;  /* not stored yet; negative also for those that are prepaid */
    int64_t sectors_due;    /* the most that the prepaid changes in progress can add */
    struct iatt_time mtime; /* not stored yet; sec 0: none */
    uint64_t size_wanted;   /* the largest among the raises that are in progress */
    uint64_t raises_begun, raises_ended;
    uint64_t extensions, claimed_end; /* changes past the size that are in progress; their end */
    struct shard_reliance reliance;   /* of the writes since the last fsync */
    struct shard_commits commits;
    bool is_queued;
    TAILQ_ENTRY(shard_file) in_queue;
    void *blocks; /* tsearch(3) tree, by index */
    struct shard_blocks dirty, warm;
    uint64_t base_streamed;              /* as shard_block.streamed */
    uint64_t cold_writes, cold_until_ns; /* first writes to blocks, in the period that ends then */
};

/* An operation in progress. Blocks belong to root, whoever owns the file. */
struct shard_op {
    struct xlator *xl;
    struct shard *shard;
    struct call *caller;
    struct call root;
    struct shard_file *file;    /* NULL until shard_op_open */
    struct fd *fenced;          /* whose locks protect the operation; NULL: it may have none */
    uint64_t locked_ns;         /* when it asked for the inode lock; 0: it depends on none */
    uint64_t fetched_ns;        /* when its latest shard_stat_fetch began */
    struct shard_layout layout; /* what that found */
    uint64_t held_ns; /* when it had GlusterFS writers delayed; 0: it does not need that */
    unsigned misses;  /* blocks in a row that it has not found */
    struct call_expiry *expiry; /* while it sends a fenced write */
    bool is_background;
    bool warms;         /* it writes to an open image */
    bool has_discarded; /* the removal of the file whose blocks it deletes is final: delete.c */
};

/* A fiber that exists only while it has work. */
struct shard_worker {
    struct xlator *xl;
    const char *name;
    bool (*run)(struct shard_op *op); /* true: work is left, run again later */
    uint64_t delay_ns;                /* from a wake-up to the run */
    uint64_t due_ns, retry_ns;        /* under shard->mutex; due_ns 0: no work */
    bool is_running;
};

struct shard {
    _Atomic uint64_t block_size;
    _Atomic int64_t lru_limit, deletion_rate;
    _Atomic bool has_lost_blocks;
    struct dict *layout_request, *atomic_request; /* constant xdata */
    struct dict *commit_request, *synced_notice;  /* of a write with a sync, and of its flush */
    struct inode *_Atomic dirs[SHARD_DIRS];       /* NULL: not seen yet */
    _Atomic uint64_t clock;                       /* orders this client's events */
    _Atomic bool lacks_raise;                     /* the bricks refuse XATTROP_RAISE_AND_ADD */
    _Atomic bool has_served, is_stopping;
    _Atomic uint64_t listed; /* entries in the latest search of /.shard; 0: there was none */
    struct fmutex listing;
    struct map owners; /* the gfids that had blocks at owners_digest; both under listing */
    uint64_t owners_digest;
    pthread_mutex_t mutex;
    struct fcond changed;    /* a worker's state */
    struct shard_blocks lru; /* oldest first */
    int64_t block_count;
    TAILQ_HEAD(, shard_file) queue; /* with attributes to store; holds their inodes */
    struct shard_stream {
        gfid_t file;
        uint64_t next; /* the first block to open */
    } streams[SHARD_STREAMS_MAX];
    unsigned stream_count;
    struct shard_worker storer, deleter, protector, opener;
};

static inline bool shard_is_gone(int ret)
{
    return ret == -ENOENT || ret == -ESTALE;
}

static inline uint64_t shard_last_index(uint64_t size, uint64_t block_size)
{
    return size ? (size - 1) / block_size : 0;
}

static inline uint64_t shard_time_ns(struct iatt_time time)
{
    return time.sec < 0 ? 0 : (uint64_t)time.sec * NS_PER_S + time.nsec;
}

static inline uint64_t shard_extent(const struct shard_layout *layout)
{
    return MAX(layout->size, layout->reach);
}

/* A reach of at least that offset, with the same count. */
static inline uint64_t shard_reach_to(const struct shard_layout *layout, uint64_t offset)
{
    return (offset + SHARD_REACH_UNIT - 1) / SHARD_REACH_UNIT * SHARD_REACH_UNIT +
           layout->reach % SHARD_REACH_UNIT;
}

/* What the bricks of one subvolume have of each block. */
static inline enum children_hold shard_redundancy(const struct xlator *xl)
{
    while (xl->child_count > 0 && xl->type->children_hold == CHILDREN_HOLD_OTHER)
        xl = first_child(xl);
    return xl->type->children_hold;
}

/* A file has fewer than 2^31 blocks: 8 PiB with the smallest ones. */
static inline bool shard_size_fits(const struct shard_file *file, uint64_t size)
{
    return size / file->block_size < INT32_MAX;
}

/* How much of a range lies in the block where it starts. */
static inline uint64_t shard_piece(const struct shard_file *file, uint64_t offset, uint64_t bytes)
{
    return MIN(bytes, file->block_size - offset % file->block_size);
}

/* child.c: operations of the translator's own. */
struct shard_op shard_op_of(struct xlator *xl, struct call *call) nowait;
/* As root. reply may be NULL. */
must_check int shard_call(struct shard_op *op, enum fop fop, const void *args, void *reply);
/* As the caller. */
must_check int shard_forward(struct shard_op *op, enum fop fop, const void *args, void *reply);
/* The inode is borrowed until the translator stops. -ENOENT: absent and not to be created. */
must_check int shard_dir_get(struct shard_op *op, enum shard_dir dir, bool create,
                             struct inode **ret_inode);
must_check int shard_dir_lookup(struct shard_op *op, enum shard_dir dir);
must_check int shard_dir_sync(struct shard_op *op, struct inode *dir);
typedef int shard_visit_fn(struct shard_op *op, const char *name, void *arg);
must_check int shard_dir_each(struct shard_op *op, struct inode *dir, shard_visit_fn *fn,
                              void *arg);
/* Excludes other clients' appends and truncates of op->file. */
must_check int shard_lock(struct shard_op *op);
/* The same. Until shard_unlock, the operation's steps give -ETIME if the lock may have ended. */
must_check int shard_lock_fenced(struct shard_op *op);
void shard_unlock(struct shard_op *op);
void shard_set_owner(struct shard_op *op) nowait;

/* attr.c */
/* -EIO: the xattrs are damaged. */
must_check int shard_layout_read(const struct dict *xattrs, struct shard_layout *ret_layout) nowait;
must_check int shard_size_read(const struct dict *xattrs, struct shard_layout *layout) nowait;
must_check int shard_layout_write(struct dict *xattrs, const struct shard_layout *layout) nowait;
must_check int shard_size_write(struct dict *xattrs, const struct shard_layout *layout) nowait;
/* The operand of an AND that clears is_clearing and its is_cutting. */
must_check int shard_clearing_mask_write(struct dict *xattrs) nowait;
/* A copy of xdata that also requests the layout. NULL: no memory. */
struct dict *shard_layout_request(const struct dict *xdata) nowait;
/* Turns a base file's attributes into the whole file's, and caches them. began: shard->clock before
 * the request. */
must_check int shard_learn(struct xlator *xl, const struct dict *xattrs, uint64_t began,
                           struct iatt *stat) nowait;
/* Sets op->file. 1: the inode is a sharded file; 0: it is not. */
must_check int shard_op_open(struct shard_op *op, struct inode *inode);
/* Attributes from the bricks, or from the cache. */
must_check int shard_stat_fetch(struct shard_op *op, struct inode *inode, struct iatt *ret_stat);
struct iatt shard_stat_cached(const struct shard_op *op) nowait;
int shard_with_stat(struct shard_op *op, enum fop fop, const void *args, void *reply);
void shard_forget(struct xlator *xl, struct inode *inode, void *state) nowait;

/* size.c */
/* Makes the file at least that long. is_locked: the caller holds shard_lock. Sets
 * op->layout.reach. */
must_check int shard_size_raise(struct shard_op *op, uint64_t size, bool is_locked);
must_check int shard_size_set(struct shard_op *op, const struct shard_layout *layout);
must_check int shard_sectors_add(struct shard_op *op, int64_t sectors);
/* Records that blocks may exist up to that offset, so that a truncate or unlink frees them.
 * clears: it also begins the removal of unfinished writes, under the lock. */
must_check int shard_reach_raise(struct shard_op *op, uint64_t reach, bool clears);
/* Gives that removal up. */
must_check int shard_clearing_cancel(struct shard_op *op);
/* Has the stored sector count cover a change in advance, and `ahead` more if it must be raised. The
 * rest is returned with the other attributes. shard_prepay_end follows, also after a failure. */
must_check int shard_prepay(struct shard_op *op, uint64_t sectors, uint64_t ahead);
void shard_prepay_end(struct shard_op *op, uint64_t sectors) nowait;
/* Before a block is changed. */
void shard_note_begin(struct shard_op *op) nowait;
/* Records a change of a block. The mtime and the sector count are stored within a second. */
void shard_note_change(struct shard_op *op, uint64_t index, const struct iatt *pre,
                       const struct iatt *post) nowait;
void shard_store_attributes(struct shard_op *op);
bool shard_store_queued(struct shard_op *op);

/* block.c */
void shard_block_name(const gfid_t *gfid, uint64_t index, char name[SHARD_NAME_SIZE]) nowait;
/* The index in the name of one of that file's blocks; 0 for any other name. */
uint64_t shard_block_index(const gfid_t *gfid, const char *name) nowait;
/* An operation on one block. *fd, a member of args, is the base file's at first. */
struct shard_request {
    enum fop fop;
    uint64_t index;
    const void *args;
    struct fd **fd;
    void *reply;
    bool creates; /* else a missing block gives -ENOENT */
};
/* The attributes of the changed file. The reply to a copy has them under other names. */
static inline struct iatt *shard_reply_stat(enum fop fop, void *reply, bool is_after)
{
    struct copy_file_range_reply *copied = reply;

    if (fop == FOP_COPY_FILE_RANGE)
        return is_after ? &copied->postparent : &copied->preparent;
    return is_after ? fop_reply_poststat(fop, reply) : fop_reply_prestat(fop, reply);
}
must_check int shard_block_call(struct shard_op *op, const struct shard_request *request);
must_check int shard_block_remember(struct shard_op *op, uint64_t index, struct fd *fd,
                                    bool is_dirty);
/* A reference, or NULL. */
struct fd *shard_block_cached(struct shard_op *op, uint64_t index) nowait;
/* A reference to a block that exists. -ENOENT: it is a hole. */
must_check int shard_block_open(struct shard_op *op, uint64_t index, struct fd **ret_fd);
struct shard_block *shard_block_find_locked(struct shard_file *file, uint64_t index) nowait;
/* Drops cached blocks from that index on. file NULL: of all files. */
void shard_blocks_forget(struct shard *shard, const struct shard_file *file, uint64_t first);

/* warm.c */
/* Before a write through that descriptor. Sets op->warms. */
void shard_warm_begin(struct shard_op *op, struct fd *fd) nowait;
/* Before a block gets that write. */
void shard_warm_block(struct shard_op *op, uint64_t index, const struct writev_args *in) nowait;
/* Their bursts then end like any others. */
void shard_cool_block_locked(struct shard_block *block) nowait;
void shard_cool_file(struct xlator *xl, struct inode *inode) nowait;
bool shard_open_ahead(struct shard_op *op);

/* sync.c */
/* Syncs dirty blocks so that they can be evicted. A failure is kept for the next fsync. */
must_check int shard_write_back(struct shard_op *op);
/* A digest that changes when the host of any brick reboots. */
uint64_t shard_boots(const struct xlator *xl) nowait;
/* A dirty block no longer exists. Unless a truncate must be the cause, the next fsync fails. */
void shard_note_gone(struct shard_op *op, uint64_t boots) nowait;
/* Around a change of a block. The first returns a ticket if the change may carry a sync, or 0.
 * The second takes it back if every brick has confirmed that sync. */
uint64_t shard_commit_begin(struct shard_op *op, const struct shard_request *request) nowait;
void shard_commit_end(struct shard_op *op, uint64_t synced_ticket, uint64_t index) nowait;
int shard_fsync(struct shard_op *op, const struct fsync_args *in, struct fsync_reply *out);
must_check int shard_base_sync(struct shard_op *op);
/* The next fsync fails if a power cut has taken that size back. */
void shard_note_reliance(struct shard_op *op, struct shard_reliance reliance) nowait;
/* After an O_SYNC write: makes a size of at least its end durable. */
must_check int shard_sync_size(struct shard_op *op, struct fd *fd, struct shard_reliance reliance);

/* read.c, write.c, truncate.c: operations on a sharded op->file. */
int shard_read(struct shard_op *op, const struct readv_args *in, struct readv_reply *out);
int shard_seek(struct shard_op *op, const struct seek_args *in, struct seek_reply *out);
/* How much from that offset on is certainly a hole. */
uint32_t shard_hole_bytes(struct shard_op *op, struct fd *fd, uint64_t offset, uint32_t most);
int shard_write(struct shard_op *op, enum fop fop, const void *args, void *reply);
int shard_truncate(struct shard_op *op, enum fop fop, const void *args, void *reply);
/* Completes an interrupted truncate, and removes what a crash has left between the size and
 * gap_end. The caller holds no lock. */
must_check int shard_truncate_finish(struct shard_op *op, uint64_t gap_end);
/* Frees the blocks past the size, unless GlusterFS may be writing there. The caller holds no
 * lock. After a failure they stay until a truncate or unlink. */
void shard_excess_release(struct shard_op *op);
/* Empties any regular file, after O_TRUNC was left out of its open. */
must_check int shard_truncate_opened(struct shard_op *op, struct fd *fd);

/* gap.c. The first two use op->layout. */
/* No block exists from that offset on. */
uint64_t shard_data_limit(const struct shard_op *op) nowait;
/* Keeps that true, before a block is created. */
must_check int shard_block_announce(struct shard_op *op, uint64_t index);
/* Reads a range inside a block, also past the size. 1: it is not all zeros, or may not be read. */
must_check int shard_find_data(struct shard_op *op, uint64_t offset, uint32_t bytes);
/* MUST_FINISH_CUT unless the blocks have only zeros from its size to that offset. */
must_check int shard_gap_check(struct shard_op *op, uint64_t end);
/* Around a change past the size, so that the next one sees no gap before it. */
void shard_extension_begin(struct shard_op *op, uint64_t end) nowait;
void shard_extension_end(struct shard_op *op, bool is_complete) nowait;

/* remove.c: removes the blocks first..last of a file, and adds up what they occupied. */
must_check int shard_blocks_remove(struct shard_op *op, const gfid_t *gfid, uint64_t first,
                                   uint64_t last, uint64_t *ret_sectors);

/* leased_read.c */
extern const struct lease_ops shard_lease_ops;

/* recount.c */
int shard_ask(struct xlator *xl, const char *what, const struct json_t *request,
              struct json_t *answer);

/* search.c */
/* Fails if a listing may have omitted a subvolume. */
must_check int shard_check_all_reachable(struct shard_op *op);
/* For a loop over the blocks up to end: after many misses, advances *offset to the next block that
 * exists, or to end. */
must_check int shard_skip_missing(struct shard_op *op, uint64_t *offset, uint64_t end);
/* 1: the gfid had blocks at some time since the bricks were last connected. 0: it can have only
 * those that it has got since. */
must_check int shard_had_blocks(struct shard_op *op, const gfid_t *gfid);

/* survey.c. dir is /.shard. After an error, as from GlusterFS's, the caller must search. */
/* A digest that changes when any brick comes or goes. */
uint64_t shard_connections(const struct xlator *xl) nowait;
/* The blocks in that range that any brick has. One that is being migrated can escape. */
must_check int shard_survey_existing(struct shard_op *op, struct inode *dir, const gfid_t *gfid,
                                     uint64_t first, uint64_t last, struct block_numbers *found);
/* Syncs the bricks' file systems, and finds the blocks of op->file that still need an fsync. */
must_check int shard_survey_unsynced(struct shard_op *op, struct inode *dir,
                                     struct block_numbers *found);

/* delete.c */
must_check int shard_marker_put(struct shard_op *op, const gfid_t *gfid,
                                const struct shard_layout *layout);
/* Forwards an UNLINK or RENAME that takes parent/name away from its file. */
int shard_drop_name(struct shard_op *op, struct inode *parent, const char *name, enum fop fop,
                    const void *args, void *reply);
/* Before a gfid is used again: deletes its earlier file's blocks. -EBUSY: that is still open. */
must_check int shard_gfid_reclaim(struct shard_op *op, const gfid_t *gfid);
/* -EBUSY unless no file has that gfid. */
must_check int shard_check_gone(struct shard_op *op, const gfid_t *gfid);
bool shard_delete_marked(struct shard_op *op);

/* protect.c */
must_check int shard_chmod(struct shard_op *op, struct inode *inode, uint32_t mode);
bool shard_protect(struct shard_op *op);

/* entry.c */
int shard_entry(struct shard_op *op, enum fop fop, const void *args, void *reply);
fop_readdir_fn shard_readdir;
fop_readdirp_fn shard_readdirp;

/* block_fence.c */
fop_lk_fn shard_lk;
fop_finodelk_fn shard_finodelk;
/* Makes shard_release see the end of that descriptor. false: no memory. */
bool shard_watch_release(struct xlator *xl, struct fd *fd) nowait;
void shard_release(struct xlator *xl, struct fd *fd, void *state);
/* The operation changes op->file through fd, which may be NULL. */
void shard_fence_begin(struct shard_op *op, struct fd *fd) nowait;
/* Fails if the locks of that descriptor have gone to another client. */
must_check int shard_fence_check(struct shard_op *op);
/* Sets op->held_ns. -EBUSY: GlusterFS writers may be at work, or a brick cannot tell. */
must_check int shard_glusterfs_writers_hold(struct shard_op *op);
/* Checks both, and the inode lock. Copies xdata for a request that gives -ETIME once the
 * check is too old. */
must_check int shard_fence_stamp(struct shard_op *op, const struct dict *xdata, unsigned attempt,
                                 struct dict **ret_xdata);
/* Sends a change so that it takes effect only while those locks hold. */
typedef int shard_send_fn(struct shard_op *op, enum fop fop, const void *args, void *reply);
must_check int shard_fenced(struct shard_op *op, shard_send_fn *sender, enum fop fop,
                            const void *args, void *reply);

/* worker.c */
void shard_worker_wake(struct shard_worker *worker) nowait;
void shard_workers_stop(struct shard *shard);
/* In background work, lets a graph edit through. -ECANCELED: the translator is stopping. */
must_check int shard_checkpoint(struct shard_op *op);
