/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state that the files of features/changelog share. */
#pragma once

#include "core/map.h"
#include "core/sync.h"
#include "graph/census.h"
#include "xlators/features/changelog/store.h"

/* What the operations that began in about one second have changed. */
struct interval {
    uintptr_t number;      /* rises, from 1 */
    unsigned slot;         /* its file of intents */
    unsigned running;      /* operations */
    uint64_t intent_bytes; /* of that file */
    uint64_t due_ns;       /* on the wall clock: the time of its intents, if it is used */
    struct map inodes;     /* gfid: struct changed_inode */
    struct map regions;    /* struct region_key: an intent for its data is on disk */
    struct writer names;   /* batches of ADDED and REMOVED, in order */
    size_t batch;          /* where the last of them begins */
    bool is_used, has_lost_records;
};

struct changed_inode {
    unsigned announced; /* bits by enum journal_kind: an intent for all of it is on disk */
    unsigned changed;   /* likewise: there is to be a record */
    bool is_news;       /* not all of that was a replay */
    struct extents extents;
};

struct changelog {
    bool is_on;
    char *brick;
    int64_t generation;
    _Atomic uint64_t max_bytes;

    struct xlator *xl;
    uint64_t started_ns;
    _Atomic uint64_t inserted_ns; /* when it entered a running graph; or 0 */
    bool is_late, is_leaving;
    _Atomic bool has_lost_writes; /* blame_note_write has lacked memory */

    struct fmutex closing; /* one interval at a time */
    struct fmutex storing; /* over the store */
    struct journal_store store;
    /* Operations that remove a name; and 1 + how many of them are known to be on disk. */
    _Atomic uint64_t removals_begun, removals_ended, removals_synced;

    pthread_mutex_t mutex; /* over the rest */
    struct fcond changed;
    struct interval intervals[2], *current;
    bool is_stopping;
    struct fgroup closer;
};

/* interval.c */
void intervals_init(struct changelog *log) nowait;
void intervals_fini(struct changelog *log) nowait;
/* The fiber that closes them. Its argument is the changelog. */
fiber_fn intervals_run;
/* Afterwards the store has the records of all operations that had begun before. */
void interval_close(struct changelog *log);
/* Brackets an operation. Entering writes its intents, so that they outlive this process. Leaving
 * takes what it did. */
struct interval *interval_enter(struct changelog *log, const struct journal_record *intents,
                                unsigned count);
void interval_leave(struct changelog *log, struct interval *interval,
                    const struct journal_record *records, unsigned count) nowait;
/* Between those two: adds a record as it is. */
void interval_add(struct changelog *log, struct interval *interval,
                  const struct journal_record *record) nowait;

/* bequest.c. -EOPNOTSUPP: it is another request. */
must_check int bequest_serve(struct changelog *log, const char *what, const struct json_t *request,
                             struct json_t *answer);

/* blame.c */
/* Before a change of data. The inode keeps the first such interval since it was last clean. */
void blame_note_write(struct changelog *log, struct inode *inode, const struct interval *interval)
    nowait;
/* Runs an XATTROP or FXATTROP that changes only marks. */
must_check int blame_record(struct changelog *log, struct call *call, enum fop op,
                            const union fop_args *in, union fop_reply *out);

/* record.c */
must_check int changelog_record(struct changelog *log, struct call *call, enum fop op,
                                const void *args, void *reply);
