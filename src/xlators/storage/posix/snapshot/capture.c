/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterd takes a capture through these phases, one request each:
 *
 *     idle --prepare--> prepared --hold--> held --release--> copying --(progress)--> idle
 *
 * Promises: when `hold` replies, no change is running, and none starts until `release`. A hold ends
 *           by itself after HOLD_LIMIT_S, and `release` then reports the failure.
 * Locks:    capture.mutex, never across a wait. Requests come one at a time. */
#include "xlators/storage/posix/snapshot/capture.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <xxhash.h>

#include "job/job.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/snapshot/capture_copy.h"
#include "xlators/storage/posix/snapshot/capture_log.h"
#include "xlators/storage/posix/unlinked.h"

enum {
    PREPARED_LIMIT_S = 600,
    HOLD_LIMIT_S = 10,
    LOOK_MS = 250, /* whether the brick is ending */
};

static void phase_set_locked(struct capture *capture, enum capture_phase phase, unsigned limit_s)
{
    capture->until_ns = env_now_ns() + limit_s * NS_PER_S;
    capture->phase = phase;
    fcond_wake_all(&capture->changed);
}

static void copy_drop(struct capture *capture)
{
    AUTO(copy) copy = NULL;
    HOLD(&capture->mutex);

    phase_set_locked(capture, CAPTURE_IDLE, 0);
    copy = TAKE(capture->copy);
}

static void abandon(struct capture *capture)
{
    AUTO(copy) copy = capture->copy ? copy_ref(capture->copy) : NULL;

    if (copy)
        copy_cancel(copy);
    copy_drop(capture);
}

void capture_init(struct posix *posix)
{
    pthread_mutex_init(&posix->capture.mutex, NULL);
    fcond_init(&posix->capture.changed);
}

int capture_load(struct posix *posix)
{
    struct capture *capture = &posix->capture;

    if (env_faccessat(posix->unlink_fd, CAPTURE_LOG_FILE, F_OK, 0) == -ENOENT)
        return 0;
    const int ret = copy_load(posix, &capture->id, &capture->copy);
    if (ret < 0) {
        log_warn(posix->xl, ret, "cannot resume the snapshot that was being taken: it fails");
        return unlinked_remove_own(posix, CAPTURE_LOG_FILE);
    }
    log_info(posix->xl, 0, "resuming the snapshot that was being taken");
    capture->phase = CAPTURE_COPYING;
    return 0;
}

void capture_stop(struct posix *posix)
{
    AUTO(copy) copy = posix->capture.copy ? copy_ref(posix->capture.copy) : NULL;

    if (copy)
        copy_suspend(copy);
}

void capture_fini(struct posix *posix)
{
    copy_drop(&posix->capture);
}

/* --- operations ------------------------------------------------------------------------------- */

/* Returns false once the hold is over. */
static bool hold_wait_locked(struct posix *posix, const char *why)
{
    struct capture *capture = &posix->capture;
    const struct graph *graph = posix->xl->graph;
    const uint64_t now_ns = env_now_ns();

    if (capture->phase != CAPTURE_HELD)
        return false;
    if (now_ns >= capture->until_ns || graph->is_stopping || graph->is_ending) {
        log_warn(posix->xl, 0, "the snapshot took too long and has failed: changes continue");
        phase_set_locked(capture, CAPTURE_IDLE, 0);
        return false;
    }
    best_effort(fcond_wait_until(&capture->changed, &capture->mutex, why,
                                 MIN(capture->until_ns, now_ns + LOOK_MS * NS_PER_MS)));
    return true;
}

/* Returns the copy that must see the change first, if there is one. */
static struct copy *await_release(struct posix *posix)
{
    struct capture *capture = &posix->capture;
    HOLD(&capture->mutex);

    if (capture->phase == CAPTURE_HELD) {
        if (--capture->changing == 0)
            fcond_wake_all(&capture->changed);
        while (hold_wait_locked(posix, "a snapshot"))
            ;
        capture->changing++;
    }
    return capture->phase == CAPTURE_COPYING ? copy_ref(capture->copy) : NULL;
}

static uint64_t name_digest(const struct inode *parent, const char *name, uint64_t seed)
{
    return parent && name ? XXH64(name, strlen(name), seed ^ gfid_ino(&parent->gfid)) : seed;
}

static void rename_note(struct capture *capture, const struct rename_args *in)
{
    const uint64_t hash = name_digest(in->newparent, in->newname,
                                      name_digest(in->oldparent, in->oldname, 0));

    HOLD(&capture->mutex);
    const size_t at = capture->rename_count++ % CAPTURE_RENAMES;
    capture->renames[at].hash = hash;
    capture->renames[at].at_ns = env_now_ns();
}

int capture_enter(struct posix *posix, struct call *call, enum fop op, const void *args)
{
    posix->capture.changing++;
    if (posix->capture.phase < CAPTURE_HELD || call->is_admitted)
        return 0;
    if (!fiber_self())
        return -EINPROGRESS;
    if (posix->capture.phase == CAPTURE_HELD)
        call_step_aside(call);
    AUTO(copy) copy = await_release(posix);
    if (copy)
        copy_preserve(copy, op, args);
    return 0;
}

void capture_note(struct posix *posix, const struct call *call, enum fop op, const void *args,
                  int ret)
{
    /* Self-heal renames only on a brick that is blamed until the heal ends. */
    if (op == FOP_RENAME && ret != -FOP_DECLINED && ret != -EINPROGRESS &&
        call->pid != PID_SELF_HEAL)
        rename_note(&posix->capture, args);
}

void capture_leave(struct posix *posix)
{
    struct capture *capture = &posix->capture;

    if (--capture->changing > 0 || capture->phase != CAPTURE_HELD)
        return;
    HOLD(&capture->mutex);
    fcond_wake_all(&capture->changed);
}

bool capture_needs_writes(const struct posix *posix)
{
    const enum capture_phase phase = posix->capture.phase;

    return phase >= CAPTURE_HELD ||
           (phase == CAPTURE_PREPARED && env_now_ns() < posix->capture.until_ns);
}

/* --- requests --------------------------------------------------------------------------------- */

static void times_store(void *posix)
{
    mdata_store_all(posix);
}

static int standing_add(struct posix *posix, json_t *answer)
{
    uint8_t bytes[STANDING_BYTES_MAX];
    struct writer w = writer_into(bytes, sizeof(bytes));
    json_t *list = json_array();

    memset(bytes, 0, sizeof(bytes));
    {
        HOLD(&posix->mutex);
        standing_write(&w, &posix->standing);
    }
    assert(!w.on_heap);
    for (size_t i = 0; i < sizeof(bytes); i++)
        json_array_append_new(list, json_integer(bytes[i]));
    return json_object_set_new(answer, "standing", list) < 0 ? -ENOMEM : 0;
}

/* Newest first. "recent" of them may still be on their way to another replica. */
static int renames_add(struct capture *capture, json_t *answer)
{
    json_t *list = json_array();
    int recent = 0;

    HOLD(&capture->mutex);
    for (uint64_t age = 1; age <= MIN(capture->rename_count, (uint64_t)CAPTURE_RENAMES); age++) {
        const size_t at = (capture->rename_count - age) % CAPTURE_RENAMES;
        json_array_append_new(list, json_integer((json_int_t)(capture->renames[at].hash >> 1)));
        recent += age <= CAPTURE_RENAMES / 4 &&
                  env_now_ns() - capture->renames[at].at_ns < NS_PER_S;
    }
    return json_object_update_new(answer,
                                  json_pack("{s:o, s:i}", "renames", list, "recent", recent)) < 0
               ? -ENOMEM
               : 0;
}

/* With a target, the brick makes the copy. Otherwise glusterd does while changes are held. */
static int prepare(struct posix *posix, const gfid_t *id, const json_t *request)
{
    struct capture *capture = &posix->capture;
    const char *target = json_string_value(json_object_get(request, "target"));
    const bool is_full = json_is_true(json_object_get(request, "full"));
    struct copy *copy = NULL;

    abandon(capture);
    int ret = target ? copy_new(posix, id, target, is_full, &copy) : 0;
    if (ret < 0)
        return ret;
    hop(pool_default(), times_store, posix);
    HOLD(&capture->mutex);
    capture->id = *id;
    capture->copy = copy;
    phase_set_locked(capture, CAPTURE_PREPARED, PREPARED_LIMIT_S);
    return 0;
}

static int drain(struct posix *posix)
{
    struct capture *capture = &posix->capture;
    HOLD(&capture->mutex);

    if (capture->phase != CAPTURE_PREPARED || env_now_ns() >= capture->until_ns)
        return -ESTALE;
    capture->held_ns = env_now_ns();
    phase_set_locked(capture, CAPTURE_HELD, HOLD_LIMIT_S);
    while (capture->changing > 0 && hold_wait_locked(posix, "running changes"))
        ;
    return capture->phase == CAPTURE_HELD ? 0 : -ETIMEDOUT;
}

static int hold(struct posix *posix)
{
    int ret = drain(posix);

    if (ret == 0)
        hop(pool_default(), times_store, posix);
    return ret;
}

/* Its position is the log of the copy. */
static const struct job_type copy_job = { "snapshot", .unit = "names" };

static void copy_run(void *arg)
{
    struct copy *copy = arg;
    struct posix *posix = copy_brick(copy);
    JOB job = { 0 };

    job_begin(&job, &copy_job, &(struct job_target){ 0 });
    const bool is_walked = copy_walk(copy, &job);
    if (is_walked) {
        HOLD(&posix->capture.mutex);
        if (posix->capture.copy == copy)
            phase_set_locked(&posix->capture, CAPTURE_IDLE, 0);
    }
    if (is_walked)
        copy_finish(copy);
    copy_unref(copy);
    posix_fiber_ends(posix);
}

int capture_start(struct posix *posix)
{
    struct copy *copy = posix->capture.copy;
    const int ret = copy ? posix_fiber_start(posix, "snapshot", copy_run, copy_ref(copy)) : 0;

    if (ret < 0) {
        copy_unref(copy);
        abandon(&posix->capture);
    }
    return ret;
}

static int release(struct posix *posix, json_t *answer)
{
    struct capture *capture = &posix->capture;
    {
        HOLD(&capture->mutex);
        if (capture->phase != CAPTURE_HELD)
            return -ETIMEDOUT;
        phase_set_locked(capture, capture->copy ? CAPTURE_COPYING : CAPTURE_IDLE, 0);
    }
    const uint64_t pause_us = (env_now_ns() - capture->held_ns) / NS_PER_US;
    json_object_set_new(answer, "pause-us", json_integer((json_int_t)pause_us));
    posix->room.guards_reserve = true; /* until the next review */
    return capture_start(posix);
}

static int counts_add(const struct copy *copy, json_t *answer)
{
    uint64_t done, total;

    copy_progress(copy, &done, &total);
    json_t *counts = json_pack("{s:I, s:I}", "copied", (json_int_t)done, "total",
                               (json_int_t)total);
    return json_object_update_new(answer, counts) < 0 ? -ENOMEM : 0;
}

/* With "keeps", a success lasts until `cancel`, because glusterd may die before it has used it. */
static int progress(struct capture *capture, const json_t *request, json_t *answer)
{
    const char *stray = NULL;
    int ret = capture->copy ? copy_result(capture->copy, &stray) : -ESTALE;

    if (ret == -EINPROGRESS)
        return counts_add(capture->copy, answer);
    if (stray)
        json_object_set_new(answer, "stray", json_string(stray) ?: json_string("?"));
    else if (ret == 0)
        json_object_set_new(answer, "done", json_true());
    if (ret < 0 || !json_is_true(json_object_get(request, "keeps")))
        abandon(capture);
    return stray ? 0 : ret;
}

static int verb_run(struct posix *posix, const char *verb, const gfid_t *id, const json_t *request,
                    json_t *answer)
{
    if (strcmp(verb, "probe") == 0)
        return 0;
    if (strcmp(verb, "prepare") == 0)
        return prepare(posix, id, request);
    if (!gfid_equal(id, &posix->capture.id))
        return -ESTALE;
    if (strcmp(verb, "hold") == 0)
        return hold(posix) ?: renames_add(&posix->capture, answer);
    if (strcmp(verb, "release") == 0)
        return release(posix, answer);
    if (strcmp(verb, "progress") == 0)
        return progress(&posix->capture, request, answer);
    if (strcmp(verb, "cancel") != 0)
        return -EINVAL;
    abandon(&posix->capture);
    return 0;
}

int capture_ask(struct posix *posix, const json_t *request, json_t *answer)
{
    const char *verb = json_string_value(json_object_get(request, "verb"));
    const char *text = json_string_value(json_object_get(request, "id"));
    gfid_t id;

    if (!verb || !text || gfid_parse(text, &id) < 0)
        return -EINVAL;
    int ret = verb_run(posix, verb, &id, request, answer);
    if (ret == 0 && (strcmp(verb, "probe") == 0 || strcmp(verb, "hold") == 0))
        return standing_add(posix, answer);
    return ret == -EOPNOTSUPP ? -EXDEV : ret; /* EOPNOTSUPP would mean an unknown request */
}
