/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/trash-keeper: the daemon of each server that lists, restores and expires the trash.
 * Promises: it deletes only in directories that the trash has made, and replaces nothing. Only the
 *           server of the first brick that is up expires, and not during any server's restore.
 * Keeps:    the sizes of batches and the running commands, in memory.
 * Locks:    keeper.mutex, never held over an operation. Its fibers pass the gate for each one. */
#include "xlators/features/trash/keeper/keeper.h"

#include "core/env.h"
#include "fop/path_xattrs.h"
#include "graph/gate.h"

enum {
    ROUND_S = 5,
    REST_FACTOR = 50, /* it rests so many times longer than a round has taken */
    REST_S_MAX = 3600,
    START_WAIT_S = 3,
    START_POLL_MS = 20,
};

int trash_claim_lock(struct job *job)
{
    struct trash_lock *lock = &container_of(job, struct trash_claim, job)->lock;

    return trash_lock_job(lock->io, job_key(job), lock);
}

void trash_claim_unlock(struct job *job)
{
    trash_unlock(&container_of(job, struct trash_claim, job)->lock);
}

/* --- upkeep ----------------------------------------------------------------------------------- */

static bool is_leader(struct trash_keeper *keeper)
{
    struct graph *graph = keeper->io.xl->graph;
    char first[NAME_MAX + 64] = "";

    graph_enter(graph);
    for (uint32_t i = 0; !*first && i < graph->count; i++)
        if (graph->xlators[i]->child_count == 0 && graph->xlators[i]->told == EVENT_CHILD_UP)
            snprintf(first, sizeof(first), ",%s,", graph->xlators[i]->name);
    graph_leave(graph);
    HOLD(&keeper->mutex);
    return *first && strstr(keeper->own_bricks, first);
}

static bool lacks_a_brick(const struct trash_keeper *keeper)
{
    struct graph *graph = keeper->io.xl->graph;
    bool is_lacking = false;

    graph_enter(graph);
    for (uint32_t i = 0; i < graph->count; i++)
        is_lacking |= graph->xlators[i]->child_count == 0 &&
                      graph->xlators[i]->told != EVENT_CHILD_UP;
    graph_leave(graph);
    return is_lacking;
}

/* The bricks start at the same time as this daemon. If it made the trash's directories as soon as
 * it has a quorum, a new volume would begin with a heal. */
static void bricks_await(const struct trash_keeper *keeper)
{
    const uint64_t until_ns = env_now_ns() + START_WAIT_S * NS_PER_S;

    while (!keeper->is_stopping && lacks_a_brick(keeper) && env_now_ns() < until_ns)
        env_sleep(START_POLL_MS * NS_PER_MS);
}

static int top_maintain(struct trash_keeper *keeper)
{
    const struct trash_io *io = &keeper->io;
    AUTO(dict) answer = NULL;
    char name[NAME_MAX + 1];
    struct iatt stat;
    {
        HOLD(&keeper->mutex);
        memcpy(name, keeper->dir_name, sizeof(name));
    }
    int ret = trash_top_ensure(io, name) ?: trash_lookup(io, &gfid_root, name, &stat);
    if (ret != -ENOENT)
        return ret;
    ret = trash_getxattr(io, &trash_top, ANCESTRY_PATH_XATTR, &answer);
    const char *path = dict_get_str(answer, ANCESTRY_PATH_XATTR);
    if (ret < 0 || !path || *path != '/')
        return ret ?: -EIO;
    return trash_move(io, &gfid_root, path + 1, &gfid_root, name, NULL);
}

/* Returns whether options or bricks have changed. */
static bool round_await(struct trash_keeper *keeper)
{
    const bool is_watchful = keeper->reclaimer.fill_percent >= TRASH_WATCH_PERCENT;
    const uint64_t until_ns = env_now_ns() + (is_watchful ? 1 : ROUND_S) * NS_PER_S;
    int ret = 0;
    HOLD(&keeper->mutex);

    while (ret == 0 && !keeper->is_woken && !keeper->is_stopping)
        ret = fcond_wait_until(&keeper->changed, &keeper->mutex, "the next round", until_ns);
    const bool is_woken = keeper->is_woken;
    keeper->is_woken = false;
    return is_woken;
}

/* Clients learn of snapshots from the notes, and glusterd of what clients have done. */
static int space_maintain(struct trash_keeper *keeper)
{
    const int64_t snapshot_s = keeper->snapshot_s;
    struct trash_notes notes;
    int ret = trash_notes_read(&keeper->io, &notes);

    if (ret < 0)
        return ret;
    if (notes.snapshot_s != snapshot_s) {
        /* A disk too full for this needs the rest most of all. */
        (void)trash_note_write(&keeper->io, &trash_top, TRASH_SNAPSHOT_XATTR, snapshot_s);
        trash_reclaimer_resume(&keeper->reclaimer);
    }
    json_auto_t *demand = atomic_exchange(&keeper->demand, NULL);
    ret = trash_reclaim(&keeper->reclaimer,
                        demand ? &(struct trash_need){ .demand = demand } : NULL);
    HOLD(&keeper->mutex);
    keeper->state.early_s = notes.early_s;
    keeper->state.bypassed_s = notes.bypassed_s;
    keeper->state.is_full = ret == 0 && keeper->reclaimer.fill_percent > SPACE_TRASH_NONE_PERCENT;
    return ret;
}

/* For the clients' STATFS. After a failure, the next round tries again. */
static void size_publish(struct trash_keeper *keeper)
{
    const struct trash_io *io = &keeper->io;
    const int64_t freeable_kib = keeper->reclaimer.sweep.freeable_kib;
    struct trash_notes notes;

    if (!keeper->rest_s || trash_notes_read(io, &notes) < 0)
        return;
    if (notes.freeable_kib != freeable_kib)
        (void)trash_note_write(io, &trash_top, TRASH_FREEABLE_XATTR, freeable_kib);
    if (freeable_kib && notes.rest_s != keeper->rest_s)
        (void)trash_note_write(io, &trash_top, TRASH_REST_XATTR, keeper->rest_s);
}

/* Space is checked in each round, and the entries' age and size when *due_ns has come. */
static int round_run(struct trash_keeper *keeper, uint64_t *due_ns)
{
    if (env_now_ns() < *due_ns)
        return space_maintain(keeper);
    job_end(&keeper->expiry.job);
    int ret = top_maintain(keeper) ?: space_maintain(keeper);
    const uint64_t began_ns = env_now_ns();
    ret = ret ?: trash_expire(keeper);
    const uint64_t earned_ns = ret < 0 ? 0 : (env_now_ns() - began_ns) * REST_FACTOR;
    const uint64_t rest_ns = MIN(MAX(earned_ns, ROUND_S * NS_PER_S), REST_S_MAX * NS_PER_S);
    *due_ns = env_now_ns() + rest_ns;
    if (ret < 0)
        return ret;
    keeper->rest_s = ROUND_S; /* in steps, so that it is seldom written */
    while ((uint64_t)keeper->rest_s * NS_PER_S < rest_ns)
        keeper->rest_s *= 2;
    return 0;
}

static void upkeep_run(void *arg)
{
    struct trash_keeper *keeper = arg;
    uint64_t due_ns = 0;
    int previous = 0;

    bricks_await(keeper);
    while (!keeper->is_stopping) {
        if (round_await(keeper))
            due_ns = 0;
        if (keeper->is_stopping || keeper->is_read_only || !is_leader(keeper)) {
            job_end(&keeper->expiry.job);
            json_decref(atomic_exchange(&keeper->demand, NULL));
            HOLD(&keeper->mutex);
            keeper->state = (struct trash_state){ 0 };
            keeper->rest_s = 0;
            due_ns = 0;
            continue;
        }
        const int ret = round_run(keeper, &due_ns);
        size_publish(keeper);
        if (ret < 0 && ret != previous && ret != -ECANCELED && ret != -EBUSY &&
            ret != -FOP_OUTDATED)
            log_warn(keeper->io.xl, ret, "cannot maintain the trash for now");
        previous = ret;
    }
    job_end(&keeper->expiry.job);
}

static int state_report(struct trash_keeper *keeper, json_t *answer)
{
    HOLD(&keeper->mutex);
    const struct trash_state *state = &keeper->state;
    json_t *fields = json_pack("{s:I, s:I, s:I, s:b}", "bytes", (json_int_t)state->bytes, "early",
                               (json_int_t)state->early_s, "bypassed",
                               (json_int_t)state->bypassed_s, "full", state->is_full);

    return json_object_update_new(answer, fields) < 0 ? -ENOMEM : 0;
}

/* --- life ------------------------------------------------------------------------------------- */

static void keeper_wake(struct trash_keeper *keeper)
{
    HOLD(&keeper->mutex);

    keeper->is_woken = true;
    fcond_wake_all(&keeper->changed);
}

static void keeper_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                         void *data)
{
    (void)child;
    if (event == EVENT_CHILD_UP)
        keeper_wake(xl->state);
    xlator_notify(xl, event, data);
}

static int keeper_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    if (strcmp(what, "trash-state") == 0)
        return state_report(xl->state, answer);
    if (strcmp(what, "trash-yield") == 0) {
        struct trash_keeper *keeper = xl->state;
        json_decref(atomic_exchange(&keeper->demand, json_deep_copy(request)));
        keeper_wake(keeper);
        return 0;
    }
    if (strcmp(what, "trash-start") == 0)
        return xl->told ? trash_job_start(xl->state, request, answer) : -EAGAIN;
    return strcmp(what, "trash-poll") == 0 ? trash_job_poll(xl->state, request, answer)
                                           : -EOPNOTSUPP;
}

static int keeper_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct trash_keeper *keeper = xl->state;
    struct option_amount size_max;
    const int ret = option_parse_amount(option_set_get(set, "trash-max-size") ?: "0", &size_max);
    char *own_bricks = ret < 0 ? NULL : strdup(option_set_get(set, "own-bricks") ?: "");

    if (!own_bricks)
        return ret ?: -ENOMEM;
    {
        HOLD(&keeper->mutex);
        free(keeper->own_bricks);
        keeper->own_bricks = own_bricks;
        keeper->size_max = size_max;
        snprintf(keeper->dir_name, sizeof(keeper->dir_name), "%s",
                 option_set_get(set, "trash-dir") ?: TRASH_DIR_DEFAULT);
    }
    keeper_wake(keeper);
    return 0;
}

static int keeper_init(struct xlator *xl)
{
    struct trash_keeper *keeper = xl->state;

    keeper->io = (struct trash_io){ xl, .call.pid = PID_NO_ROOT_SQUASH, .is_background = true,
                                    .is_stopping = &keeper->is_stopping };
    keeper->jobs = map_of(sizeof(struct trash_job));
    pthread_mutex_init(&keeper->mutex, NULL);
    fcond_init(&keeper->changed);
    fgroup_init(&keeper->fibers, 0);
    keeper->expiry.lock.io = &keeper->io;
    pacer_init(&keeper->pacer);
    trash_reclaimer_init(&keeper->reclaimer, &keeper->io);
    keeper->reclaimer.sweep.is_read_only = &keeper->is_read_only;
    return keeper_reconfigure(xl, &xl->options);
}

static int keeper_start(struct xlator *xl)
{
    struct trash_keeper *keeper = xl->state;

    return fgroup_start(&keeper->fibers, "trash upkeep", upkeep_run, keeper);
}

static void keeper_stop(struct xlator *xl)
{
    struct trash_keeper *keeper = xl->state;

    keeper->is_stopping = true;
    keeper_wake(keeper);
    fgroup_wait(&keeper->fibers, NULL, NULL);
}

static void keeper_fini(struct xlator *xl)
{
    struct trash_keeper *keeper = xl->state;

    fgroup_fini(&keeper->fibers);
    map_clear(&keeper->jobs, trash_job_fini);
    pacer_fini(&keeper->pacer);
    json_decref(keeper->demand);
    trash_reclaimer_fini(&keeper->reclaimer);
    free(keeper->own_bricks);
}

static const struct option keeper_options[] = {
    OPTION_GLOB(OPT_STR, "trash-dir", .help = "The name of the top directory."),
    OPTION_TIME(struct trash_keeper, age_max_ns, "trash-max-age", .fallback = "604800",
                .min = NS_PER_S, .flags = OPTION_LIVE, .help = "Older entries are deleted."),
    OPTION_GLOB(OPT_PERCENT_OR_SIZE, "trash-max-size", .help = "Above it the oldest are deleted."),
    OPTION_GLOB(OPT_ANY, "own-bricks", .help = "This server's subvolumes, each between commas."),
    OPTION_INT(struct trash_keeper, snapshot_s, "snapshot-time", .fallback = "0",
               .flags = OPTION_LIVE, .help = "Of the newest snapshot that shares blocks."),
    OPTION_BOOL(struct trash_keeper, is_read_only, "read-only", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Change nothing."),
    OPTION_END,
};

const struct xlator_type xlator_features_trash_keeper = {
    .name = "features/trash-keeper",
    .state_size = sizeof(struct trash_keeper),
    .options = keeper_options,
    .children_min = 1,
    .children_max = 1,
    .init = keeper_init,
    .start = keeper_start,
    .stop = keeper_stop,
    .fini = keeper_fini,
    .reconfigure = keeper_reconfigure,
    .event = keeper_event,
    .ask = keeper_ask,
};
