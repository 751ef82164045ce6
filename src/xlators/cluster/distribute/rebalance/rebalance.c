/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The life of a rebalance task: rounds of passes until nothing is left, and the progress report. */
#include "xlators/cluster/distribute/rebalance/rebalance.h"

#include <stdio.h>
#include <stdlib.h>

#include "graph/gate.h"

#define NODE_XATTR "trusted.glusterfs.node-uuid"
#define WAITING "waiting for " /* begins a note */
#define TICK_NS (100 * NS_PER_MS)

enum {
    ROUNDS_MAX = 3, /* of a rebalance, for files that were busy */
    CLIENTS_WAIT_S = 15,
    REPAIR_WAIT_S = 3,
    PAUSE_MAX_S = 30,
    LOCK_NOTE_S = 10,
    LOGGED_MAX = 1000, /* problems per round */
};

static bool option_gfid(struct xlator *xl, const char *key, gfid_t *ret_gfid)
{
    HOLD(&xl->graph->shown);
    const char *text = option_set_get(&xl->options, key);

    return text && gfid_parse(text, ret_gfid) == 0;
}

static bool is_current(struct rebalance *rebalance)
{
    struct dht *dht = rebalance->dht;

    HOLD(&dht->mutex);
    return !dht->is_stopping && gfid_equal(&dht->task, &rebalance->state.task);
}

static void pause_for(struct rebalance *rebalance, uint64_t ns)
{
    for (uint64_t slept = 0; slept < ns && is_current(rebalance); slept += TICK_NS)
        env_sleep(TICK_NS);
}

bool rebalance_goes_on(struct rebalance *rebalance)
{
    rebalance->is_interrupted |= !is_current(rebalance) || gate_is_shut(rebalance->dht->xl->graph);
    return !rebalance->is_interrupted;
}

static const char *explain(int error)
{
    switch (-error) {
    case EBUSY:
        return "it is leased, written too fast, not yet healed, or has a lock that cannot move";
    case EDQUOT:
        return "its new brick is short of space";
    case ENOTUNIQ:
        return "a disk has changed one of its copies: choose the right one with 'volume heal "
               "VOLUME split-brain source-brick'";
    case EEXIST:
        return "another brick has a second file of this name";
    case EMLINK:
        return "some of its hard links were not found in the volume";
    case EOPNOTSUPP:
        return "a brick runs GlusterFS or lacks a feature";
    default:
        return strerror(-error);
    }
}

static void note_set(struct rebalance *rebalance, struct inode *dir, const char *name, int error)
{
    AUTO_FREE char *path = dht_dir_path(dht_first_up(rebalance->dht), dir);

    snprintf(rebalance->state.note, sizeof(rebalance->state.note),
             "%.600s/%.255s was not migrated: %s",
             !path     ? "..."
             : path[1] ? path
                       : "",
             name ? name : "", explain(error));
}

void rebalance_note_links(struct rebalance *rebalance, struct inode *dir, const char *name)
{
    if (rebalance->kind == REBALANCE_REMOVE && !rebalance->state.note[0])
        note_set(rebalance, dir, name, -EMLINK);
}

void rebalance_report(struct rebalance *rebalance, struct inode *dir, const char *name, int error)
{
    struct rebalance_state *state = &rebalance->state;

    if (error == -ENOENT)
        return;
    rebalance->problems++;
    if (error == -ECANCELED || error == -ENOTCONN) {
        rebalance->is_interrupted = true;
        return;
    }
    bool is_race = error == -EAGAIN || error == -ESTALE || error == -ETIMEDOUT || error == -EBADFD;
    /* The failed read has made the brick ask for a repair. */
    if (error == -EIO && rebalance->rounds + 1 < ROUNDS_MAX)
        is_race = rebalance->awaits_repair = true;
    rebalance->retries += is_race || error == -EBUSY;
    if (is_race)
        return;
    if (error == -EBUSY || error == -EDQUOT)
        state->skipped++;
    else
        state->failures++;
    if (state->skipped + state->failures > LOGGED_MAX)
        return;
    note_set(rebalance, dir, name, error);
    log_warn(rebalance->dht->xl, 0, "%s", state->note);
}

/* A sidelined brick's directories are stale, so they must not be crawled. */
static bool omits_brick(const struct subvol *subvol)
{
    const struct xlator *set = subvol_replicas(subvol);

    return set && set->type->omits_child && set->type->omits_child(set);
}

/* `reported` is the UUID that its first brick has started with, which may be a former one of this
 * server. It counts only under a glusterd that does not name the subvolumes. */
static bool is_own(struct dht *dht, const struct subvol *subvol, const char *reported)
{
    gfid_t self, node;

    if (!option_gfid(dht->xl, "node-uuid", &self))
        return true;
    HOLD(&dht->xl->graph->shown);
    const char *own = option_set_get(&dht->xl->options, "own-subvolumes");
    if (own)
        return option_list_has(own, subvol->xl->name);
    return reported && gfid_parse(reported, &node) == 0 && gfid_equal(&node, &self);
}

/* Finds the local subvolumes. Fails unless every brick replies. */
static int survey(struct rebalance *rebalance, uint32_t *ret_local)
{
    struct dht *dht = rebalance->dht;
    AUTO(inode) root = inode_get(dht->xl->graph->inodes, &gfid_root);
    const struct getxattr_args args = { .inode = root, .name = NODE_XATTR };
    struct call admin = dht_admin();

    for (uint32_t i = 0; i < dht->count; i++) {
        AUTO(fanout)
        fan = root ? subvol_bricks_call(dht->subvol[i], &admin, FOP_GETXATTR, &args) : NULL;
        if (dht_first_error(fan) < 0 || !subvol_is_up(dht->subvol[i]) ||
            omits_brick(dht->subvol[i])) {
            if (dht->xl->told)
                snprintf(rebalance->state.note, sizeof(rebalance->state.note),
                         WAITING "a brick of %s", dht->subvol[i]->xl->name);
            return -ENOTCONN;
        }
        const char *text = dict_get_str(fan->leg[0].reply.getxattr.dict, NODE_XATTR);
        rebalance->is_local[i] = is_own(dht, dht->subvol[i], text);
        *ret_local += rebalance->is_local[i];
    }
    return 0;
}

struct client_counts {
    int64_t least, most; /* most is -1 if no brick has replied */
};

/* Over the bricks of the first so many subvolumes. */
static struct client_counts count_clients(struct dht *dht, uint32_t subvols, const char *key)
{
    const struct ipc_args args = { .op = MIGRATION_CLIENTS };
    struct client_counts counts = { INT64_MAX, -1 };
    struct call admin = dht_admin();
    int64_t count;

    for (uint32_t i = 0; i < subvols; i++) {
        AUTO(fanout) fan = subvol_bricks_call(dht->subvol[i], &admin, FOP_IPC, &args);
        for (uint32_t j = 0; fan && j < fan->count; j++) {
            if (dict_get_int(fan->leg[j].reply.ipc.xdata, key, &count) == 0) {
                counts.least = MIN(counts.least, count);
                counts.most = MAX(counts.most, count);
            }
        }
    }
    return counts;
}

static bool have_same_clients(struct dht *dht)
{
    const struct client_counts counts = count_clients(dht, dht->count, MIGRATION_USERS_KEY);

    return counts.least >= counts.most;
}

bool rebalance_note_foreign_clients(struct rebalance *rebalance)
{
    struct rebalance_state *state = &rebalance->state;
    const int64_t most = count_clients(rebalance->dht, 1, MIGRATION_FOREIGN_KEY).most;

    if (most > 0 && !state->note[0])
        snprintf(state->note, sizeof(state->note),
                 "clients of GlusterFS keep old layouts: mount them again after this task");
    return most != 0;
}

/* Right after add-brick some clients are still connecting, and would miss the files that move. */
static void await_clients(struct rebalance *rebalance)
{
    uint64_t until_ns = env_now_ns() + CLIENTS_WAIT_S * NS_PER_S;

    for (bool is_ready = false; !is_ready && rebalance_goes_on(rebalance); env_sleep(TICK_NS))
        is_ready = have_same_clients(rebalance->dht) || env_now_ns() >= until_ns;
}

/* GlusterFS's bricks do not tell. */
static uint64_t estimate_inodes(const struct rebalance *rebalance)
{
    AUTO(dict) xdata = dict_new();
    const struct ipc_args args = { .op = MIGRATION_CLIENTS, .xdata = xdata };
    struct call admin = dht_admin();
    uint64_t sum = 0;

    if (!xdata || dict_set_int(xdata, MIGRATION_INODES_KEY, 1) < 0)
        return 0;
    for (uint32_t i = 0; i < rebalance->dht->count; i++) {
        DHT_REPLY(ipc) reply = { 0 };
        int64_t count;
        if (rebalance->is_local[i] &&
            fop_ipc(subvol_first_brick(rebalance->dht->subvol[i]), &admin, &args, &reply) >= 0 &&
            dict_get_int(reply.xdata, MIGRATION_INODES_KEY, &count) == 0)
            sum += (uint64_t)count;
    }
    return sum;
}

static void progress_update(struct rebalance *rebalance)
{
    double done = (double)rebalance->work_done, total = (double)rebalance->work_total;

    /* The files that are yet to be listed are taken to be like the others. */
    if (rebalance->pass == PASS_LINK && rebalance->is_running && rebalance->scanned > 0)
        total *= (double)MAX(rebalance->inodes, rebalance->scanned) / (double)rebalance->scanned;
    job_progress(&rebalance->job, rebalance->work_done, (uint64_t)MIN(total, (double)INT64_MAX));
    rebalance->state.percent = total > done ? (uint64_t)(100 * done / total) : 0;
    rebalance->state.left_s = job_seconds_left(&rebalance->job);
}

static void run_pass(struct rebalance *rebalance, enum pass_kind pass)
{
    if (pass == PASS_LINK)
        rebalance->inodes = estimate_inodes(rebalance);
    job_reset_rate(&rebalance->job);
    progress_update(rebalance);
    rebalance_pass(rebalance, pass);
}

static void run_round(struct rebalance *rebalance)
{
    uint32_t local = 0;

    rebalance->is_interrupted = survey(rebalance, &local) < 0;
    if (rebalance->is_interrupted)
        return;
    rebalance_round_begin(rebalance);
    job_reset_rate(&rebalance->job);
    rebalance->state.note[0] = '\0';
    if (local > 0 && rebalance->rounds == 0)
        await_clients(rebalance);
    if (local > 0 && rebalance->pass == PASS_LINK)
        run_pass(rebalance, PASS_LINK);
    if (rebalance->misplaced > 0)
        run_pass(rebalance, PASS_MOVE);
}

/* Emptying a subvolume ends only with a round that finds nothing, and waits for busy files. */
static enum rebalance_status outcome(const struct rebalance *rebalance)
{
    bool is_left = rebalance->retries > 0 && rebalance->rounds < ROUNDS_MAX;

    if (rebalance->kind == REBALANCE_REMOVE)
        is_left = rebalance->moved > 0 ||
                  (rebalance->state.failures == 0 && rebalance->misplaced + rebalance->retries > 0);
    if (is_left)
        return REBALANCE_RUNNING;
    return rebalance->state.failures > 0 ? REBALANCE_FAILED : REBALANCE_COMPLETE;
}

static void save(struct rebalance *rebalance, const struct rebalance_state *state)
{
    const int ret = rebalance_state_save(rebalance->state_file, state);

    if (ret < 0 && ret != rebalance->save_error)
        log_error(rebalance->dht->xl, ret, "cannot record the progress in %s",
                  rebalance->state_file);
    rebalance->save_error = ret;
}

static void publish(struct rebalance *rebalance, uint64_t elapsed_ns)
{
    rebalance->state.run_ms += elapsed_ns / NS_PER_MS;
    progress_update(rebalance);
    struct rebalance_state shown = rebalance->state;
    if (rebalance->edited_path &&
        env_now_ns() > rebalance->edited_since_ns + LOCK_NOTE_S * NS_PER_S)
        snprintf(shown.note, sizeof(shown.note), WAITING "a client's lock on %.800s",
                 rebalance->edited_path);
    if (strncmp(shown.note, WAITING, strlen(WAITING)) == 0)
        job_wait(&rebalance->job, "%s", shown.note + strlen(WAITING));
    else if (rebalance->awaits_files)
        job_wait(&rebalance->job, "files that cannot move yet");
    else
        job_resume(&rebalance->job);
    save(rebalance, &shown);
}

static void run_rounds(void *arg)
{
    struct rebalance *rebalance = arg;
    struct graph *graph = rebalance->dht->xl->graph;
    uint64_t pause_ns = 0;

    while (rebalance->state.status == REBALANCE_RUNNING && is_current(rebalance)) {
        rebalance->awaits_files = pause_ns > 0 && !rebalance->is_interrupted;
        pause_for(rebalance, pause_ns);
        rebalance->awaits_files = false;
        graph_enter(graph);
        run_round(rebalance);
        graph_leave(graph);
        pause_ns = MIN(2 * pause_ns + TICK_NS,
                       (rebalance->is_interrupted ? 1 : PAUSE_MAX_S) * NS_PER_S);
        if (rebalance->is_interrupted)
            continue;
        rebalance_cursor_drop(rebalance);
        rebalance->rounds++;
        rebalance->state.status = outcome(rebalance);
        if (rebalance->awaits_repair)
            pause_ns = REPAIR_WAIT_S * NS_PER_S;
        else if (rebalance->moved > 0)
            pause_ns = 0;
        rebalance->awaits_repair = false;
    }
    rebalance->is_running = false;
}

static void run_task(struct rebalance *rebalance)
{
    rebalance->is_running = rebalance->may_resume = true;
    rebalance->rounds = 0;
    if (fiber_start("rebalance", run_rounds, rebalance) < 0)
        return;
    for (bool is_last = false; !is_last;) {
        uint64_t start_ns = env_now_ns();
        while (rebalance->is_running && env_now_ns() - start_ns < NS_PER_S / 2)
            env_sleep(TICK_NS / 5);
        is_last = !rebalance->is_running;
        publish(rebalance, env_now_ns() - start_ns);
    }
    log_info(rebalance->dht->xl, 0,
             "rebalance ends: %llu files migrated, %llu skipped, %llu failed",
             (unsigned long long)rebalance->state.files,
             (unsigned long long)rebalance->state.skipped,
             (unsigned long long)rebalance->state.failures);
}

static gfid_t wanted_task(struct rebalance *rebalance)
{
    HOLD(&rebalance->dht->mutex);
    rebalance->kind = (enum rebalance_kind)rebalance->dht->task_kind;
    return rebalance->dht->task;
}

/* A new volfile may bring the next task before glusterd has stopped this process. */
static void serve(void *arg)
{
    struct rebalance *rebalance = arg;

    for (; !rebalance->dht->is_stopping; env_sleep(TICK_NS)) {
        gfid_t task = wanted_task(rebalance);
        if (!gfid_equal(&task, &rebalance->state.task))
            rebalance_state_load(rebalance->state_file, &task, &rebalance->state);
        if (gfid_is_null(&task))
            continue;
        if (rebalance->state.status == REBALANCE_RUNNING) {
            job_begin(&rebalance->job, rebalance_job_type(rebalance->kind),
                      &(struct job_target){ 0 });
            run_task(rebalance);
            job_end(&rebalance->job);
        } else if (rebalance->save_error < 0) {
            save(rebalance, &rebalance->state);
        }
    }
}

int dht_rebalance_start(struct dht *dht)
{
    const char *state_file = option_set_get(&dht->xl->options, "rebalance-state");

    if (!state_file)
        return 0;
    struct rebalance *rebalance = dht->rebalance = calloc(1, sizeof(*rebalance));
    if (!rebalance)
        return -ENOMEM;
    rebalance->dht = dht;
    pacer_init(&rebalance->pacer);
    fgroup_init(&rebalance->workers, 0);
    rebalance->state_file = strdup(state_file);
    if (asprintf(&rebalance->cursor_file, "%s.cursor", state_file) < 0)
        rebalance->cursor_file = NULL;
    return rebalance->state_file && rebalance->cursor_file
               ? fgroup_start(&dht->background, "rebalance-task", serve, rebalance)
               : -ENOMEM;
}

void dht_rebalance_free(struct rebalance *rebalance)
{
    if (!rebalance)
        return;
    fgroup_fini(&rebalance->workers);
    pacer_fini(&rebalance->pacer);
    pending_dirs_fini(&rebalance->pending);
    free(rebalance->cursor_file);
    free(rebalance->state_file);
    free(rebalance);
}
