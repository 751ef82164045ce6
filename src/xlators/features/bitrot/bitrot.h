/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state that the files of features/bitrot-stub share. */
#pragma once

#include "core/map.h"
#include "core/sync.h"
#include "graph/census.h"
#include "graph/written.h"
#include "job/job.h"
#include "job/pacer.h"
#include "xlators/features/bitrot/sums.h"

struct json_t;

enum removal_outcome {
    REMOVAL_INTERRUPTED,
    REMOVAL_FAILED,
    REMOVAL_DONE,
};

/* In an inode's slot. Writes hold the lock shared, so no slot changes under them. */
struct watched {
    struct frwlock lock;
    struct sums sums;
    bool has_foreign;
    enum removal_outcome outcome; /* of sums.removal */
    struct fmutex syncing;
    _Atomic bool is_synced;    /* no slot that has lost its checksum still has it on disk */
    _Atomic uint64_t noted_ns; /* when the signer was last told of a write */
};

/* What outlives the process, as big-endian words. */
struct progress {
    uint64_t run;
    uint64_t is_signed;            /* the last process left nothing to be signed */
    uint64_t is_scrubbing;         /* otherwise the next two are of the last scrub */
    uint64_t scrubbed, skipped;    /* files */
    uint64_t began_s, ended_s;     /* of the running or last scrub; ended_s of the last, or 0 */
    uint64_t duration_s, repaired; /* of the last scrub; blocks ever */
    gfid_t last;                   /* that the running scrub has finished */
    uint64_t doubted_s;   /* when it last failed to check a file, or to record a bad block */
    uint64_t scan_bucket; /* where the next scan begins */
};

struct bitrot {
    bool is_on;
    char *brick;
    int64_t generation;
    _Atomic int64_t signing_s, period_s, load_percent;
    _Atomic bool is_paused;

    struct xlator *xl;
    struct census *census;
    _Atomic bool is_inserted; /* every write passes through it */
    struct sums_home home;
    _Atomic int bad_dir;                /* an empty file for each file with bad blocks */
    _Atomic uint64_t bad_notes;         /* counts additions to bad_dir, from 1 */
    _Atomic uint64_t bad_notes_cleared; /* its value when bad_dir was last found empty */
    _Atomic bool is_stopping;
    _Atomic uint64_t detected; /* blocks, by this process */
    _Atomic unsigned puts;     /* in progress */
    _Atomic bool has_large_tables;
    bool is_leaving;
    struct fmutex signing; /* held from marking blocks SETTLING until they are SIGNED */
    struct fgroup fibers;
    struct job job; /* the scrub or scan */
    struct pacer pacer;

    pthread_mutex_t mutex; /* over the rest */
    struct fcond changed;
    struct map queue;      /* gfid: struct queued, oldest first */
    struct map unfiled;    /* gfids of damaged files for which bad_dir had no room */
    struct map unrecorded; /* gfid: a bad block whose slot could not be changed */
    struct map stash;      /* struct bitrot_block, in the host's byte order: struct stashed */
    struct progress progress;
    bool needs_scan; /* files may be unsigned that are not in the queue */
    bool is_scanning, is_signing;
    uint64_t stopped_s; /* when this process last left a scrub unfinished */
    uint32_t passed;    /* buckets, by the running scrub or scan */
};

static inline bool may_have_bad(const struct bitrot *bitrot)
{
    return bitrot->bad_notes != bitrot->bad_notes_cleared;
}

/* --- watched.c -------------------------------------------------------------------------------- */

typedef int backing_fn(struct bitrot *bitrot, struct backing *backing, void *arg);
/* Runs fn on a worker, with the file locked and its sums read again. fn may be NULL. -ENOENT: it is
 * no regular file, or gone. */
must_check int watched_run(struct bitrot *bitrot, struct inode *inode, backing_fn *fn, void *arg);
/* The same for a caller that holds the lock exclusively. */
must_check int watched_run_locked(struct bitrot *bitrot, struct inode *inode,
                                  struct watched *watched, backing_fn *fn, void *arg);
/* Before a write, under its lock. Writes that come together share one sync. */
must_check int watched_sync(struct bitrot *bitrot, struct inode *inode, struct watched *watched);
/* Takes the shared lock with the sums known. After -ENOENT it holds nothing. */
must_check int watched_enter(struct bitrot *bitrot, struct inode *inode,
                             struct watched **ret_watched);
must_check int watched_enter_exclusive(struct bitrot *bitrot, struct inode *inode,
                                       struct watched **ret_watched);
void watched_leave(struct bitrot *bitrot, struct watched *watched);
/* sums_get under that lock. */
must_check int watched_slots(struct bitrot *bitrot, struct inode *inode, uint64_t first,
                             unsigned count, uint64_t *slots);
void watched_free(struct bitrot *bitrot, struct watched *watched) nowait;

/* --- damage.c --------------------------------------------------------------------------------- */

/* Reads a block that has a checksum, and makes its slot SIGNED or BAD. Returns 0, or -EIO if it is
 * bad. */
must_check int block_judge(struct bitrot *bitrot, struct backing *backing, uint64_t block);
/* Only compares. -EREMOTEIO: the disk cannot read it. Blocks. */
must_check int block_compare(int fd, uint64_t block, uint64_t slot);
/* block_judge on a fiber, for a block that has failed a check without the lock. -EIO: it is bad. */
must_check int block_recheck(struct bitrot *bitrot, struct inode *inode, uint64_t block);
/* Lists the file as damaged. Blocks. */
void damage_note(struct bitrot *bitrot, const gfid_t *gfid);
/* A bad block of the file whose slot does not say so, or UINT64_MAX. */
uint64_t damage_unrecorded(struct bitrot *bitrot, const gfid_t *gfid) nowait;
/* false: it certainly has no block that is known to be bad. Blocks. */
bool damage_is_noted(struct bitrot *bitrot, const gfid_t *gfid);
/* Marks all blocks bad. */
must_check int file_condemn(struct bitrot *bitrot, struct backing *backing);
/* Appends struct bitrot_block for the first bad blocks of the first files. Returns the number of
 * damaged files. */
struct writer;
must_check int damage_list(struct bitrot *bitrot, unsigned blocks_each, struct writer *out);

/* --- repair.c --------------------------------------------------------------------------------- */

must_check int slots_clear_from(struct backing *backing, uint64_t first);
/* Lets fn write to the file, and syncs it. Its times and capabilities stay. Blocks. */
typedef int mend_fn(int fd, const struct backing *backing, const void *arg);
must_check int backing_mend(struct backing *backing, mend_fn *fn, const void *arg);
/* Serves BITROT_RESTORE_SIZE. */
must_check int damage_restore_size(struct bitrot *bitrot, const struct dict *request,
                                   struct ipc_reply *out);
must_check int damage_repair(struct bitrot *bitrot, const struct dict *request,
                             struct ipc_reply *out);

/* --- splice.c --------------------------------------------------------------------------------- */

/* Looks for a mixture of the stored block and another copy that matches the slot's checksum.
 * Returns a whole block, which is the caller's, or NULL. Blocks. */
void *block_splice(int fd, uint64_t block, uint64_t slot, const void *other, size_t bytes);

/* --- verify.c --------------------------------------------------------------------------------- */

struct chunk {
    int fd;
    uint64_t first;
    uint64_t wanted;              /* a bit for each block to be read */
    void *room;                   /* page-aligned, for those blocks; NULL: it is allocated */
    uint64_t found[CHUNK_BLOCKS]; /* their slots; UNSIGNED where the disk fails */
};
void chunk_hash(void *chunk); /* for hop */
/* Checks the blocks of one chunk that have checksums. Returns how many it read, or -EIO if one is
 * bad, after it has checked all. */
must_check int chunk_verify(struct bitrot *bitrot, struct inode *inode, int fd, uint64_t first,
                            unsigned count);
must_check int range_verify(struct bitrot *bitrot, struct inode *inode, uint64_t offset,
                            uint64_t bytes);
fop_readv_fn bitrot_readv;
fop_lookup_fn bitrot_lookup;

/* --- missing.c -------------------------------------------------------------------------------- */

/* If the disk has cut the file short, raises its size to the end of the last lost block, and
 * returns true. */
bool size_cover_missing(struct bitrot *bitrot, struct iatt *stat);
/* The same for the attributes in a successful reply. */
void reply_cover_missing(struct bitrot *bitrot, enum fop op, void *reply);
/* For a file that ends there on the disk. 1: later blocks are lost. */
must_check int is_cut_after(struct bitrot *bitrot, struct inode *inode, uint64_t end);
/* STAT and FSTAT. */
must_check int bitrot_stat(struct bitrot *bitrot, struct call *call, enum fop op, const void *args,
                           void *reply);
fop_seek_fn bitrot_seek;
fop_readdirp_fn bitrot_readdirp;

/* --- size.c ----------------------------------------------------------------------------------- */

/* If the file does not have its recorded size, marks the blocks in between bad. Blocks. */
must_check int size_judge(struct bitrot *bitrot, struct backing *backing);
/* Whether a wrong size makes the block bad, whatever its checksum says. */
bool size_spoils(const struct backing *backing, uint64_t block) nowait;
/* Gives the file its recorded size again; lost blocks stay bad. Sets a bool if it may have changed
 * the file. Blocks. */
must_check int size_restore(struct bitrot *bitrot, struct backing *backing, void *ret_is_restored);
/* Lets the size change. If blocks are left unmarked, only a truncation to cut_at that removes all
 * of them may do that; UINT64_MAX stands for any other change. Blocks. */
must_check int size_release(struct backing *backing, uint64_t cut_at);
/* Whether the file has a wrong size that affects bytes before that offset. */
bool size_is_wrong_before(struct bitrot *bitrot, struct inode *inode, uint64_t end);
/* 0: none is known. */
uint64_t size_recorded(struct bitrot *bitrot, struct inode *inode);
/* size_judge on a fiber, for a size that was seen in that range. 1: slots may have changed. */
must_check int size_check(struct bitrot *bitrot, struct inode *inode, uint64_t least,
                          uint64_t most);

/* --- slots.c: loops over the slots of an extent ----------------------------------------------- */

/* Reaching the end of the file is not enough: the disk may have cut off the rest of the block. */
static inline bool covers(const struct extent *extent, uint64_t block)
{
    const uint64_t start = block * BITROT_BLOCK_BYTES;

    return extent->start <= start && extent->end >= start + BITROT_BLOCK_BYTES;
}

/* The start of the chunk after that one. Only an extent that is too long for a WRITE skips the
 * signed holes. */
uint64_t chunk_next(const struct sums *sums, const struct extent *extent, uint64_t first);
/* Replaces each slot. Returns 1 if one that was or is bad has changed. Blocks. */
typedef uint64_t slot_edit_fn(uint64_t slot, bool is_covered, const void *arg);
must_check int slots_edit(struct backing *backing, const struct extent *extent, slot_edit_fn *edit,
                          const void *arg);
/* Reads the signed blocks that the extent covers from the disk, and calls fn for those that differ.
 * found: their slot. Blocks. */
typedef int mismatch_fn(struct bitrot *bitrot, struct backing *backing, uint64_t block,
                        uint64_t found);
must_check int slots_compare(struct bitrot *bitrot, struct backing *backing,
                             const struct extent *extent, mismatch_fn *fn);

/* --- removal.c -------------------------------------------------------------------------------- */

/* The blocks that an operation empties, if they are too many to be read first. Else end is 0. */
struct removal removal_of_extent(const struct sums *sums, const struct extent *extent) nowait;
/* Whether an unfinished removal explains that the block is empty. Blocks. */
bool removal_explains(const struct backing *backing, uint64_t block);
/* Gives the blocks of sums.removal the slots that fit what has become of them. Blocks. */
must_check int removal_finish(struct bitrot *bitrot, struct backing *backing,
                              enum removal_outcome outcome);

/* --- stash.c ---------------------------------------------------------------------------------- */

struct stashed {
    uint64_t slot, found; /* of the right data, and of the damaged data */
    uint64_t until_ns;
};

/* Both block. The second acts on the blocks that have their damaged data again. */
void stash_save(struct bitrot *bitrot, const struct backing *backing, const struct extent *extent);
must_check int stash_restore(struct bitrot *bitrot, struct backing *backing, void *extent);

/* --- unsign.c --------------------------------------------------------------------------------- */

/* Runs an operation that changes those bytes. */
must_check int written_serve(struct bitrot *bitrot, struct call *call, enum fop op,
                             const void *args, void *reply, struct written *written);

/* --- foreign.c: GlusterFS's xattrs ------------------------------------------------------------ */

/* GlusterFS changes files without removing our checksums, so each of its stays gives the brick a
 * new salt. Until that is saved, the continuity file must not be written. Both block. */
must_check int salt_find(struct sums_home *home);
must_check int salt_save(struct sums_home *home);
/* All three block. The first takes over a verdict that the file is bad. */
must_check int foreign_adopt(struct bitrot *bitrot, struct backing *backing);
/* 0: it does not match its signature. That counts only if the xattrs are still there afterwards. */
must_check int foreign_verify(struct bitrot *bitrot, const gfid_t *gfid);
must_check int foreign_remove(struct bitrot *bitrot, struct backing *backing, bool is_bad);

/* --- signer.c --------------------------------------------------------------------------------- */

struct queued {
    uint64_t queued_ns, written_ns;
};

void signer_note(struct bitrot *bitrot, const gfid_t *gfid) nowait;
fiber_fn signer_run;

/* --- pass.c ----------------------------------------------------------------------------------- */

enum pass_flags {
    PASS_SIGNS_ALL = 1, /* otherwise only blocks that have been SETTLING */
    PASS_VERIFIES = 2,
    PASS_IS_THROTTLED = 4,
};

/* Goes through one file. Returns 1 if it has left blocks unsigned. -ECANCELED: the brick stops. */
must_check int file_pass(struct bitrot *bitrot, const gfid_t *gfid, unsigned flags);

/* --- scrubber.c ------------------------------------------------------------------------------- */

/* Both block. */
void progress_doubt_locked(struct progress *progress) nowait;
must_check int progress_open(struct bitrot *bitrot);
void progress_close(struct bitrot *bitrot);
/* Begins a scrub unless one is running, and saves that. */
void scrub_request(struct bitrot *bitrot);
/* Whether a scrub has ended within a day, and nothing has gone unchecked since it began. */
bool scrub_is_fresh(struct bitrot *bitrot) nowait;
/* After a piece of work: rests for scrub-load, and while paused. false: the brick stops. */
must_check bool sweep_pace(struct bitrot *bitrot, bool may_pause);
fiber_fn scrubber_run;
