/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file's block checksums on the brick's disk (docs/spec/mortar-bitrot.md).
 *
 * Each block has a slot: a state in its two low bits, and a checksum above them. A slot is never
 * SIGNED for bytes that a crash may have replaced or lost: data is synced before it is signed, and
 * the slots are synced before their data changes. */
#pragma once

#include "brick/sums_format.h"
#include "core/env.h"
#include "fop/bitrot.h"

enum {
    CHUNK_BLOCKS = 32,  /* are read, hashed and looked up together */
    SCAN_BLOCKS = 1024, /* the most that sums_get reads */
    CHUNK_BYTES = CHUNK_BLOCKS * BITROT_BLOCK_BYTES,
};

/* A table's header has room for the numbers of these blocks. */
#define REMOVABLE_BLOCKS_MAX (UINT64_C(1) << 31)

static inline uint64_t blocks_up_to(uint64_t offset)
{
    return offset / BITROT_BLOCK_BYTES + (offset % BITROT_BLOCK_BYTES != 0);
}

/* What all files of a brick share. */
struct sums_home {
    int root;        /* of the brick */
    _Atomic int dir; /* .glusterfs/mortar/bitrot.GENERATION; -ENOSPC until there is room for it */
    uint32_t generation;
    uint64_t salt; /* changes when GlusterFS has served the brick */
    bool is_salt_unsaved;
    bool avoids_direct_reads;
    uint64_t run;          /* changes when unsynced writes may have been lost */
    _Atomic unsigned open; /* descriptors of tables */
};

/* GlusterFS's signatures hold only if bitrot detection has stayed on since it made them. */
static inline bool believes_foreign(const struct sums_home *home)
{
    return home->generation == 0;
}

/* Blocks that an operation is emptying. A truncation has the end UINT64_MAX. */
struct removal {
    uint64_t first, end;
};

struct sums {
    enum sums_kind kind;
    uint64_t value;         /* the slot, or the token of the table */
    int fd;                 /* the table */
    uint64_t length;        /* of the table, in slots */
    uint64_t zeros_end;     /* before it, slots that are not stored are signed zeros */
    struct removal removal; /* end 0: none is in progress */
    bool is_read_only;      /* the disk was, when the table was opened */
    bool is_void;           /* and so it could not be reset: only its bad slots count */
    bool has_size;          /* false: it may have changed since the signer came by */
    uint64_t size;          /* that the file must have; or 0 */
    bool has_wrong_size;
    uint64_t wrong_first; /* the first block that it affects */
    /* While it is wrong by too many blocks to mark: those that count as bad without a mark. */
    uint64_t unmarked_first, unmarked_end;
};

static inline bool has_unmarked(const struct sums *sums)
{
    return sums->unmarked_first < sums->unmarked_end;
}

/* A regular file on the brick with its checksums. Functions that take one block, and their caller
 * excludes all other users of the sums. */
struct backing {
    struct sums_home *home;
    struct sums *sums;
    gfid_t gfid;
    int fd;
    struct stat st;
    bool was_reset;   /* a crash had voided its checksums */
    bool has_foreign; /* GlusterFS's xattrs */
    bool needs_sync;  /* slots have lost their checksums, which is not on disk yet */
    bool was_written; /* its data or size has been repaired */
};

/* -ENOENT: there is no such regular file. Blocks. */
must_check int handle_open(const struct sums_home *home, const gfid_t *gfid, int flags);
/* Opens the file and reads its sums again. */
must_check int backing_open(struct backing *backing);
void backing_close(struct backing *backing);
void sums_forget(struct sums_home *home, struct sums *sums) nowait;

/* These two need only a shared lock, and may run on a fiber. The first returns how many of the
 * slots lie within the table's length. The second may only turn SETTLING into UNSIGNED. */
must_check int sums_get(const struct sums *sums, uint64_t first, unsigned count, uint64_t *slots);
must_check int sums_touch(const struct sums *sums, uint64_t first, unsigned count,
                          const uint64_t *slots);
/* For a loop over the slots: the first block from that one on whose slot may be stored, or the
 * table's length. It too needs only a shared lock. */
uint64_t sums_skip(const struct sums *sums, uint64_t block);

/* Before SIGNED is put, the data must be synced. */
must_check int sums_put(struct backing *backing, uint64_t first, unsigned count,
                        const uint64_t *slots);
/* Signs the blocks that have no stored slot, from first to before end. They must be holes. -EAGAIN:
 * an earlier block has no slot. */
must_check int sums_sign_holes(struct backing *backing, uint64_t first, uint64_t end);
/* Undoes that durably, from that block on. */
must_check int sums_unsign_holes(struct backing *backing, uint64_t first);
/* Makes all slots of a table UNSIGNED, from that block on. */
must_check int sums_cut(struct backing *backing, uint64_t first);
/* Drops the UNSIGNED slots at the end of the table, from that block on. */
void sums_trim(struct sums *sums, uint64_t first);
must_check int sums_sync(const struct backing *backing);
/* Stores which blocks are being emptied, and syncs the table. */
must_check int sums_announce(struct backing *backing, struct removal removal);
/* Records the file's present size, after syncing it. */
must_check int sums_record_size(struct backing *backing);
/* Durably, so that the size may change. */
must_check int sums_forget_size(struct backing *backing);
/* Removes all checksums, durably. */
must_check int sums_drop(struct backing *backing);
/* Removes its table if the file is gone. */
void table_prune_one(const struct sums_home *home, const gfid_t *gfid);
/* Removes the tables of files that are gone, of the gfids that begin with this byte. */
void tables_prune(const struct sums_home *home, unsigned first_byte);
