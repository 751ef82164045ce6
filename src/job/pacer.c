/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "job/pacer.h"

#include <jansson.h>
#include <string.h>

#include "fop/keys.h"
#include "graph/fanout.h"
#include "job/job.h"

#define SLICE_NS (50 * NS_PER_MS)
#define SAMPLE_EVERY_NS (250 * NS_PER_MS)
#define YIELDING_TERM_NS NS_PER_S /* after the latest sample that showed load */
#define POLL_NS (100 * NS_PER_MS) /* during a pause, for must_end */

/* Shares of the time are in thousandths. */
enum {
    WHOLE = 1000,
    LOAD_FACTOR = 4, /* the work gives up so many times what applications use */
    SHARE_MIN = WHOLE / 8,
    URGENCY_FACTOR = 4, /* for the least share and the minimum rate */
    YIELDING_LOAD = WHOLE / 50,
};

enum {
    BRICKS_MAX = 32 * PACER_SETS_MAX,
    SAMPLES_NEEDED = 2, /* the load is the difference between two */
};

struct brick_sample {
    uint64_t at_ns, busy_ns;
};

void pacer_init(struct pacer *pacer)
{
    *pacer = (struct pacer){ .bricks = map_of(sizeof(struct brick_sample)) };
    pthread_mutex_init(&pacer->mutex, NULL);
}

void pacer_fini(struct pacer *pacer)
{
    map_clear(&pacer->bricks, NULL);
    pthread_mutex_destroy(&pacer->mutex);
}

void pacer_restart(struct pacer *pacer)
{
    HOLD(&pacer->mutex);

    pacer->worked_ns = 0;
}

static bool has_been_idle_locked(const struct pacer *pacer)
{
    return !pacer->worked_ns ||
           env_now_ns() > MAX(pacer->worked_ns, pacer->resume_ns) + BUSY_TIME_TERM_NS;
}

static bool is_yielding_locked(const struct pacer *pacer)
{
    return pacer->loaded_ns && pacer->sampled_ns < pacer->loaded_ns + YIELDING_TERM_NS &&
           !has_been_idle_locked(pacer);
}

bool pacer_is_yielding(struct pacer *pacer)
{
    HOLD(&pacer->mutex);

    return is_yielding_locked(pacer);
}

bool pacer_may_hurry(struct pacer *pacer)
{
    HOLD(&pacer->mutex);

    return pacer->samples >= SAMPLES_NEEDED && !has_been_idle_locked(pacer) &&
           !is_yielding_locked(pacer);
}

/* --- what the bricks and the options say ------------------------------------------------------ */

static uint64_t rate_of(const struct pace *pace, const char *key, const char *fallback)
{
    const struct xlator *xl = pace->owner;

    if (!xl)
        return pace->rate(pace->arg, key);
    HOLD(&xl->graph->shown);
    uint64_t rate;

    return option_parse_size(option_set_get(&xl->options, key) ?: fallback, &rate) == 0 ? rate : 0;
}

struct bricks {
    struct xlator *list[BRICKS_MAX];
    unsigned count;
};

static void bricks_add(struct bricks *bricks, struct xlator *xl)
{
    for (unsigned i = 0; i < xl->child_count; i++)
        bricks_add(bricks, xl->children[i]);
    if (xl->child_count > 0 || bricks->count == BRICKS_MAX)
        return;
    const struct xlator_link link = xlator_link(xl);
    if (link.connection && link.is_mortar)
        bricks->list[bricks->count++] = xl;
}

static struct fanout *bricks_ask(const struct graph *graph, const struct bricks *bricks)
{
    const struct call call = { .pid = PID_SELF_HEAL, .fail_fast = true };
    AUTO(inode) root = inode_get(graph->inodes, &gfid_root);
    const struct getxattr_args args = { .inode = root, .name = BUSY_TIME_KEY };
    struct fanout *fan = root && bricks->count ? fanout_new(&call, bricks->count) : NULL;

    for (unsigned i = 0; fan && i < fan->count; i++)
        fanout_start(fan, i, bricks->list[i], FOP_GETXATTR, &args);
    if (fan)
        fanout_wait(fan);
    return fan;
}

/* Both return -1 if the brick does not tell. */
static int64_t remote_busy_ns(const struct fanout_leg *leg)
{
    int64_t total_ns;

    return leg->ret < 0 || dict_get_int(leg->reply.getxattr.dict, BUSY_TIME_KEY, &total_ns) < 0
               ? -1
               : total_ns;
}

static int64_t own_busy_ns(const struct graph *graph)
{
    struct xlator *server = graph->top;
    json_auto_t *answer = json_object();

    if (!server->type->ask || server->type->ask(server, BUSY_TIME_REQUEST, NULL, answer) < 0)
        return -1;
    return json_integer_value(json_object_get(answer, BUSY_TIME_REQUEST));
}

/* A brick that does not answer, or that has restarted, counts as idle. */
static unsigned load_of_locked(struct pacer *pacer, const char *name, int64_t total_ns)
{
    struct brick_sample *sample = map_put(&pacer->bricks, name, strlen(name));

    if (!sample || total_ns < 0)
        return 0;
    const struct brick_sample before = *sample;
    *sample = (struct brick_sample){ env_now_ns(), (uint64_t)total_ns };
    if (!before.at_ns || sample->busy_ns < before.busy_ns)
        return 0;
    const uint64_t span_ns = MAX(MIN(sample->at_ns - before.at_ns, BUSY_TIME_TERM_NS), 1);
    return (unsigned)(MIN(sample->busy_ns - before.busy_ns, span_ns) * WHOLE / span_ns);
}

static void sample(struct pacer *pacer, const struct pace *pace)
{
    const uint64_t rate_min = rate_of(pace, PACER_RATE_MIN_OPTION, PACER_RATE_MIN_DEFAULT);
    const uint64_t rate_max = rate_of(pace, PACER_RATE_MAX_OPTION, "0");
    struct bricks bricks = { 0 };

    for (unsigned i = 0; i < PACER_SETS_MAX && pace->sets[i]; i++)
        bricks_add(&bricks, pace->sets[i]);
    AUTO(fanout) fan = pace->owner ? bricks_ask(pace->owner->graph, &bricks) : NULL;
    const int64_t own_ns = !pace->owner        ? pace->busy_ns(pace->arg)
                           : pace->is_in_brick ? own_busy_ns(pace->owner->graph)
                                               : -1;
    HOLD(&pacer->mutex);
    pacer->rate_min = rate_min;
    pacer->rate_max = rate_max;
    pacer->load = load_of_locked(pacer, "own", own_ns);
    for (unsigned i = 0; fan && i < fan->count; i++) {
        const unsigned load = load_of_locked(pacer, bricks.list[i]->name,
                                             remote_busy_ns(&fan->leg[i]));
        pacer->load = MAX(pacer->load, load);
    }
    pacer->sampled_ns = env_now_ns();
    pacer->samples++;
    if (pacer->load >= YIELDING_LOAD)
        pacer->loaded_ns = pacer->sampled_ns;
    pacer->is_sampling = false;
}

/* --- slices ----------------------------------------------------------------------------------- */

/* Returns whether the caller has to take a sample. */
static bool work_add(struct pacer *pacer, const struct pace *pace)
{
    const uint64_t now_ns = env_now_ns();
    HOLD(&pacer->mutex);
    const bool is_first = has_been_idle_locked(pacer);

    if (is_first || (pacer->resume_ns && now_ns >= pacer->resume_ns)) {
        pacer->slice_ns = is_first ? now_ns : pacer->resume_ns;
        pacer->resume_ns = pacer->bytes = 0;
        pacer->is_urgent = false;
    }
    pacer->worked_ns = now_ns;
    pacer->bytes += pace->bytes;
    pacer->is_urgent |= pace->is_urgent;
    if (is_first)
        pacer->samples = 0;
    const uint64_t gap_ns = pacer->samples < SAMPLES_NEEDED ? SLICE_NS : SAMPLE_EVERY_NS;
    if (pacer->is_sampling || (!is_first && now_ns < pacer->sampled_ns + gap_ns))
        return false;
    pacer->is_sampling = true;
    return true;
}

static uint64_t time_at(uint64_t bytes, double rate)
{
    return (uint64_t)((double)bytes * NS_PER_S / rate);
}

/* Work that was under way when the pause began still belongs to the slice, and prolongs it. */
static void slice_judge(struct pacer *pacer, const struct pace *pace)
{
    HOLD(&pacer->mutex);
    const unsigned urgency = pacer->is_urgent ? URGENCY_FACTOR : 1;
    const unsigned share = MAX(WHOLE - MIN(LOAD_FACTOR * pacer->load, WHOLE), urgency * SHARE_MIN);
    const uint64_t work_ns = pacer->worked_ns - pacer->slice_ns;
    uint64_t period_ns = work_ns * WHOLE / share;

    if (pacer->rate_min)
        period_ns = MIN(period_ns, time_at(pacer->bytes, (double)pacer->rate_min * urgency));
    if (pacer->rate_max)
        period_ns = MAX(period_ns, time_at(pacer->bytes, (double)pacer->rate_max));
    if (pace->share_percent)
        period_ns = work_ns * 100 / pace->share_percent;
    const bool is_limited = pacer->rate_max || pace->share_percent;
    if (work_ns >= SLICE_NS || pacer->resume_ns || (is_limited && period_ns >= SLICE_NS))
        pacer->resume_ns = pacer->slice_ns + MAX(period_ns, work_ns);
}

/* A pause can be long, so it follows a change of the limit. */
static uint64_t pause_left_ns(struct pacer *pacer, const struct pace *pace)
{
    const uint64_t rate_max = rate_of(pace, PACER_RATE_MAX_OPTION, "0");
    const uint64_t now_ns = env_now_ns();
    HOLD(&pacer->mutex);

    if (rate_max != pacer->rate_max)
        pacer->resume_ns = MIN(pacer->resume_ns, now_ns);
    pacer->rate_max = rate_max;
    return pacer->resume_ns - MIN(pacer->resume_ns, now_ns);
}

/* What is owed is forgotten. */
static void pause_end(struct pacer *pacer)
{
    HOLD(&pacer->mutex);

    pacer->resume_ns = MIN(pacer->resume_ns, env_now_ns());
}

void pacer_pause(struct pacer *pacer, const struct pace *pace)
{
    if (work_add(pacer, pace))
        sample(pacer, pace);
    slice_judge(pacer, pace);
    if (pace->job)
        job_set_yielding(pace->job, pacer_is_yielding(pacer));
    for (uint64_t left_ns; (left_ns = pause_left_ns(pacer, pace)) > 0;) {
        if (pace->must_end(pace->arg))
            pause_end(pacer);
        else
            env_sleep(MIN(left_ns, POLL_NS));
    }
}
