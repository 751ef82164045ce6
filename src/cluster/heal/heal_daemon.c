/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Schedules self-heal. In the heal daemon one fiber per set sweeps the indexes of this
 * server's bricks: at once when a brick returns or on request, and otherwise every few seconds.
 * A second one looks after the bricks' standings, and a third answers the reads that they hold. */
#include "cluster/heal/heal_daemon.h"

#include <errno.h>
#include <stdlib.h>

#include "cluster/heal/heal_blocks.h"
#include "cluster/sideline.h"
#include "core/env.h"
#include "graph/gate.h"

enum {
    RETRY_MS = 500, /* when another healer was in the way */
    APART_POLL_MS = 50,
    POLL_S = 5,
    RESTING_POLL_S = 60,
    SWEEPS_PER_DIRTY_INDEX = 6, /* the other routine sweeps only sample a long, busy one */
    IDLE_FACTOR = 20, /* sweeps that achieve nothing take at most this fraction of the time */
    STANDING_POLL_MS = 2000,
    FILL_POLL_MS = 250,
    HELD_POLL_MS = 1000,
};

struct sweep {
    bool is_background, is_routine, is_full, heals_ancestry, expects_busy, samples_dirty;
    struct crawl_record sum;
};

struct survey {
    struct heal_settings settings;
    brick_set bricks; /* to crawl */
    bool is_complete;
};

/* A process keeps the UUID that it has started with, even if its server gets another. So the UUIDs
 * count only under a glusterd that does not name the bricks. */
brick_set heal_own_bricks(struct heal *root)
{
    static const char key[] = "trusted.glusterfs.node-uuid";
    brick_set own = 0;
    gfid_t node;

    if (gfid_is_null(&root->settings.node))
        return root->up;
    if (root->settings.knows_own)
        return root->settings.own & root->up;
    for_each_brick(i, root->up) {
        if (heal_send(root, BRICK_BIT(i), FOP_GETXATTR, getxattr, .inode = root->inode,
                      .name = key) < 0)
            continue;
        const char *text = dict_get_str(heal_reply(root, i)->getxattr.dict, key);
        if (text && gfid_parse(text, &node) == 0 && gfid_equal(&node, &root->settings.node))
            own |= BRICK_BIT(i);
    }
    return own;
}

/* Runs a step with a job on the root, inside the gate. */
static int with_root(struct healer *healer, int (*step)(struct heal *root, void *arg), void *arg)
{
    struct heal *root = NULL;

    graph_enter(healer->xl->graph);
    int ret = heal_new(healer, &gfid_root, &root);
    if (ret == 0)
        ret = step(root, arg);
    heal_free(root);
    graph_leave(healer->xl->graph);
    return ret;
}

static int survey_take(struct heal *root, void *arg)
{
    struct survey *survey = arg;

    survey->settings = root->settings;
    survey->bricks = heal_own_bricks(root);
    survey->is_complete = root->up == root->settings.all;
    return 0;
}

static int parking_clean(struct heal *root, void *arg)
{
    return heal_clean_parking(root, ((const struct crawl *)arg)->brick);
}

static int crawl_prepare(struct heal *root, void *arg)
{
    root->healer->ops->before_crawl(root, ((const struct crawl *)arg)->brick);
    return 0;
}

static void entry_heal(struct crawl *crawl, struct heal *heal, int ret)
{
    if (ret == 0 && crawl->healer->ops->lacks_source(heal) && !sideline_lift(heal->cluster))
        heal_progress_lack_source(crawl->healer, crawl->brick);
    if (heal->settings.is_daemon && !heal->settings.is_enabled)
        ret = -ECANCELED;
    if (ret == 0) {
        crawl->healer->progress[crawl->brick].healing++;
        ret = crawl->heals_ancestry ? heal_run_with_ancestry(heal) : crawl->healer->ops->run(heal);
        crawl->healer->progress[crawl->brick].healing--;
    }
    heal_progress_count(heal, ret);
    if (ret > 0 || (ret == 0 && heal->is_full && !heal->is_sample))
        heal_pace_entries(heal, 1);
}

static int brick_sweep(struct healer *healer, unsigned brick, struct sweep *sweep)
{
    /* One daemon walks the tree. Healing a directory first gives its brick every name. */
    bool is_full = sweep->is_full && brick == 0;
    struct crawl crawl = {
        .healer = healer,
        .brick = brick,
        .visit = entry_heal,
        .prunes = true,
        .samples_dirty = sweep->samples_dirty,
        .compares_root = sweep->is_background && !sweep->is_routine,
        .heals_ancestry = sweep->heals_ancestry,
        .expects_busy = sweep->expects_busy,
    };

    heal_progress_begin(&crawl, is_full);
    if (healer->ops->before_crawl)
        (void)with_root(healer, crawl_prepare, &crawl); /* the next sweep asks again */
    int ret = is_full ? crawl_tree(&crawl) : crawl_index(&crawl);
    struct crawl_record record = heal_progress_end(healer, brick, sweep->is_routine);
    int removed = with_root(healer, parking_clean, &crawl);
    sweep->sum.found += record.found + (removed > 0);
    sweep->sum.healed += record.healed + (removed > 0);
    sweep->sum.busy += record.busy;
    sweep->sum.missing += record.missing;
    if (is_full && ret < 0) {
        log_warn(healer->xl, ret, "the full heal was interrupted and will start again");
        HOLD(&healer->mutex);
        healer->wants_full = true;
    }
    return ret;
}

static int sweep_run(struct healer *healer, const struct survey *survey, struct sweep *sweep)
{
    int ret = 0;

    for_each_brick(i, survey->bricks) {
        int result = brick_sweep(healer, i, sweep);
        ret = ret < 0 ? ret : result;
    }
    if (healer->ops->after_sweep && survey->bricks && survey->is_complete)
        sweep->sum.found += healer->ops->after_sweep(healer);
    return ret;
}

int heal_sweep(struct healer *healer)
{
    struct sweep sweep = { .heals_ancestry = true };
    struct survey survey;

    sweep.sum.found = healer->ops->fill ? healer->ops->fill(healer) : 0;
    int ret = with_root(healer, survey_take, &survey);
    if (ret == 0)
        ret = sweep_run(healer, &survey, &sweep);
    return ret < 0 ? ret : (int)MIN(sweep.sum.found, INT32_MAX);
}

/* --- the background fiber --------------------------------------------------------------------- */

/* Returns whether it was woken. */
static bool healer_pause(struct healer *healer, uint64_t pause_ns, bool *is_woken)
{
    uint64_t until_ns = env_now_ns() + pause_ns;
    HOLD(&healer->mutex);
    int ret = 0;

    while (ret == 0 && !*is_woken && !healer->is_stopping)
        ret = fcond_wait_until(&healer->changed, &healer->mutex, "next sweep", until_ns);
    bool was_woken = *is_woken;
    *is_woken = false;
    return was_woken;
}

static bool full_request_take(struct healer *healer)
{
    HOLD(&healer->mutex);
    bool wants_full = healer->wants_full;

    healer->wants_full = false;
    return wants_full;
}

static uint64_t pause_after(const struct sweep *sweep, uint64_t took_ns, uint64_t timeout_s)
{
    if (sweep->sum.healed)
        return 0; /* a healed directory uncovers more work */
    if (sweep->sum.busy || (sweep->sum.missing && !sweep->heals_ancestry))
        return MAX(RETRY_MS * NS_PER_MS, took_ns);
    return MIN(MAX(POLL_S * NS_PER_S, IDLE_FACTOR * took_ns), timeout_s * NS_PER_S);
}

/* A translator that an edit has started uses connections that still have the old topology epoch.
 * Bricks would go on serving clients with the old graph, which do not write to a new brick. */
static void await_graph(const struct healer *healer)
{
    while (healer->xl->is_apart && !healer->is_stopping)
        env_sleep(APART_POLL_MS * NS_PER_MS);
}

static void fiber_ended(struct healer *healer)
{
    HOLD(&healer->mutex);
    assert(healer->fibers > 0);
    healer->fibers--;
    fcond_wake_all(&healer->changed);
}

static int filling_note(struct heal *root, void *unused)
{
    (void)unused;
    heal_progress_note_filling(root);
    return 0;
}

/* Apart from the sweeps, which can take days, and also while healing is disabled. */
static void filler_run(void *arg)
{
    struct healer *healer = arg;
    uint64_t pause_ns = FILL_POLL_MS * NS_PER_MS;
    bool was_filling = false;

    await_graph(healer);
    for (;;) {
        healer_pause(healer, pause_ns, &healer->is_filler_woken);
        if (healer->is_stopping)
            break;
        const bool is_filling = !heal_rest_poll(healer) && healer->ops->fill(healer);
        if (is_filling)
            heal_rest_end(healer);
        if (is_filling || was_filling)
            (void)with_root(healer, filling_note, NULL); /* it is only for an estimate */
        was_filling = is_filling;
        pause_ns = (is_filling ? FILL_POLL_MS : STANDING_POLL_MS) * NS_PER_MS;
    }
    fiber_ended(healer);
}

/* A brick that finds a doubtful block ends the rest. */
static void answerer_run(void *arg)
{
    struct healer *healer = arg;
    struct held_reads held = { 0 };

    await_graph(healer);
    while (!healer->is_stopping) {
        if (healer->rest.is_resting || !heal_repairs_bitrot(healer->xl) ||
            !heal_held_reads(healer, &held))
            healer_pause(healer, HELD_POLL_MS * NS_PER_MS, &(bool){ false });
    }
    fiber_ended(healer);
}

static void healer_run(void *arg)
{
    struct healer *healer = arg;
    struct crawl_record previous = { .healed = 1 };
    uint64_t pause_ns = RETRY_MS * NS_PER_MS, previous_ns = 0, due_ns = 0;
    unsigned sweeps = 0;
    bool is_first = true;

    await_graph(healer);
    while (!healer->is_stopping) {
        struct sweep sweep = { .is_background = true };
        struct survey survey = { 0 };
        sweep.is_routine = !healer_pause(healer, pause_ns, &healer->is_woken) && !is_first;
        pause_ns = POLL_S * NS_PER_S;
        if (sweep.is_routine && healer->rest.is_resting && env_now_ns() < due_ns)
            continue;
        if (healer->is_stopping || with_root(healer, survey_take, &survey) < 0)
            continue;
        healer->rest.own = survey.bricks;
        due_ns = env_now_ns() + RESTING_POLL_S * NS_PER_S;
        if (survey.settings.timeout_s < RESTING_POLL_S)
            heal_rest_end(healer);
        if (!survey.settings.is_enabled)
            continue;
        is_first &= !survey.is_complete;
        sweep.is_full = survey.is_complete && full_request_take(healer);
        /* Healing by path is slow, so it is for what the heal of directories has left over. */
        sweep.heals_ancestry = !previous.healed && !previous.busy && previous.missing;
        sweep.expects_busy = sweep.is_routine && !previous.healed;
        sweep.samples_dirty = sweep.expects_busy && ++sweeps % SWEEPS_PER_DIRTY_INDEX != 0;
        const uint64_t start_ns = env_now_ns(), repairs = healer->repairs;
        if (sweep_run(healer, &survey, &sweep) < 0 || sweep.sum.found > 0)
            heal_rest_end(healer); /* the next sweep tries again */
        /* Only wasted time counts. One slow sweep may just have waited for a lock or a brick. */
        const bool has_worked = sweep.sum.healed || healer->repairs != repairs;
        const uint64_t took_ns = has_worked ? 0 : env_now_ns() - start_ns;
        pause_ns = pause_after(&sweep, MIN(took_ns, previous_ns), survey.settings.timeout_s);
        previous_ns = took_ns;
        previous = sweep.sum;
    }
    fiber_ended(healer);
}

void healer_wake(struct healer *healer)
{
    HOLD(&healer->mutex);

    heal_rest_end(healer);
    healer->is_woken = healer->is_filler_woken = true;
    fcond_wake_all(&healer->changed);
}

void healer_request_full(struct healer *healer)
{
    HOLD(&healer->mutex);

    healer->wants_full = healer->is_woken = true;
    fcond_wake_all(&healer->changed);
}

int healer_start(struct healer *healer)
{
    struct heal_settings settings;

    heal_settings_read(healer->cluster, &settings);
    if (!settings.is_daemon)
        return 0;
    HOLD(&healer->mutex);
    int ret = fiber_start("healer", healer_run, healer);
    healer->fibers += ret == 0;
    if (ret == 0) {
        ret = fiber_start("answerer", answerer_run, healer);
        healer->fibers += ret == 0;
    }
    if (ret < 0 || !healer->ops->fill)
        return ret;
    ret = fiber_start("filler", filler_run, healer);
    healer->fibers += ret == 0;
    return ret;
}

void healer_stop(struct healer *healer)
{
    HOLD(&healer->mutex);

    healer->is_stopping = true;
    fcond_wake_all(&healer->changed);
    while (healer->fibers > 0)
        fcond_wait(&healer->changed, &healer->mutex, "end of healing");
}

int healer_new(struct cluster *cluster, struct healer **ret_healer)
{
    AUTO_FREE struct healer *healer = calloc(1, sizeof(*healer));
    if (!healer)
        return -ENOMEM;

    healer->xl = cluster->xl;
    healer->cluster = cluster;
    healer->ops = cluster->ops->heal;
    healer->rest.busy_ns = healer->created_ns = env_now_ns();
    healer->root = inode_get(cluster->xl->graph->inodes, &gfid_root);
    if (!healer->root)
        return -ENOMEM;
    pthread_mutex_init(&healer->mutex, NULL);
    fcond_init(&healer->changed);
    pacer_init(&healer->pacer);
    *ret_healer = TAKE(healer);
    return 0;
}

void healer_free(struct healer *healer)
{
    if (!healer)
        return;
    inode_unref(healer->root);
    pthread_mutex_destroy(&healer->mutex);
    pacer_fini(&healer->pacer);
    free(healer);
}
