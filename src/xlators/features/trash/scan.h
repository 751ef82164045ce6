/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the batches of the trash, and their entries. */
#pragma once

#include "xlators/features/trash/locks.h"

struct trash_folder { /* a batch's directory */
    gfid_t bin, gfid;
    struct trash_batch batch;
    uint32_t uid;
    int64_t born_s;          /* batch.began_s; a sweep corrects it for wrong clocks and downtime */
    uint64_t bytes, entries; /* once a sweep has measured it */
    bool is_skipped;         /* by trash_sweep_read */
};

enum trash_kind {
    TRASH_FILE,
    TRASH_DIRECTORY, /* a record */
    TRASH_LINK,      /* a record */
    TRASH_DAMAGED,   /* a record that cannot be read */
    TRASH_MIRROR,
};

struct trash_entry {
    enum trash_kind kind;
    char *path; /* where it was; "" is the root */
    char *name; /* in `parent` */
    gfid_t parent, gfid;
    gfid_t former;       /* of a record: what was removed */
    uint32_t uid, owner; /* who has deleted it, and whose it was */
    uint64_t serial, size, used_bytes;
    struct iatt_time time;         /* of the deletion */
    struct iatt_time series_began; /* of a directory: see series.c; or 0 */
    struct iatt_time latest;       /* the deletion was no later, even if `time` is too early */
    struct iatt_time born;         /* of a mirror */
    struct iatt_time written;
    int64_t clock_error_s; /* of its client, as far as trash_scan_all can tell */
};

/* What it counts for in STATFS. A snapshot keeps the blocks of what was written before it. */
static inline uint64_t trash_entry_free_bytes(const struct trash_entry *entry, int64_t snapshot_s)
{
    return entry->kind == TRASH_FILE && (!snapshot_s || entry->written.sec > snapshot_s)
               ? entry->used_bytes
               : 0;
}

struct trash_scan {
    const struct trash_io *io;
    const char *path;        /* what to find */
    bool is_shallow;         /* nothing below it */
    _Atomic uint64_t *steps; /* or NULL */
    struct trash_lock *lock; /* of a restore, or NULL */
    struct trash_entry *entries;
    size_t count;
};
void trash_scan_fini(struct trash_scan *scan) nowait;
#define TRASH_SCAN __attribute__((cleanup(trash_scan_fini))) struct trash_scan

/* The oldest first. Free the list, also after a failure. */
must_check int trash_folders_list(const struct trash_io *io, struct trash_folder **ret_folders,
                                  size_t *ret_count);
void trash_folders_sort(struct trash_folder *folders, size_t count) nowait;
must_check int trash_scan_folder(struct trash_scan *scan, const struct trash_folder *folder);
/* Of all batches: sorted by path, and then the newest first. */
must_check int trash_scan_all(struct trash_scan *scan);
/* Counts a step, and takes or renews the lock. -ECANCELED: the keeper stops. */
must_check int trash_scan_step(const struct trash_scan *scan);
/* Removes the mirrors that are empty, and reorders the entries. */
void trash_scan_prune(struct trash_scan *scan);
