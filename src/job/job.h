/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A background job: its state, its owner, its progress, and when it saves its position.
 * `gluster jobs` lists every job that has begun in glusterd, a brick or a daemon.
 *
 *     static const struct job_type copy_job = { "copy", "files", .save = position_store };
 *
 *     job_begin(&copy->job, &copy_job, &(struct job_target){ .volume = name });
 *     while (copy_next_file(copy)) {
 *         job_progress(&copy->job, copy->done, copy->total);
 *         job_step(&copy->job);
 *     }
 *     job_end(&copy->job);
 *
 * Promises: states change only as the table in job.c allows. Only an owner saves a position.
 * Keeps:    a list of the process's jobs. A zeroed job is idle; end a job before it is freed.
 * Locks:    one mutex for all jobs, taken last. Workers may call the nowait functions too. */
#pragma once

#include <sys/queue.h>

#include "job/report.h"

enum {
    JOB_TEXT_SIZE = 256
};

struct job;

/* Only the name is required. */
struct job_type {
    const char *name;
    const char *unit; /* of the progress, in the plural; NULL: only a percentage is shown */

    /* Excludes the other servers, in job_claim. -EBUSY: one of them has the job. */
    int (*lock)(struct job *job);
    void (*unlock)(struct job *job);

    /* Stores the position. An older position, or none, must only repeat work. */
    void (*save)(struct job *job);
    unsigned save_steps, save_ms; /* the least between two saves; 0: that measure is not used */
};

/* What a job works on. The texts are copied, and may be NULL. */
struct job_target {
    const void *scope;   /* for job_claim: the graph or the glusterd */
    const char *volume;  /* glusterd fills it in for the jobs of bricks and daemons */
    const char *subject; /* such as a path or a snapshot */
};

/* The fields are private to src/job. */
struct job {
    LIST_ENTRY(job) link;
    const struct job_type *type;
    const void *scope;
    uint64_t key; /* a hash of the type's name and the whole target */
    enum job_state state;
    bool is_locked;
    uint64_t began_ns, done, total;
    uint64_t base_ns, base_done; /* the rate is measured from here */
    bool has_base;
    uint64_t steps, saved_steps, saved_ns, save_cost_ns;
    char volume[JOB_TEXT_SIZE], subject[JOB_TEXT_SIZE], waits_for[JOB_TEXT_SIZE];
};

/* --- life ------------------------------------------------------------------------------------- */

/* For a caller that is the only possible owner: a brick, or the pool's leader. */
void job_begin(struct job *job, const struct job_type *type, const struct job_target *target)
    nowait;
/* Begins it unless the same job runs here or, by the type's lock, on another server: -EBUSY. */
must_check int job_claim(struct job *job, const struct job_type *type,
                         const struct job_target *target);
/* An idle job stays so. It waits only for the type's unlock. */
void job_end(struct job *job);
#define JOB __attribute__((cleanup(job_end))) struct job

/* The text completes "It waits for ...". */
void job_wait(struct job *job, const char *format, ...) printf_like(2, 3) nowait;
/* At the administrator's request. */
void job_pause(struct job *job) nowait;
/* Ends a wait or a pause, if there is one. */
void job_resume(struct job *job) nowait;
/* For the pacer. */
void job_set_yielding(struct job *job, bool is_yielding) nowait;
bool job_is_active(const struct job *job) nowait;
/* The same on every server. */
uint64_t job_key(const struct job *job) nowait;

/* --- progress --------------------------------------------------------------------------------- */

/* total 0: unknown. The rate is measured from the first call after a begin or a resume, and again
 * whenever `done` falls. */
void job_progress(struct job *job, uint64_t done, uint64_t total) nowait;
/* A phase of another speed begins. */
void job_reset_rate(struct job *job) nowait;
/* 0: unknown. */
uint64_t job_seconds_left(const struct job *job) nowait;
/* A row (job/report.h) for each job of this process. NULL: no memory. */
struct json_t *jobs_list(void) nowait;
/* The command "jobs" of a control socket. */
struct json_t *jobs_serve(const struct json_t *request, void *arg) nowait;

/* --- the position (position.c); only for the one fiber or worker that runs the job ------------ */

/* Counts a step, after which the position could be saved, and saves it if that is due. */
void job_step(struct job *job);
/* Its parts, for a job that cannot save after every step. */
void job_count_step(struct job *job) nowait;
bool job_save_is_due(const struct job *job) nowait;
void job_save(struct job *job);
