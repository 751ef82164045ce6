/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of features/trash-keeper share. */
#pragma once

#include <jansson.h>

#include "core/map.h"
#include "core/sync.h"
#include "xlators/features/trash/io.h"

struct trash_keeper {
    /* Live options. */
    _Atomic uint64_t age_max_ns;
    _Atomic bool is_read_only;

    struct trash_io io;
    struct fgroup fibers;
    _Atomic bool is_stopping;
    _Atomic unsigned restores; /* expiry yields to them */

    /* The expiry's own. */
    struct map usages; /* by the gfid of a batch */
    int64_t listed_s;  /* when it last listed the batches */

    pthread_mutex_t mutex; /* the rest */
    struct fcond changed;
    bool is_woken;
    char dir_name[NAME_MAX + 1];
    char *own_bricks;
    struct option_amount size_max;
    struct map jobs; /* struct trash_job by its id */
};

/* --- scan.c: reads the trash ------------------------------------------------------------------ */

struct trash_folder { /* a batch's directory */
    gfid_t bin, gfid;
    struct trash_batch batch;
    uint32_t uid;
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
    uint32_t uid;
    uint64_t serial, size, used_bytes;
    struct iatt_time time;         /* of the deletion */
    struct iatt_time series_began; /* of a directory: see series.c; or 0 */
    struct iatt_time latest;       /* the deletion was no later, even if `time` is too early */
    struct iatt_time born;         /* of a mirror */
    int64_t written_s;
};

struct trash_scan {
    struct trash_keeper *keeper;
    const char *path;        /* what to find */
    bool is_shallow;         /* nothing below it */
    _Atomic uint64_t *steps; /* or NULL */
    struct trash_entry *entries;
    size_t count;
};
void trash_scan_fini(struct trash_scan *scan) nowait;
#define TRASH_SCAN __attribute__((cleanup(trash_scan_fini))) struct trash_scan

/* The oldest first. Free the list, also after a failure. */
must_check int trash_folders_list(struct trash_keeper *keeper, struct trash_folder **ret_folders,
                                  size_t *ret_count);
must_check int trash_scan_folder(struct trash_scan *scan, const struct trash_folder *folder);
/* Of all batches: sorted by path, and then the newest first. */
must_check int trash_scan_all(struct trash_scan *scan);
/* Counts a step. -ECANCELED: the keeper stops. */
must_check int trash_scan_step(const struct trash_scan *scan) nowait;
/* Removes the mirrors that are empty, and reorders the entries. */
void trash_scan_prune(struct trash_scan *scan);

/* --- job.c: the commands ---------------------------------------------------------------------- */

struct trash_job {
    struct trash_keeper *keeper;
    json_t *request;
    char *path, *destination;
    int64_t since_s;
    _Atomic uint64_t steps;
    uint64_t ended_ns; /* 0: it runs, and owns the results */
    int ret;
    uint64_t count, bytes, failures, bare_directories, earlier;
    json_t *rows;
    size_t row_bytes;
};

must_check int trash_job_start(struct trash_keeper *keeper, const json_t *request, json_t *answer);
must_check int trash_job_poll(struct trash_keeper *keeper, const json_t *request, json_t *answer);
void trash_job_fini(void *job) nowait;
bool trash_job_covers(const struct trash_job *job, const struct trash_entry *entry) nowait;
/* Counts an entry as done, or reports its failure. */
void trash_job_note(struct trash_job *job, const struct trash_entry *entry, int ret) nowait;

/* restore.c */
must_check int trash_restore(struct trash_job *job, const struct trash_scan *scan);

/* expiry.c */
void trash_expiry_init(struct trash_keeper *keeper) nowait;
must_check int trash_expire(struct trash_keeper *keeper);
bool trash_expiry_is_urgent(struct trash_keeper *keeper);
