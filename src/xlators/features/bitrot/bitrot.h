/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state that the files of features/bitrot-stub share. */
#pragma once

#include "brick/sums_format.h"
#include "core/map.h"
#include "core/sync.h"
#include "fop/range_map.h"
#include "graph/census.h"
#include "graph/leases/lease_ops.h"
#include "graph/written.h"
#include "job/job.h"
#include "job/pacer.h"
#include "xlators/features/bitrot/late.h"

struct json_t;

enum {
    TABLE_PAGE_SUMS = 1024
};

/* What all files of a brick share. */
struct sums_home {
    int root;        /* of the brick */
    _Atomic int dir; /* .glusterfs/mortar/bitrot.GENERATION; -ENOSPC until there is room for it */
    uint32_t generation;
    uint64_t salt; /* changes when GlusterFS has served the brick */
    bool is_salt_unsaved;
    bool avoids_direct_reads, commits_in_order;
    bool fs_has_sums;      /* the file system checks data itself, so files get no checksums */
    bool is_xfs;           /* it can write a table without a worker */
    uint64_t run;          /* changes unless the brick was stopped cleanly */
    _Atomic unsigned open; /* descriptors of tables */
    unsigned open_max;     /* above that, idle ones are closed */
    _Atomic uint64_t commits_begun,
        committed; /* of the journal; the number of one that has ended */
};

/* GlusterFS's signatures hold only if bitrot detection has stayed on since it made them. */
static inline bool believes_foreign(const struct sums_home *home)
{
    return home->generation == 0;
}

struct block_lock {
    TAILQ_ENTRY(block_lock) link;
    uint64_t first, end;
    bool is_shared;
};

/* In an inode's slot. What is not atomic changes only under the lock of the whole file. */
struct watched {
    pthread_mutex_t mutex; /* over `locks` */
    struct fcond unlocked;
    TAILQ_HEAD(, block_lock) locks; /* granted and waiting, oldest first */

    _Atomic bool is_loaded;
    bool has_anchor; /* otherwise `anchor` covers nothing */
    struct sums_anchor anchor;
    int table;
    struct late_log late;
    struct old_table old;
    bool is_read_only; /* the disk was, when a table was opened */
    bool has_foreign;  /* GlusterFS's xattrs */
    bool has_old_sums; /* from before it was last opened, so they are on disk */
    _Atomic enum wrong_size wrong_size;
    _Atomic uint64_t size;   /* that it must have */
    _Atomic bool lacks_size; /* a change has ended unseen, so the disk's size counts */
    _Atomic bool is_listed;  /* it may have marks */
    _Atomic bool is_doubted; /* any checksum may be stale */
    _Atomic uint64_t doubts; /* counts the reasons for that */
    /* The anchor is open on disk if these two are equal. */
    _Atomic uint64_t openings, durable_opening;
    uint64_t opened_after; /* so many commits had begun */
    _Atomic unsigned changing;
    _Atomic uint64_t changes;     /* grows with each, also of the checksums alone */
    _Atomic uint64_t unsynced_ns; /* older changes of its checksums are on disk; 0: all are */
    _Atomic uint64_t busy_ns;     /* it is not synced for its region map before then */
    _Atomic uint64_t noted_ns;    /* when the closer was last told of one */
};

/* What outlives the process, as big-endian words. */
struct progress {
    uint64_t run;
    uint64_t ending;               /* of the last process: enum ending */
    uint64_t is_scrubbing;         /* otherwise the next two are of the last scrub */
    uint64_t scrubbed, skipped;    /* files */
    uint64_t began_s, ended_s;     /* of the running or last scrub; ended_s of the last, or 0 */
    uint64_t duration_s, repaired; /* of the last scrub; blocks ever */
    gfid_t last;                   /* that the running scrub has finished */
    uint64_t doubted_s;   /* when it last failed to check a file, or to record a bad block */
    uint64_t scan_bucket; /* where the next scan begins */
    uint64_t format;      /* earlier releases leave it as it is */
    uint64_t comparing;   /* 0, or 1 plus the bucket at which the comparison goes on */
    uint64_t compared_s;  /* files that have not changed since then have been compared */
    uint64_t scrubbed_s;  /* what that becomes: when the last finished scrub began */
    uint64_t is_alone;    /* it has voided checksums since its last comparison, as a copy does */
    uint64_t converted;   /* buckets whose files have got checksums */
    uint64_t bad_blocks;  /* found since the last complete scrub began */
    uint64_t earlier_bad_blocks; /* those of them from before the running scrub */
    uint64_t has_new_dispute;    /* in the running comparison */
    gfid_t disputed;             /* a file whose copies differ without a majority, or null */
    uint64_t damaged_s;          /* when it last found a bad block, or 0 */
};

struct bitrot {
    bool is_on;
    _Atomic bool has_copies;
    char *brick;
    int64_t generation;
    _Atomic int64_t signing_s, period_s, load_percent;
    _Atomic bool is_paused, demands_scrub, defers_sweeps;

    struct xlator *xl;
    struct census *census;
    _Atomic bool is_inserted; /* every write passes through it */
    struct sums_home home;
    struct late_home late;
    _Atomic int bad_dir;                /* the marks of each damaged file */
    _Atomic uint64_t bad_notes;         /* counts additions to bad_dir, from 1 */
    _Atomic uint64_t bad_notes_cleared; /* its value when bad_dir was last found empty */
    _Atomic bool is_stopping;
    _Atomic uint64_t detected; /* blocks, by this process */
    _Atomic uint64_t delayed;  /* changes that have waited for a sync to open their files */
    _Atomic bool has_tables;
    _Atomic bool has_converted; /* some data since the last scan or scrub */
    bool is_leaving, has_crashed;
    struct fgroup fibers;
    struct job job; /* the scrub or scan */
    struct pacer pacer;

    pthread_mutex_t mutex; /* over the rest */
    struct fcond changed;
    struct map queue;   /* gfid: struct queued, oldest first */
    struct map idle;    /* the same for files that need not wait for further changes */
    struct map busy;    /* the same for files whose region maps wait for a sync */
    struct map bounds;  /* gfid: struct range_map, outside of which a doubted file is sound */
    struct map unfiled; /* struct bitrot_span, in the host's byte order: marks without room */
    struct progress progress;
    LIST_HEAD(, held) held; /* reads that wait for the heal daemon, newest first */
    struct fcond held_changed;
    uint64_t held_count;
    bool lacks_answers; /* none has asked since a read waited in vain */
    bool needs_scan;    /* files may be open or lack checksums that are not in the queue */
    bool is_scanning, is_closing;
    uint64_t stopped_s;   /* when this process last left a scrub unfinished */
    uint32_t comparisons; /* that this process has begun */
    uint32_t passed;      /* buckets, by the running scrub or scan */
};

static inline bool may_have_bad(const struct bitrot *bitrot)
{
    return bitrot->bad_notes != bitrot->bad_notes_cleared;
}

static inline uint64_t spans_up_to(uint64_t offset)
{
    return offset / SPAN_BYTES + (offset % SPAN_BYTES != 0);
}

/* --- handles.c: these block ------------------------------------------------------------------- */

/* -ENOENT: there is no such regular file. */
must_check int handle_open(const struct sums_home *home, const gfid_t *gfid, int flags);
/* Removes its tables if the file is gone. */
void table_prune_one(const struct sums_home *home, const gfid_t *gfid);
/* The same for the gfids that begin with this byte. */
void tables_prune(const struct sums_home *home, unsigned first_byte);

/* --- watched.c -------------------------------------------------------------------------------- */

/* One use of a regular file, with a lock on some of its blocks. Functions that need `fd` run
 * inside file_run, and say "on a worker". */
struct file {
    struct bitrot *bitrot;
    struct inode *inode;
    struct watched *state;
    struct block_lock lock;
    bool is_locked;
    int fd;
    struct stat st;
    bool was_written; /* its data or size has been repaired */
    bool is_growing;  /* by a write */
    bool has_synced;  /* to open it */
    bool leaves_late; /* the lock of some blocks does not store their late sums */
};

#define WHOLE_FILE 0, UINT64_MAX, false
#define NO_BLOCK UINT64_MAX - 1, UINT64_MAX, true /* excludes only the lock of the whole file */

/* Locks the blocks, with the state loaded. -ENOENT: it is no regular file, or gone. */
must_check int file_enter(struct file *file, uint64_t first, uint64_t end, bool is_shared);
void file_leave(struct file *file);
#define FILE_USE __attribute__((cleanup(file_leave))) struct file
static inline bool file_is_all_mine(const struct file *file)
{
    return file->lock.first == 0 && file->lock.end == UINT64_MAX && !file->lock.is_shared;
}

typedef int file_fn(struct file *file, void *arg);
/* Runs fn on a worker. */
must_check int file_run(struct file *file, file_fn *fn, void *arg);
/* The same on this worker, with a descriptor of the file. It may first read the state again. */
must_check int file_run_on(struct file *file, int fd, bool loads, file_fn *fn, void *arg);
/* Keeps its loaded state in memory, if that is cheap. */
void file_retain(const struct file *file);
/* Locks the whole file unless it is, reads its state again, and runs fn, which may be NULL. */
must_check int file_work(struct file *file, file_fn *fn, void *arg);
/* Locks the whole file if nobody uses it. Its state may not be loaded. */
must_check bool file_try_enter(struct file *file) nowait;
/* file_work, and the lock is released. */
must_check int inode_work(struct bitrot *bitrot, struct inode *inode, file_fn *fn, void *arg);
void watched_free(struct bitrot *bitrot, struct watched *watched) nowait;

/* --- sums.c: on a worker, and under the whole lock unless it says otherwise ------------------- */

must_check int state_load(struct file *file);
void tables_close(struct bitrot *bitrot, struct watched *state) nowait;
/* Stores it, and makes it the state's. */
must_check int anchor_store(struct file *file, struct sums_anchor anchor);
/* Removes all checksums, durably. */
must_check int anchor_drop(struct file *file);
/* Makes the openings of all files durable, on a file system that commits in order. */
must_check int journal_commit(struct sums_home *home);
/* The anchor is open, but perhaps not yet on disk. */
void opening_note(struct file *file) nowait;
/* Before a change. A file without checksums needs nothing. */
must_check int anchor_open(struct file *file, bool is_durable);
static inline bool file_is_open(const struct watched *state)
{
    return state->anchor.run != SUMS_RUN_CLOSED && state->durable_opening == state->openings;
}
/* No client has changed it since it was last synced, and no crash has. */
static inline bool file_is_at_rest(const struct watched *state)
{
    return !state->noted_ns && !state->changing && !state->is_doubted && !state->wrong_size;
}
/* Before its checksums change. */
static inline void unsynced_note(struct watched *state)
{
    if (!state->unsynced_ns)
        atomic_compare_exchange_strong(&state->unsynced_ns, &(uint64_t){ 0 }, env_now_ns());
}
/* Whether a sync would leave all its checksums right on the disk. */
static inline bool may_bound_doubt(const struct watched *state)
{
    return state->anchor.covered == SUMS_COVER_ALL && !state->anchor.is_inline &&
           !state->is_doubted;
}
/* After a failure that may have left checksums stale. It needs any lock. */
void file_doubt(struct file *file);
/* The same on a fiber, without a lock. */
void inode_doubt(struct bitrot *bitrot, struct inode *inode);
/* The same in memory alone. */
void state_doubt(struct bitrot *bitrot, struct watched *state, const gfid_t *gfid) nowait;
must_check int table_create(struct file *file);
/* Removes the tables that the anchor does not need. */
void tables_drop_unused(struct file *file);
/* These two need only the lock of their blocks, if the file has a table. The first then also runs
 * on a fiber. */
must_check int sums_put(struct file *file, uint64_t first, size_t count, const uint32_t *sums);
must_check int sums_zero(struct file *file, uint64_t first, uint64_t end);
/* Reserves the table's space for these blocks. It needs the whole lock unless there is a table. */
must_check int sums_reserve(struct file *file, uint64_t first, uint64_t end);
/* The first block in that range whose checksum says that it has data, or its end. Any lock. */
uint64_t sums_find(const struct watched *state, uint64_t first, uint64_t end);

/* --- damage.c --------------------------------------------------------------------------------- */

/* What is known of a block that has failed a check. */
enum block_mark {
    MARK_NONE = BLOCK_GOOD,
    MARK_DOUBTFUL = BLOCK_DOUBTFUL,
    MARK_BAD = BLOCK_BAD,
    MARK_UNREADABLE,
};

/* These run on a worker. Marks that cannot be stored are kept in memory. */
must_check int marks_get(struct file *file, uint64_t span, uint8_t ret_marks[SPAN_BLOCKS]);
must_check int marks_put(struct file *file, uint64_t span, const uint8_t marks[SPAN_BLOCKS],
                         bool is_durable);
must_check int marks_sync(struct file *file);
/* The first span from that one on that has marks, or UINT64_MAX. */
uint64_t marks_find(struct file *file, uint64_t span);
/* Lists the file as damaged. */
void damage_note(struct bitrot *bitrot, const gfid_t *gfid);
bool damage_is_noted(struct bitrot *bitrot, const gfid_t *gfid);
/* Appends struct bitrot_span for the first damaged spans of some files. Returns the number of
 * damaged files, including those that are only doubtful. */
must_check int damage_list(struct bitrot *bitrot, unsigned spans_each, struct writer *out,
                           unsigned *ret_doubtful);

/* --- examine.c -------------------------------------------------------------------------------- */

/* A span as the disk has it. */
struct examined {
    uint8_t data[SPAN_BYTES];    /* zeros beyond the file's size, and where it is unreadable */
    uint32_t bytes;              /* within that size */
    uint32_t unreadable, failed; /* a bit for each block */
    uint32_t found[SPAN_BLOCKS];
    struct block_report report[SPAN_BLOCKS];
    uint8_t marks[SPAN_BLOCKS];
};

/* Aligned for direct reads; to be freed. NULL: no memory. */
struct examined *examined_new(void) nowait;
/* Fills in data, bytes, unreadable and found. On a worker. */
void span_fetch(struct file *file, uint64_t span, struct examined *ret_span);
/* Gives each block its verdict, and updates the marks. On a worker, under the span's lock if the
 * file is open and has a table, and otherwise under the whole lock. */
must_check int span_examine(struct file *file, uint64_t span, struct examined *ret_span);
/* The same without a result, for those spans of the range that have marks. */
must_check int marks_review(struct file *file, uint64_t first_span, uint64_t end_span);
/* Lets those of its blocks fail that the other copies have proved wrong. */
void span_outvote(struct file *file, uint64_t span, uint32_t blocks, struct examined *examined);

/* --- compare.c -------------------------------------------------------------------------------- */

void comparing_begin_locked(struct bitrot *bitrot) nowait;
bool copies_need_comparing(struct bitrot *bitrot) nowait;
/* Serve BITROT_CHANGED and BITROT_DIGESTS. */
must_check int changed_serve(struct bitrot *bitrot, const struct ipc_args *in,
                             struct ipc_reply *out);
must_check int digests_serve(struct bitrot *bitrot, const struct ipc_args *in,
                             struct ipc_reply *out);

/* --- convert.c: on a worker, under the whole lock --------------------------------------------- */

/* Whether some blocks are still to get checksums. */
bool file_needs_sums(const struct file *file) nowait;
/* Gives the next few spans checksums. */
must_check int file_convert(struct file *file, void *unused);
/* Before a change of these bytes; the lock of their spans suffices unless it truncates. */
must_check int old_sums_release(struct file *file, const struct extent *extent);

/* --- change.c --------------------------------------------------------------------------------- */

/* Runs an operation that changes those bytes. */
must_check int written_serve(struct bitrot *bitrot, struct call *call, enum fop op,
                             const void *args, void *reply, const struct written *written);
fop_fsync_fn bitrot_fsync;

/* --- open_ahead.c ----------------------------------------------------------------------------- */

fop_xattrop_fn bitrot_xattrop;
/* Serve COMMIT_MARKS and BITROT_OPEN. */
must_check int commit_serve(struct bitrot *bitrot);
must_check int open_serve(struct bitrot *bitrot, const struct ipc_args *in);

/* --- verify.c --------------------------------------------------------------------------------- */

struct verifier {
    struct bitrot *bitrot;
    struct inode *inode;
    bool is_direct;
    uint64_t next, end; /* spans */
    uint64_t bytes;     /* that the last step has read */
    bool has_failed;    /* some block */
    void *buffer;       /* to be freed */
    uint32_t *failed;   /* may be NULL; a mask of blocks for each span, the last one first */
};

/* Checks the next few spans that are not holes. */
must_check int verifier_step(struct verifier *verifier);
/* -EIO: a span in that range has a block that has failed. */
must_check int range_verify(struct bitrot *bitrot, struct inode *inode, uint64_t offset,
                            uint64_t bytes);
fop_readv_fn bitrot_readv;
fop_rchecksum_fn bitrot_rchecksum;
fop_lookup_fn bitrot_lookup;

/* --- held.c ----------------------------------------------------------------------------------- */

/* Replaces these bytes of one span by what the set has there. -EIO: it has not said. */
must_check int held_read_await(struct bitrot *bitrot, struct call *call, const gfid_t *gfid,
                               uint64_t offset, size_t bytes, uint8_t *data);
must_check int held_reads_serve(struct bitrot *bitrot, const struct ipc_args *in,
                                struct ipc_reply *out);

/* --- holes.c, size.c -------------------------------------------------------------------------- */

fop_seek_fn bitrot_seek;
/* If the disk has changed the file's size, puts the right one into the attributes. */
enum wrong_size size_correct(struct bitrot *bitrot, struct inode *inode, struct iatt *stat);
/* The same for a successful reply. Unless it loads, it may look only at files in memory. */
enum wrong_size reply_correct(struct bitrot *bitrot, enum fop op, void *reply, bool loads);
/* Gives the file that size again. On a worker, under the whole lock. */
must_check int size_restore(struct file *file, void *unused);
fop_readdirp_fn bitrot_readdirp;

/* --- lend.c ----------------------------------------------------------------------------------- */

extern const struct lease_ops bitrot_lease_ops;
unsigned bitrot_bypass(struct xlator *xl, struct inode *inode, struct xlator **child) nowait;

/* --- repair.c --------------------------------------------------------------------------------- */

/* Lets fn write to the file, and syncs it. Its times and capabilities stay. On a worker. */
typedef int mend_fn(int fd, const void *arg);
must_check int file_mend(struct file *file, mend_fn *fn, const void *arg);
/* Serves BITROT_REPAIR, BITROT_RESTORE_SIZE and BITROT_SPOIL. */
must_check int repair_serve(struct bitrot *bitrot, const struct ipc_args *in,
                            struct ipc_reply *out);

/* --- foreign.c: GlusterFS's xattrs ------------------------------------------------------------ */

/* GlusterFS changes files without removing our checksums, so each of its stays gives the brick a
 * new salt. Until that is saved, the continuity file must not be written. Both block. */
must_check int salt_find(struct sums_home *home);
must_check int salt_save(struct sums_home *home);
/* The rest run on a worker. The first takes over a verdict that the file is bad. */
must_check int foreign_adopt(struct file *file);
/* 0: it does not match its signature. That counts only if the xattrs are still there afterwards. */
must_check int foreign_verify(struct bitrot *bitrot, const gfid_t *gfid);
must_check int foreign_remove(struct file *file, bool is_bad);

/* --- bounds.c: the part of a doubted file that its pass must read ----------------------------- */

/* The file has been found open in that run, which has ended. On a worker. */
void bounds_find(struct file *file, uint64_t run);
/* From now on, all of it is in doubt, or none. */
void bounds_drop(struct bitrot *bitrot, const gfid_t *gfid) nowait;
void bounds_clear(struct bitrot *bitrot) nowait;
/* Moves the verifier to the next such part from its position on, up to that span. */
void bounds_next(struct verifier *verifier, uint64_t end) nowait;

/* --- closer.c --------------------------------------------------------------------------------- */

struct queued {
    uint64_t queued_ns, written_ns;
};

/* is_idle: it need not wait for further changes. */
void closer_note(struct bitrot *bitrot, const gfid_t *gfid, bool is_idle) nowait;
/* The file's data and checksums are to be synced, although it is still being changed. */
void closer_note_busy(struct bitrot *bitrot, const gfid_t *gfid) nowait;
fiber_fn closer_run;

/* --- pass.c ----------------------------------------------------------------------------------- */

enum pass_flags {
    PASS_VERIFIES = 1, /* otherwise only a doubted file is checked */
    PASS_IS_THROTTLED = 2,
};

/* Gives a file the checksums that it lacks, and ends its doubt. -ECANCELED: the brick stops. */
must_check int file_pass(struct bitrot *bitrot, const gfid_t *gfid, unsigned flags);

/* --- scrubber.c ------------------------------------------------------------------------------- */

/* Both block. */
void progress_doubt_locked(struct progress *progress) nowait;
must_check int progress_open(struct bitrot *bitrot);
void progress_close(struct bitrot *bitrot);
/* Counts blocks that the disk has returned wrongly, or not at all. On a worker. */
void progress_note_bad(struct bitrot *bitrot, unsigned blocks);
void progress_save(struct bitrot *bitrot);
/* Begins a scrub unless one is running, and saves that. */
void scrub_request(struct bitrot *bitrot);
/* Whether a scrub has ended within a day, and nothing has gone unchecked since it began. */
bool scrub_is_fresh(struct bitrot *bitrot) nowait;
/* After a piece of work: yields to applications, and rests while paused. false: the brick stops. */
must_check bool sweep_pace(struct bitrot *bitrot, uint64_t bytes, bool may_pause);
void scan_request(struct bitrot *bitrot) nowait;
/* Whether a scan or a scrub is under way, or about to be. */
bool sweep_is_running(struct bitrot *bitrot) nowait;
fiber_fn scrubber_run;
