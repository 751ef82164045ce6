/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "job/job.h"

#include <errno.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "core/env.h"

#define TO(state) (1U << JOB_##state)

enum {
    EXTRAPOLATION_MAX = 20, /* the time left, as a multiple of the time that has been measured */
    MEASURED_ENOUGH_S = 600,
};

static const unsigned transitions[] = {
    [JOB_IDLE] = TO(CLAIMING) | TO(RUNNING),
    [JOB_CLAIMING] = TO(IDLE) | TO(RUNNING),
    [JOB_RUNNING] = TO(IDLE) | TO(YIELDING) | TO(WAITING) | TO(PAUSED),
    [JOB_YIELDING] = TO(IDLE) | TO(RUNNING) | TO(WAITING) | TO(PAUSED),
    [JOB_WAITING] = TO(IDLE) | TO(RUNNING) | TO(WAITING) | TO(PAUSED),
    [JOB_PAUSED] = TO(IDLE) | TO(RUNNING) | TO(PAUSED),
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, job) jobs;

/* The simulator's hosts share this process and die without cleaning up, so it keeps no list. */
static void state_set_locked(struct job *job, enum job_state state)
{
    const bool has_list = env_kind() != ENV_SIM;

    assert(transitions[job->state] & (1U << state));
    if (has_list && job->state == JOB_IDLE)
        LIST_INSERT_HEAD(&jobs, job, link);
    if (has_list && state == JOB_IDLE)
        LIST_REMOVE(job, link);
    job->state = state;
    job->waits_for[0] = '\0';
}

static bool is_working_locked(const struct job *job)
{
    return job->state == JOB_RUNNING || job->state == JOB_YIELDING;
}

/* --- life ------------------------------------------------------------------------------------- */

static void prepare_locked(struct job *job, const struct job_type *type,
                           const struct job_target *target)
{
    const char *const texts[] = { type->name, target->volume ?: "", target->subject ?: "" };

    assert(job->state == JOB_IDLE);
    *job = (struct job){ .type = type, .scope = target->scope, .began_ns = env_now_ns() };
    job->saved_ns = job->began_ns;
    snprintf(job->volume, sizeof(job->volume), "%s", target->volume ?: "");
    snprintf(job->subject, sizeof(job->subject), "%s", target->subject ?: "");
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        job->key = XXH64(texts[i], strlen(texts[i]), job->key);
}

void job_begin(struct job *job, const struct job_type *type, const struct job_target *target)
{
    HOLD(&mutex);

    assert(!type->lock);
    prepare_locked(job, type, target);
    state_set_locked(job, JOB_RUNNING);
}

static int claim_here(struct job *job, const struct job_type *type, const struct job_target *target)
{
    HOLD(&mutex);

    prepare_locked(job, type, target);
    for (const struct job *other = LIST_FIRST(&jobs); other; other = LIST_NEXT(other, link))
        if (other->scope == job->scope && other->key == job->key)
            return -EBUSY;
    state_set_locked(job, JOB_CLAIMING);
    return 0;
}

int job_claim(struct job *job, const struct job_type *type, const struct job_target *target)
{
    int ret = claim_here(job, type, target);

    if (ret < 0)
        return ret;
    ret = type->lock ? type->lock(job) : 0;
    HOLD(&mutex);
    job->is_locked = type->lock && ret == 0;
    state_set_locked(job, ret == 0 ? JOB_RUNNING : JOB_IDLE);
    return ret;
}

void job_end(struct job *job)
{
    {
        HOLD(&mutex);
        if (job->state == JOB_IDLE)
            return;
        state_set_locked(job, JOB_IDLE);
    }
    if (job->is_locked)
        job->type->unlock(job);
}

void job_wait(struct job *job, const char *format, ...)
{
    va_list args;
    HOLD(&mutex);

    state_set_locked(job, JOB_WAITING);
    va_start(args, format);
    vsnprintf(job->waits_for, sizeof(job->waits_for), format, args);
    va_end(args);
}

void job_pause(struct job *job)
{
    HOLD(&mutex);

    state_set_locked(job, JOB_PAUSED);
}

void job_resume(struct job *job)
{
    HOLD(&mutex);

    assert(job->state >= JOB_RUNNING);
    if (is_working_locked(job))
        return;
    state_set_locked(job, JOB_RUNNING);
    job->has_base = false;
}

void job_set_yielding(struct job *job, bool is_yielding)
{
    const enum job_state state = is_yielding ? JOB_YIELDING : JOB_RUNNING;
    HOLD(&mutex);

    if (is_working_locked(job) && job->state != state)
        state_set_locked(job, state);
}

bool job_is_active(const struct job *job)
{
    HOLD(&mutex);

    return job->state >= JOB_RUNNING;
}

uint64_t job_key(const struct job *job)
{
    return job->key;
}

/* --- progress --------------------------------------------------------------------------------- */

void job_progress(struct job *job, uint64_t done, uint64_t total)
{
    HOLD(&mutex);

    assert(job->state >= JOB_RUNNING);
    if (!job->has_base || done < job->done) {
        job->has_base = true;
        job->base_ns = env_now_ns();
        job->base_done = done;
    }
    job->done = done;
    job->total = total;
}

void job_reset_rate(struct job *job)
{
    HOLD(&mutex);

    job->has_base = false;
}

static uint64_t seconds_left_locked(const struct job *job)
{
    if (!is_working_locked(job) || !job->has_base || job->total <= job->done)
        return 0;
    return job_estimate(job->base_ns, job->done - job->base_done, job->total - job->done);
}

uint64_t job_seconds_left(const struct job *job)
{
    HOLD(&mutex);

    return seconds_left_locked(job);
}

/* The start of a job, such as a walk over small files, says little about the rest. */
static uint64_t credible_seconds_left_locked(const struct job *job)
{
    const uint64_t measured_s = (env_now_ns() - job->base_ns) / NS_PER_S;
    const uint64_t left_s = seconds_left_locked(job);

    return measured_s >= MEASURED_ENOUGH_S || left_s <= EXTRAPOLATION_MAX * measured_s ? left_s : 0;
}

static json_t *row_locked(const struct job *job)
{
    return job_report_row(&(struct job_report){
        .kind = job->type->name,
        .volume = job->volume,
        .subject = job->subject,
        .state = job->state,
        .waits_for = job->waits_for,
        .unit = job->type->unit,
        .done = job->done,
        .total = job->total,
        .left_s = credible_seconds_left_locked(job),
    });
}

json_t *jobs_list(void)
{
    json_auto_t *rows = json_array();
    HOLD(&mutex);

    for (const struct job *job = LIST_FIRST(&jobs); job; job = LIST_NEXT(job, link))
        if (job->state != JOB_CLAIMING && json_array_append_new(rows, row_locked(job)) < 0)
            return NULL;
    return TAKE(rows);
}

json_t *jobs_serve(const json_t *request, void *arg)
{
    (void)request, (void)arg;
    return json_pack("{s:i, s:o}", "ret", 0, "jobs", jobs_list());
}
