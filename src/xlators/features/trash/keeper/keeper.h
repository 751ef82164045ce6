/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of features/trash-keeper share. */
#pragma once

#include <jansson.h>

#include "core/map.h"
#include "core/sync.h"
#include "fop/space_limits.h"
#include "job/job.h"
#include "job/pacer.h"
#include "xlators/features/trash/reclaim.h"

enum {
    /* From this fill on the keeper checks the free space more often. */
    TRASH_WATCH_PERCENT = SPACE_REPAIR_PERCENT / 2
};

struct trash_state { /* for glusterd; all 0 unless this keeper expires */
    uint64_t bytes;
    int64_t early_s, bypassed_s;
    bool is_full;
};

/* A job that only one of the pool's keepers may run. */
struct trash_claim {
    struct job job;
    struct trash_lock lock; /* set its io first */
};
/* For its struct job_type. */
must_check int trash_claim_lock(struct job *job);
void trash_claim_unlock(struct job *job);

struct trash_keeper {
    /* Live options. */
    _Atomic uint64_t age_max_ns;
    _Atomic int64_t snapshot_s;
    _Atomic bool is_read_only;

    struct trash_io io;
    struct fgroup fibers;
    _Atomic bool is_stopping;
    json_t *_Atomic demand;           /* for the next round; see struct trash_need */
    struct trash_reclaimer reclaimer; /* the upkeep's own, like the next */
    struct trash_claim expiry;
    struct pacer pacer;
    int64_t rest_s; /* after its latest measurement, rounded up; 0: it has made none as leader */

    pthread_mutex_t mutex; /* the rest */
    struct fcond changed;
    bool is_woken;
    char dir_name[NAME_MAX + 1];
    char *own_bricks;
    struct option_amount size_max;
    struct trash_state state;
    struct map jobs; /* struct trash_job by its id */
};

/* --- job.c: the commands ---------------------------------------------------------------------- */

struct trash_job {
    struct trash_keeper *keeper;
    struct trash_claim claim;
    json_t *request;
    char *path, *destination;
    int64_t since_s;
    int64_t owner; /* negative: all */
    _Atomic uint64_t steps;
    uint64_t ended_ns; /* 0: it runs, and owns the results */
    int ret;
    uint64_t count, bytes, failures, bare_directories, earlier;
    uint64_t free_bytes; /* of the entries that it counts: see trash_entry_free_bytes */
    json_t *rows;
    size_t row_bytes;
    json_t *successors; /* under keeper.mutex: new gfids by the request's "limited" ones */
};

must_check int trash_job_start(struct trash_keeper *keeper, const json_t *request, json_t *answer);
must_check int trash_job_poll(struct trash_keeper *keeper, const json_t *request, json_t *answer);
void trash_job_fini(void *job) nowait;
bool trash_job_covers(const struct trash_job *job, const struct trash_entry *entry) nowait;
/* Counts an entry as done, or reports its failure. */
void trash_job_note(struct trash_job *job, const struct trash_entry *entry, int ret) nowait;

/* pace.c */
struct trash_pacing {
    struct job *job;
    uint64_t checked_ns; /* 0: not yet */
    bool is_on;
};
/* Pauses only while space is plentiful, because the trash makes no room meanwhile. -ECANCELED: that
 * has just changed, and later calls do not pause. */
int trash_pace(struct trash_keeper *keeper, struct trash_pacing *pacing);

/* restore.c */
must_check int trash_restore(struct trash_job *job, const struct trash_scan *scan);

/* expiry.c. While it waits for a restore, keeper.expiry stays claimed after the call. */
must_check int trash_expire(struct trash_keeper *keeper);
