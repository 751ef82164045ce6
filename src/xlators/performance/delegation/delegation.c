/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* performance/delegation: fills the directories that this mount has just made without waiting for
 * the bricks (docs/spec/mortar-delegation.md).
 * Promises: every client sees each operation that has returned, while this mount can reach the
 *           bricks. fsync waits for the file's deferred changes, and that of a directory for all.
 *           A deferred change that fails is logged, is reported to the bricks, and fails the next
 *           fsync of its inode and of the directories above.
 * Keeps:    one delegation lease with its grants, the inodes below them, and queued jobs (state.h).
 * Locks:    `renewing` or `tracing` across requests, then one mutex. */
#include "graph/bypass.h"
#include "graph/handover/translators.h"
#include "graph/upcall.h"
#include "xlators/performance/delegation/state.h"

static int route(struct delegation *state, struct call *call, enum fop op, const void *args,
                 void *reply)
{
    if (!state->lease && op != FOP_MKDIR && op != FOP_FSYNCDIR)
        return fop_call(first_child(state->xl), call, op, args, reply);
    const int ret = call->may_defer ? delegation_answer(state, call, op, args, reply)
                                    : NOT_ANSWERED;
    return ret != NOT_ANSWERED ? ret : delegation_pass(state, call, op, args, reply);
}

/* The translators below report a loss at fsync. A program that still has the file open
 * also learns of it from close. */
static int delegation_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    struct delegation *state = xl->state;
    const int ret = route(state, call, op, args, reply);

    if (op != FOP_FLUSH || ret < 0 || !losses_are_unheard(&fop_subject(op, args)->losses))
        return ret;
    HOLD(&state->mutex);
    return state->failures ? -EIO : ret;
}

static unsigned delegation_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    struct delegation *state = xl->state;

    (void)child;
    if (!state->lease)
        return BYPASS_ALL;
    HOLD(&state->mutex);
    return known_find_locked(state, inode) ? 0 : BYPASS_ALL;
}

static void delegation_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                             void *data)
{
    struct delegation *state = xl->state;
    const struct upcall *upcall = data;

    (void)child;
    if (event != EVENT_UPCALL || !upcall->contention ||
        strcmp(upcall->domain, DELEGATION_KEY) != 0) {
        xlator_notify(xl, event, data);
        return;
    }
    HOLD(&state->mutex);
    grant_recall_locked(state, &upcall->gfid);
}

/* --- life cycle ------------------------------------------------------------------------------- */

static int delegation_init(struct xlator *xl)
{
    struct delegation *state = xl->state;

    state->xl = xl;
    fmutex_init(&state->renewing);
    fmutex_init(&state->tracing);
    pthread_mutex_init(&state->mutex, NULL);
    fcond_init(&state->job_ended);
    fcond_init(&state->has_room);
    fcond_init(&state->has_work);
    fcond_init(&state->must_renew);
    TAILQ_INIT(&state->grants);
    TAILQ_INIT(&state->jobs);
    state->nodes = map_of(sizeof(struct known));
    state->untraced = map_of(sizeof(bool));
    state->names = map_of(sizeof(struct known *));
    return 0;
}

static void delegation_quiesce(struct xlator *xl)
{
    struct delegation *state = xl->state;

    {
        HOLD(&state->mutex);
        grants_recall_all_locked(state);
        jobs_pause_locked(state);
    }
    FLOCK(&state->renewing);
    HOLD(&state->mutex);
    state->pause = PAUSE_ALL;
}

static int delegation_detach(struct xlator *xl)
{
    struct delegation *state = xl->state;

    HOLD(&state->mutex);
    state->blocks_edit = state->job_count > 0;
    return state->blocks_edit ? -EBUSY : 0;
}

static void queue_check(struct handover *handover, struct xlator *xl)
{
    struct delegation *state = xl->state;

    HOLD(&state->mutex);
    if (state->job_count > 0)
        handover_fail(handover, -EAGAIN, "it has new files that the bricks have not accepted");
}

const struct handover_ops delegation_handover = { .xlator = queue_check };

static void delegation_stop(struct xlator *xl)
{
    struct delegation *state = xl->state;

    HOLD(&state->mutex);
    state->is_stopping = true;
    grants_recall_all_locked(state);
    while (state->lease || state->has_dispatcher)
        fcond_wait(&state->job_ended, &state->mutex, "end of the delegation lease");
    for (unsigned i = 0; i < LOSSES_KEPT; i++)
        inode_unref(TAKE(state->lost[i]));
}

static void delegation_fini(struct xlator *xl)
{
    struct delegation *state = xl->state;

    map_clear(&state->nodes, NULL);
    map_clear(&state->names, NULL);
    map_clear(&state->untraced, NULL);
    fmutex_fini(&state->renewing);
    fmutex_fini(&state->tracing);
    pthread_mutex_destroy(&state->mutex);
}

static void delegation_dump(struct xlator *xl, struct dump *dump)
{
    struct delegation *state = xl->state;

    HOLD(&state->mutex);
    dump_value(dump, "directories", "%u", state->grant_count);
    dump_value(dump, "queued", "%u", state->job_count);
    dump_value(dump, "queued_bytes", "%u", state->bytes);
    dump_value(dump, "queued_bytes_max", "%u", state->peak_bytes);
    dump_value(dump, "deferred", "%llu", (unsigned long long)state->jobs_queued);
    dump_value(dump, "passed", "%llu", (unsigned long long)state->passed);
    dump_value(dump, "waits", "%llu", (unsigned long long)state->waits);
    dump_value(dump, "failures", "%llu", (unsigned long long)state->failures);
}

static const struct option delegation_options[] = { OPTION_END };

const struct xlator_type xlator_performance_delegation = {
    .name = "performance/delegation",
    .state_size = sizeof(struct delegation),
    .options = delegation_options,
    .children_min = 1,
    .children_max = 1,
    .init = delegation_init,
    .stop = delegation_stop,
    .fini = delegation_fini,
    .detach = delegation_detach,
    .quiesce = delegation_quiesce,
    .event = delegation_event,
    .dump = delegation_dump,
    .bypass = delegation_bypass,
    .any = delegation_any,
};
