/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When a job saves its position. An interruption repeats only a small part of the work so far, and
 * a long job saves ever more rarely. */
#include "core/env.h"
#include "job/job.h"

#define GAP_MAX_NS (30 * NS_PER_S)

enum {
    PARTS = 32,       /* a save follows this part of the steps, or of the time, so far */
    COST_FACTOR = 10, /* by time, at least so many times what the last save took */
};

static bool is_due_by_steps(const struct job *job)
{
    const uint64_t least = job->type->save_steps;

    return least && job->steps - job->saved_steps >= MAX(job->steps / PARTS, least);
}

static bool is_due_by_time(const struct job *job)
{
    const uint64_t part_ns = MIN((job->saved_ns - job->began_ns) / PARTS, GAP_MAX_NS);
    const uint64_t least_ns = MAX(job->type->save_ms * NS_PER_MS, COST_FACTOR * job->save_cost_ns);

    return job->type->save_ms && env_now_ns() - job->saved_ns >= MAX(part_ns, least_ns);
}

void job_count_step(struct job *job)
{
    job->steps++;
}

bool job_save_is_due(const struct job *job)
{
    return is_due_by_steps(job) || is_due_by_time(job);
}

void job_save(struct job *job)
{
    const uint64_t began_ns = env_now_ns();

    assert(job_is_active(job));
    job->type->save(job);
    job->saved_steps = job->steps;
    job->saved_ns = env_now_ns();
    job->save_cost_ns = job->saved_ns - began_ns;
}

void job_step(struct job *job)
{
    job_count_step(job);
    if (job_save_is_due(job))
        job_save(job);
}
