/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each job has a fiber, which owns it. posix->mutex protects the list and what polls touch. */
#include "xlators/storage/posix/du/du.h"

#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "fop/fragments.h"
#include "graph/census.h"
#include "job/job.h"
#include "job/pacer.h"
#include "xlators/storage/posix/du/walk.h"

enum {
    JOBS_MAX = 4,
    EVENT_BYTES = 32, /* beside its name */
    LISTING_STEPS_MAX = 6,
    LISTING_HOP_MS = 20,
};

struct du_job {
    LIST_ENTRY(du_job) link;
    struct posix *posix;
    json_int_t id;
    size_t page_bytes_max;
    bool has_entries;

    /* under posix->mutex */
    json_t *page;
    size_t page_bytes;
    struct du_counts counts;
    int state; /* of du_walk_step */
    bool is_stopped;
    uint64_t abandoned_ns;

    /* of its fiber */
    struct job job;
    struct pacer pacer;
    struct du_walk *walk;
    json_t *events;
    int step_ret;
};

static const struct job_type du_type = { .name = "du", .unit = "entries" };
static const struct job_type diff_type = { .name = "snapshot-diff", .unit = "entries" };

/* --- the fiber -------------------------------------------------------------------------------- */

static bool must_end_locked(const struct du_job *du)
{
    return du->is_stopped || du->posix->stopping || env_now_ns() >= du->abandoned_ns;
}

static bool must_end(void *arg)
{
    const struct du_job *du = arg;
    HOLD(&du->posix->mutex);

    return must_end_locked(du);
}

static bool is_full_locked(const struct du_job *du)
{
    return du->page_bytes >= du->page_bytes_max;
}

/* While the inodes are cached, a busy server takes longer to wake a worker than a step does. */
static void step_hop(void *arg)
{
    struct du_job *du = arg;
    const uint64_t until_ns = env_now_ns() + LISTING_HOP_MS * NS_PER_MS;
    unsigned left = du->has_entries ? LISTING_STEPS_MAX : 1;

    do
        du->step_ret = du_walk_step(du->walk, du->events);
    while (du->step_ret > 0 && --left > 0 && env_now_ns() < until_ns);
}

static void step_publish(struct du_job *du)
{
    HOLD(&du->posix->mutex);

    for (size_t i = 0; i < json_array_size(du->events); i++)
        du->page_bytes += EVENT_BYTES + json_string_length(json_array_get(du->events, i));
    du->state = json_array_extend(du->page, du->events) < 0 ? -ENOMEM : du->step_ret;
    du->counts = du_walk_counts(du->walk);
    json_array_clear(du->events);
}

/* Waits while the page is full or the walk has ended. Returns whether it did. */
static bool poll_await(struct du_job *du)
{
    struct posix *posix = du->posix;
    bool has_waited = false;
    HOLD(&posix->mutex);

    for (; !must_end_locked(du) && (is_full_locked(du) || du->state <= 0); has_waited = true)
        (void)fcond_wait_until(&posix->wake, &posix->mutex, "a poll of du", du->abandoned_ns);
    return has_waited;
}

/* An administrator waits for the result, so it is urgent. */
static void step_run(struct du_job *du)
{
    const struct du_counts before = du->counts;

    hop(pool_default(), step_hop, du);
    step_publish(du);
    job_progress(&du->job, du->counts.entries, 0);
    pacer_pause(&du->pacer, &(struct pace){
                                .owner = du->posix->xl,
                                .bytes = (du->counts.entries - before.entries) * PACER_ENTRY_BYTES +
                                         du->counts.read_bytes - before.read_bytes,
                                .is_urgent = true,
                                .must_end = must_end,
                                .arg = du,
                                .is_in_brick = true,
                                .job = &du->job,
                            });
    if (poll_await(du))
        pacer_restart(&du->pacer);
}

static void job_free(void *arg)
{
    struct du_job *du = arg;

    du_walk_free(du->walk);
    json_decref(du->page);
    json_decref(du->events);
    pacer_fini(&du->pacer);
    free(du);
}

static void job_unlist(struct du_job *du)
{
    HOLD(&du->posix->mutex);

    LIST_REMOVE(du, link);
}

static void job_run(void *arg)
{
    struct du_job *du = arg;
    struct posix *posix = du->posix;

    job_begin(&du->job, du->has_entries ? &diff_type : &du_type, &(struct job_target){ 0 });
    while (!must_end(du))
        step_run(du);
    job_end(&du->job);
    job_unlist(du);
    hop(pool_default(), job_free, du);
    posix_fiber_ends(posix);
}

/* --- requests --------------------------------------------------------------------------------- */

static json_int_t number_of(const json_t *request, const char *key)
{
    return json_integer_value(json_object_get(request, key));
}

static const char *text_of(const json_t *request, const char *key)
{
    return json_string_value(json_object_get(request, key)) ?: "";
}

static int job_list(struct du_job *du)
{
    unsigned count = 0;
    HOLD(&du->posix->mutex);

    for (struct du_job *at = LIST_FIRST(&du->posix->du_jobs); at; at = LIST_NEXT(at, link))
        count += !at->is_stopped;
    if (count >= JOBS_MAX)
        return -EBUSY;
    LIST_INSERT_HEAD(&du->posix->du_jobs, du, link);
    return 0;
}

static int job_start(struct posix *posix, const json_t *request)
{
    const json_int_t memory = number_of(request, "memory"), page = number_of(request, "page");
    char path[PATH_MAX];
    int ret = du_path_parse(text_of(request, "path"), path);

    if (ret < 0 || memory < DU_MEMORY_MIN || memory > DU_MEMORY_MAX || page < 1 ||
        page > DU_PAGE_MAX)
        return ret ?: -EINVAL;
    struct du_job *du = malloc(sizeof(*du));
    if (!du)
        return -ENOMEM;
    *du = (struct du_job){
        .posix = posix,
        .id = number_of(request, "id"),
        .page_bytes_max = (size_t)page,
        .has_entries = json_is_true(json_object_get(request, "list")),
        .page = json_array(),
        .state = 1,
        .abandoned_ns = env_now_ns() + DU_ABANDONED_S * NS_PER_S,
        .walk = du_walk_new(posix, path, number_of(request, "before"), (size_t)memory),
        .events = json_array(),
    };
    pacer_init(&du->pacer);
    if (du->walk && du->has_entries)
        du_walk_list(du->walk);
    if (du->walk && json_is_integer(json_object_get(request, "uid")))
        du_walk_select(du->walk, (uint32_t)number_of(request, "uid"));
    ret = du->page && du->walk && du->events ? 0 : -ENOMEM;
    if (ret == 0 && du->has_entries && json_is_true(json_object_get(request, "data")))
        ret = du_walk_digest(du->walk, request);
    ret = ret ?: job_list(du);
    if (ret == 0 && (ret = posix_fiber_start(posix, "du", job_run, du)) < 0)
        job_unlist(du);
    if (ret < 0)
        job_free(du);
    return ret;
}

static int page_take_locked(struct du_job *du, json_t *answer)
{
    json_t *empty = json_array();

    if (!empty)
        return -ENOMEM;
    /* "full" has the next poll come sooner, so it is said before the walk has to wait. */
    const int ret = json_object_update_new(answer,
                                           json_pack("{s:o, s:b}", "events", du->page, "full",
                                                     du->page_bytes >= du->page_bytes_max / 2));
    if (is_full_locked(du))
        fcond_wake_all(&du->posix->wake);
    du->page = empty;
    du->page_bytes = 0;
    return ret < 0 ? -ENOMEM : 0;
}

static int job_poll_locked(struct du_job *du, const json_t *request, json_t *answer)
{
    const struct du_counts *counts = &du->counts;

    if (du->state < 0)
        return du->state;
    du->abandoned_ns = env_now_ns() + DU_ABANDONED_S * NS_PER_S;
    json_t *fields = json_pack("{s:I, s:I, s:I, s:I, s:I, s:i}", "entries",
                               (json_int_t)counts->entries, "skipped", (json_int_t)counts->skipped,
                               "migrating", (json_int_t)counts->migrating, "doubtful",
                               (json_int_t)counts->doubtful, "repeated-bytes",
                               (json_int_t)counts->repeated_bytes, "top-errno", -counts->top_error);
    if (json_object_update_new(answer, fields) < 0 ||
        json_object_set_new(answer, "read-bytes", json_integer((json_int_t)counts->read_bytes)) < 0)
        return -ENOMEM;
    return json_is_true(json_object_get(request, "take")) ? page_take_locked(du, answer) : 0;
}

/* A new disk in a dispersed set shows only by the version of its root. */
static int state_report(struct posix *posix, json_t *answer)
{
    uint64_t version[2] = { 0 };
    const int ret = census_get_xattr(census_of(posix->xl), &gfid_root, FRAGMENT_VERSION_XATTR,
                                     version, sizeof(version));

    if (ret < 0 && ret != -ENODATA)
        return -EIO;
    HOLD(&posix->mutex);
    json_t *fields = json_pack("{s:b, s:I}", "filled",
                               posix->standing.state == STANDING_FILLED &&
                                   !posix->standing.is_restored,
                               "root-version", (json_int_t)(be64toh(version[0]) % VERSION_HEALING));
    return json_object_update_new(answer, fields) < 0 ? -ENOMEM : 0;
}

int du_ask(struct posix *posix, const json_t *request, json_t *answer)
{
    const char *verb = text_of(request, "verb");

    if (strcmp(verb, "start") == 0) /* glusterd of 0.9 demands "can-list" */
        return json_object_set_new(answer, "can-list", json_true()) < 0 ? -ENOMEM
                                                                        : job_start(posix, request);
    if (strcmp(verb, "state") == 0)
        return state_report(posix, answer);
    HOLD(&posix->mutex);
    struct du_job *du = LIST_FIRST(&posix->du_jobs);
    while (du && du->id != number_of(request, "id"))
        du = LIST_NEXT(du, link);
    if (!du || must_end_locked(du))
        return -ESRCH;
    if (strcmp(verb, "poll") == 0)
        return job_poll_locked(du, request, answer);
    if (strcmp(verb, "stop") != 0)
        return -EINVAL;
    du->is_stopped = true;
    fcond_wake_all(&posix->wake);
    return 0;
}
