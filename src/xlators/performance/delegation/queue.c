/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The deferred changes. Each job runs on its own fiber, after the earlier jobs on its inode and
 * on its directory. Jobs do not pass the graph's gate, so an edit pauses them. */
#include <stdlib.h>

#include "fop/caller.h"
#include "graph/handover/recoveries.h"
#include "xlators/performance/delegation/state.h"

/* A job waits one to two ticks for further changes. Those of one tick start together, so that their
 * requests share packets. */
#define TICK_NS (4 * NS_PER_MS)
#define DELAY_MAX_NS (30 * NS_PER_MS) /* also for a file that is still open */
#define DEATH_POLL_NS NS_PER_S

enum {
    JOBS_MAX = 256,
    RUNNING_MAX = 64,
    ROOM_BATCH = 32, /* a full queue wakes its writers when this many jobs have ended */
};

static bool must_follow(const struct job *later, const struct job *earlier)
{
    return later->node == earlier->node || later->dir == earlier->node ||
           later->node == earlier->dir;
}

/* A full brick releases the lease's reserved space at the next renewal. */
static bool may_retry(const struct job *job, int error)
{
    if (error == -FOP_OUTDATED)
        return !job->state->blocks_edit && topology_may_wait(job->state->xl->graph);
    return (error == -ENOTCONN || error == -ENOSPC) &&
           env_now_ns() <= job->queued_ns + DELEGATION_RETRY_NS;
}

/* Waits for the bricks or for a new graph, without using the child. false: the job has failed. */
static bool await_retry(const struct job *job, int error, unsigned attempt)
{
    struct delegation *state = job->state;
    const bool is_outdated = error == -FOP_OUTDATED;

    if (!may_retry(job, error))
        return false;
    {
        HOLD(&state->mutex);
        grants_recall_all_locked(state);
        state->stalled++;
        state->outdated += is_outdated;
        fcond_wake_all(&state->job_ended);
        fcond_wake_all(&state->has_room);
    }
    for (;;) {
        topology_pause(attempt);
        HOLD(&state->mutex);
        if (state->pause == PAUSE_NONE) {
            state->stalled--;
            state->outdated -= is_outdated;
            return true;
        }
    }
}

/* --- running ---------------------------------------------------------------------------------- */

static void leave_locked(struct delegation *state, struct known *node)
{
    if (node && --node->jobs == 0 && (node->is_closed || !S_ISDIR(node->stat.mode)))
        known_close_locked(state, node);
}

/* A failure may not have been reported yet, so it counts for good. */
static void deferred_note_locked(const struct delegation *state)
{
    if (recoveries.has_deferred)
        *recoveries.has_deferred = state->job_count || state->failures;
}

static void job_run(void *arg)
{
    struct job *job = arg;
    struct delegation *state = job->state;
    struct grant *grant = job->node->grant;
    int ret = job_send(job);

    for (unsigned attempt = 0; ret < 0 && await_retry(job, ret, attempt); attempt++)
        ret = job_send(job);
    if (ret < 0)
        losses_note(job, ret == -FOP_OUTDATED ? -ENOTCONN : ret);
    fd_unref(job->fd);
    fd_unref(job->reader);
    free(job->data);

    HOLD(&state->mutex);
    for (struct job *later = TAILQ_NEXT(job, link); later; later = TAILQ_NEXT(later, link))
        later->blockers -= must_follow(later, job);
    TAILQ_REMOVE(&state->jobs, job, link);
    leave_locked(state, job->node);
    leave_locked(state, job->dir);
    state->bytes -= job->bytes;
    state->running--;
    if (--state->job_count <= JOBS_MAX - ROOM_BATCH)
        fcond_wake_all(&state->has_room);
    deferred_note_locked(state);
    if (--grant->jobs == 0 && grant->is_recalled)
        fcond_wake_all(&state->must_renew);
    fcond_wake_all(&state->job_ended);
    fcond_wake_all(&state->has_work);
    free(job);
}

static void start_locked(struct delegation *state, struct job *job)
{
    job->is_started = fiber_start("deferred change", job_run, job) == 0;
    if (!job->is_started)
        return; /* until the next tick */
    state->running++;
    if (job->node->latest == job)
        job->node->latest = NULL;
}

static void dispatch(void *arg)
{
    struct delegation *state = arg;

    HOLD(&state->mutex);
    while (state->job_count) {
        const uint64_t now_ns = env_now_ns();
        for (struct job *job = TAILQ_FIRST(&state->jobs); job && state->pause == PAUSE_NONE;
             job = TAILQ_NEXT(job, link))
            if (!job->is_started && !job->blockers &&
                (job->is_awaited || (job->due_ns <= now_ns && state->running < RUNNING_MAX)))
                start_locked(state, job);
        (void)!fcond_wait_until(&state->has_work, &state->mutex, "deferred changes",
                                now_ns - now_ns % TICK_NS + TICK_NS);
    }
    state->has_dispatcher = false;
    fcond_wake_all(&state->job_ended);
}

/* --- queueing --------------------------------------------------------------------------------- */

void job_touch_locked(struct job *job, uint32_t added_bytes)
{
    struct delegation *state = job->state;
    const uint64_t now_ns = env_now_ns();

    assert(!job->is_started);
    job->after = job->node->stat;
    job->due_ns = job->queued_ns + DELAY_MAX_NS;
    if (job->op != FOP_CREATE || job->is_flushed)
        job->due_ns = MIN(job->due_ns, now_ns - now_ns % TICK_NS + 2 * TICK_NS);
    job->bytes += added_bytes;
    state->bytes += added_bytes;
    state->peak_bytes = MAX(state->peak_bytes, state->bytes);
    assert(state->bytes <= DELEGATION_QUEUE_BYTES);
}

struct job *job_add_locked(struct delegation *state, const struct call *call, enum fop op,
                           struct known *node, struct known *dir)
{
    const size_t group_bytes = call->group_count * sizeof(call->groups[0]);

    if (!state->has_dispatcher)
        state->has_dispatcher = fiber_start("delegation queue", dispatch, state) == 0;
    struct job *job = state->has_dispatcher ? malloc(sizeof(*job) + group_bytes) : NULL;
    if (!job)
        return NULL;
    *job = (struct job){ .state = state,
                         .op = op,
                         .number = ++state->jobs_queued,
                         .queued_ns = env_now_ns(),
                         .node = node,
                         .dir = dir,
                         .before = node->stat,
                         .call = { .pid = call->pid,
                                   .uid = call->uid,
                                   .gid = call->gid,
                                   .group_count = call->group_count,
                                   .groups = job->groups,
                                   .delegation = state->lease } };
    if (group_bytes)
        memcpy(job->groups, call->groups, group_bytes);
    for (struct job *one = TAILQ_FIRST(&state->jobs); one; one = TAILQ_NEXT(one, link))
        job->blockers += must_follow(job, one);
    TAILQ_INSERT_TAIL(&state->jobs, job, link);
    state->job_count++;
    deferred_note_locked(state);
    node->grant->jobs++;
    node->grant->was_used = true;
    node->jobs++;
    node->latest = job;
    node->changed_by = job->number;
    if (dir) {
        dir->jobs++;
        dir->latest = NULL;
    }
    job_touch_locked(job, (uint32_t)(sizeof(*job) + group_bytes));
    return job;
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* The caller is inside the gate, and has to leave it if the jobs wait for an edit. */
static int wait_locked(struct delegation *state, const struct call *call, struct fcond *cond)
{
    if (state->outdated || state->pause != PAUSE_NONE)
        return -FOP_OUTDATED;
    const int ret = fcond_wait_until(cond, &state->mutex, "deferred changes",
                                     env_now_ns() + DEATH_POLL_NS);
    if (ret == 0 && !state->stalled)
        return 0;
    pthread_mutex_t *mutex = &state->mutex;
    hold_end(&mutex);
    const bool is_dying = caller_is_dying(call);
    hold_begin(&state->mutex);
    return is_dying ? -EINTR : 0;
}

int jobs_await_room_locked(struct delegation *state, const struct call *call)
{
    int ret = 0;

    while (ret == 0 &&
           (state->job_count >= JOBS_MAX || state->bytes > DELEGATION_QUEUE_BYTES - FILE_BYTES_MAX))
        ret = wait_locked(state, call, &state->has_room);
    return ret;
}

/* Returns whether any of those jobs is left. A directory's job may be what they are waiting for. */
static bool hurry_locked(struct delegation *state, const gfid_t *gfid, uint64_t last)
{
    bool is_left = false;

    for (struct job *job = TAILQ_FIRST(&state->jobs); job && job->number <= last;
         job = TAILQ_NEXT(job, link)) {
        const bool is_own = gfid && gfid_equal(gfid, &job->before.gfid);
        job->is_awaited |= is_own;
        if (!gfid || S_ISDIR(job->before.mode))
            job->due_ns = 0;
        is_left |= is_own || !gfid;
    }
    if (is_left)
        fcond_wake_all(&state->has_work);
    return is_left;
}

int jobs_await_locked(struct delegation *state, const struct call *call, const gfid_t *gfid)
{
    const uint64_t last = state->jobs_queued;
    int ret = 0;

    for (bool is_first = true; ret == 0 && hurry_locked(state, gfid, last); is_first = false) {
        state->waits += is_first;
        ret = wait_locked(state, call, &state->job_ended);
    }
    return ret;
}

void jobs_pause_locked(struct delegation *state)
{
    while (state->job_count && !state->stalled && state->pause == PAUSE_NONE)
        fcond_wait(&state->job_ended, &state->mutex, "deferred changes");
    if (state->pause == PAUSE_NONE)
        state->pause = PAUSE_JOBS;
    while (state->running > state->stalled)
        fcond_wait(&state->job_ended, &state->mutex, "deferred changes");
}
