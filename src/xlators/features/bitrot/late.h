/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The checksums of overwrites wait in memory for a moment, and one worker stores many of them.
 *
 *     if (late_admits(file, first, end))
 *         ... write the data ...
 *         is_kept = late_add(file, first, end, sums);
 *
 * Whoever locks a block first stores its late sum (watched.c), so nothing else knows of them.
 * Locks: a file's blocks, then its `storing`, then the brick's `mutex`. */
#pragma once

#include "core/map.h"
#include "core/sync.h"

struct bitrot;
struct file;
struct late_sums;
struct watched;

enum {
    LATE_WRITE_BLOCKS_MAX = 32
};

/* Of one file. The brick's mutex covers all but `storing`. */
struct late_log {
    struct fmutex storing;
    struct map sums;      /* uint64_t block: struct late_sum */
    _Atomic size_t count; /* of them, also while they are being stored */
    uint64_t *pages;      /* a bit for each page of the table that the disk has taken a write to */
    uint64_t page_count;  /* that `pages` has room for */
    bool has_failed;      /* to store some, which the anchor is yet to say */
    struct inode *inode;  /* a reference, while it is queued */
    uint64_t queued_ns;
    TAILQ_ENTRY(late_log) link;
};

/* Of a brick. */
struct late_home {
    pthread_mutex_t mutex;
    struct fcond changed;
    TAILQ_HEAD(, late_log) queue; /* each of these keeps a change of the census running */
    size_t count;
    uint64_t added;          /* sums ever */
    bool is_open;            /* the storing fiber runs */
    struct late_sums *shown; /* from the first lease on */
    int shown_fd;
};

void late_home_init(struct late_home *home) nowait;
void late_home_fini(struct late_home *home) nowait;
void late_log_init(struct late_log *log) nowait;
void late_log_fini(struct late_log *log) nowait;

/* The fiber that stores them. It ends with the translator, when none is left. */
fiber_fn late_run;
void late_wake(struct late_home *home) nowait;

/* A page's first checksums are stored before their data, so that a full disk refuses the write.
 * These two note that the table has the pages of those blocks, and that it may have lost any. */
void late_pages_note(struct file *file, uint64_t first, uint64_t end) nowait;
void late_pages_forget(struct late_home *home, struct late_log *log) nowait;

/* These two need the exclusive lock of the blocks, and a running change of the census. */
bool late_admits(const struct file *file, uint64_t first, uint64_t end) nowait;
/* false: there was no room for some. Store the range, and then put them into the table. */
must_check bool late_add(struct file *file, uint64_t first, uint64_t end, const uint32_t *sums)
    nowait;
/* Stores those that are there now. If the disk fails, the file is doubted. */
void late_store(struct bitrot *bitrot, struct watched *state, uint64_t first, uint64_t end);
void late_store_all(struct bitrot *bitrot);
uint64_t late_added(struct late_home *home) nowait;

/* A descriptor of struct late_sums, which stays the translator's. It shows those added from now. */
must_check int late_show(struct late_home *home) nowait;
