/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/disperse stores on bricks (docs/spec/disk.md 5.1), and its protocol with
 * features/undo (docs/spec/mortar-disperse.md). */
#pragma once

#include "core/dict.h"
#include "fop/keys.h"

#define FRAGMENT_PREFIX "trusted.ec."
#define FRAGMENT_CONFIG_XATTR FRAGMENT_PREFIX "config"
#define FRAGMENT_SIZE_XATTR FRAGMENT_PREFIX "size"
#define FRAGMENT_VERSION_XATTR FRAGMENT_PREFIX "version"
#define FRAGMENT_DIRTY_XATTR FRAGMENT_PREFIX "dirty"

/* In a file's data version: the fragment is being rebuilt. It takes changes and serves no read. */
#define VERSION_HEALING (UINT64_C(1) << 62)

/* A data version rises by at least this much when bricks change a fragment by themselves, to roll
 * it back or to cut it, and when a brick is left behind. Otherwise it rises by less. */
#define VERSION_JUMP_MIN (UINT64_C(1) << 24)

/* Units of the dirty mark. GlusterFS counts in ones, and takes any other value for "needs heal". */
#define DIRTY_PENDING (UINT64_C(1) << 20) /* some brick is stale */
#define DIRTY_DEEP (UINT64_C(1) << 32)    /* of a directory: anything below it may be stale */
#define DIRTY_OUTDATED DIRTY_DEEP /* of a file: its brick was restored, and another is ahead */
#define DIRTY_RUNNING (UINT64_C(1) << 40) /* a burst is open, or was interrupted */

#define LINK_UNSYNCED_NS (60 * NS_PER_S) /* file systems commit their journals sooner */

enum {
    XATTROP_ADD_64 = 1,
    XATTROP_GET_AND_SET = 4,
    UNDO_NUMBER_MAX = 1 << 16,
    UNDO_RANGE_BYTES_MAX = 1 << 20,
};

enum undo_step {
    UNDO_QUERY = 1, /* STAT, XATTROP: also report the log */
    UNDO_READ,      /* READ: the caller knows about logs; number 1: as before the log */
    UNDO_CHANGE,    /* WRITE, DISCARD, TRUNCATE, FTRUNCATE: log it under its number */
    UNDO_PREPARE,   /* FSYNC: undo what follows the number, sync, and log the next version */
    UNDO_COMMIT,    /* XATTROP: first store that version and drop the log */
};

/* Versions are without VERSION_HEALING, and sizes are those of the whole file. */
struct undo_request {
    uint64_t step;
    uint64_t data_bricks;
    uint64_t version, base_size; /* where the log starts */
    uint64_t number;
    uint64_t size;         /* UNDO_CHANGE: after it */
    uint64_t next_version; /* UNDO_PREPARE, UNDO_COMMIT */
};

struct undo_report {
    uint64_t has_log;
    uint64_t is_live; /* the brick's host has not rebooted since the log began */
    uint64_t base_size;
    uint64_t intact;                  /* the changes up to this number are complete */
    uint64_t next_version, next_size; /* prepared; version 0: none */
};

/* A step of a data version that no other history of the file is likely to have taken. */
uint64_t version_jump(void) nowait;
/* The version at which a migration's target starts. It is above those of the file's earlier stays
 * in the set, which a brick that was away may still have. */
uint64_t version_on_arrival(uint64_t version) nowait;
/* The length of each fragment of a file. */
uint64_t fragment_length(uint64_t size, uint64_t data_bricks) nowait;

/* An array of 64-bit words, big-endian in the dictionary. Creates *dict if it is NULL. */
must_check int words_put(struct dict **dict, const char *key, const void *words, size_t bytes)
    nowait;
/* -ENODATA and -EBADMSG leave zeros. */
int words_get(const struct dict *dict, const char *key, void *ret_words, size_t bytes) nowait;
/* -ENODATA: there is none. -EINVAL: it is malformed. */
must_check int undo_request_get(const struct dict *xdata, struct undo_request *ret_request) nowait;
