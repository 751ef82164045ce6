/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick has a keeper: a fiber that brings its process up, watches it, and brings it up again.
 *
 *     wanted?  --no--> its process ends, the keeper too
 *       | yes                                     died
 *     found by its pid file, or started  -->  watched  --> at once, or after a pause if it did not
 *       | failed                                            serve for long
 *     a pause that doubles, or until somebody kicks
 *
 * Keeps:  the keepers; each has a reference of the volume as it was configured last.
 * Locks:  bricks->mutex for all of it, never over a wait. */
#include "mgmt/process/bricks/brick_keeper.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "mgmt/feature.h"
#include "mgmt/store/store.h"

extern void __lsan_ignore_object(const void *object) __attribute__((weak));

enum {
    STARTS_MAX = 8,      /* at once */
    START_STALL_S = 10,  /* no new start for so long: the running ones hang, and others go on */
    PORTS_TRIED_MAX = 5, /* for one start: somebody may take a port that was free just now */
    STEADY_MS = 1000,    /* who served so long is started again without a pause */
    PAUSE_MS = 250,      /* the first one; doubled with each failure */
    PAUSE_MAX_MS = 30000,
    DEATHS_COUNTED_MAX = 3, /* who served at all is back within 3 s, however often it dies */
    PING_EVERY_MS = 10000,  /* at most */
    PING_SILENT_MS = 250,   /* while we wait for its first answer */
    END_LIMIT_S = 20,       /* then it is killed */
    LOST_MS = 1000,         /* without its socket: it has been deleted, nobody is just making it */
};

void keeper_unref(struct keeper *keeper)
{
    if (!keeper || atomic_fetch_sub(&keeper->refs, 1) > 1)
        return;
    brick_process_fini(&keeper->process);
    brick_files_fini(&keeper->files);
    volume_unref(keeper->volume);
    json_decref(keeper->report);
    free(keeper->name);
    bricks_unref(keeper->bricks);
    free(keeper);
}

struct keeper *keeper_ref(struct keeper *keeper)
{
    atomic_fetch_add(&keeper->refs, 1);
    return keeper;
}

void keeper_wake_locked(struct keeper *keeper)
{
    fcond_wake_all(&keeper->changed);
    fcond_wake_all(&keeper->bricks->changed);
}

/* Who was told to end answers still, for a moment. */
bool keeper_is_online_locked(const struct keeper *keeper)
{
    return keeper->phase == PHASE_RUNNING && keeper->is_answering && !keeper->has_died &&
           !keeper->ended_ns && !keeper->must_restart;
}

enum server_quorum keeper_quorum_locked(const struct keeper *keeper)
{
    return server_quorum_applies(keeper->volume) ? keeper->bricks->quorum : SERVER_QUORUM_MET;
}

/* What the keeper's fiber works with: the volume may be another one at its next wait. */
static struct volume *keeper_volume(struct keeper *keeper, unsigned *ret_index)
{
    HOLD(&keeper->bricks->mutex);

    *ret_index = keeper->index;
    return volume_ref(keeper->volume);
}

/* The search reads every process of the host. It is needless while this glusterd has started each
 * process of the brick, and each has ended when it was told to. */
static void keeper_end_strays(struct keeper *keeper)
{
    unsigned index;
    AUTO(volume) volume = keeper_volume(keeper, &index);

    if (keeper->may_have_strays && keeper->files.pid_file)
        brick_strays_end(&keeper->files, volume->bricks[index].path);
    keeper->may_have_strays = false;
}

/* --- up --------------------------------------------------------------------------------------- */

static bool start_slot_take(struct keeper *keeper)
{
    struct bricks *bricks = keeper->bricks;
    HOLD(&bricks->mutex);

    keeper->phase = PHASE_STARTING;
    while ((!bricks->may_start || keeper_quorum_locked(keeper) != SERVER_QUORUM_MET) &&
           keeper->is_wanted && !bricks->is_ending)
        fcond_wait(&bricks->changed, &bricks->mutex, "the pool");
    while (bricks->starting >= STARTS_MAX && keeper->is_wanted && !bricks->is_ending &&
           env_now_ns() < bricks->last_start_ns + START_STALL_S * NS_PER_S)
        (void)fcond_wait_until(&bricks->changed, &bricks->mutex, "other bricks' starts",
                               bricks->last_start_ns +
                                   START_STALL_S * NS_PER_S); /* looked at above */
    if (!keeper->is_wanted || bricks->is_ending)
        return false;
    bricks->starting++;
    bricks->last_start_ns = env_now_ns();
    return true;
}

static void start_slot_free(struct keeper *keeper)
{
    HOLD(&keeper->bricks->mutex);

    keeper->bricks->starting--;
    fcond_wake_all(&keeper->bricks->changed);
}

static bool keeper_is_wanted(void *arg)
{
    struct keeper *keeper = arg;
    HOLD(&keeper->bricks->mutex);

    return keeper->is_wanted;
}

static int keeper_start(struct keeper *keeper, const struct volume *volume, unsigned index,
                        char error[BRICKS_ERROR_SIZE])
{
    const struct paths *paths = keeper->bricks->paths;
    struct brick_start start = { .is_wanted = keeper_is_wanted, .arg = keeper };
    uint16_t last = store_get_port(paths->work_dir, volume, index);
    int ret = -EADDRINUSE;

    for (unsigned i = 0; i < PORTS_TRIED_MAX && ret < 0; i++) {
        ret = keeper_choose_port(keeper, i == 0 ? last : 0);
        if (ret < 0) {
            snprintf(error, BRICKS_ERROR_SIZE, "no port from %u to %u is free", paths->base_port,
                     paths->max_port);
            return ret;
        }
        start.port = keeper->port; /* written by this fiber alone */
        ret = brick_process_start(paths, volume, index, &keeper->files, &start, error);
        if (ret == -ECANCELED || ret == -ETIMEDOUT || (ret < 0 && port_is_free(start.port)))
            return ret; /* for another reason than the port */
    }
    if (ret == 0 && start.port != last) {
        int kept = store_set_port(paths->work_dir, volume, index, start.port);
        if (kept < 0)
            log_warn("management", kept,
                     "cannot save the port of brick %s: it will change at the next restart",
                     keeper->name);
    }
    return ret;
}

/* When no process is known. One that a former glusterd began may be faster than ours: *ret_is_new
 * tells. */
static int keeper_renew(struct keeper *keeper, const struct volume *volume, unsigned index,
                        struct brick_process *ret_process, bool *ret_is_new,
                        char error[BRICKS_ERROR_SIZE])
{
    const char *path = volume->bricks[index].path;

    keeper_end_strays(keeper);
    if (!start_slot_take(keeper))
        return -ECANCELED;
    int ret = keeper_start(keeper, volume, index, error);
    start_slot_free(keeper);
    keeper->may_have_strays = true; /* until the new process is found */
    for_each_feature(feature)
        if (ret == 0 && feature->brick_started)
            feature->brick_started(keeper->bricks->glusterd, volume, path);
    *ret_is_new = ret == 0;
    if (ret < 0 && ret != -EIO)
        return ret;
    int found = brick_process_find(&keeper->files, path, ret_process);
    if (ret == 0 && found == -ESRCH)
        snprintf(error, BRICKS_ERROR_SIZE, "it exited right after it started");
    return found == 0 || ret == 0 ? found : ret;
}

/* A process that is there already, or a new one. */
static int keeper_bring_up(struct keeper *keeper, char error[BRICKS_ERROR_SIZE])
{
    struct brick_process process = { .fd = -1 };
    unsigned index;
    AUTO(volume) volume = keeper_volume(keeper, &index);
    bool is_new = false;
    int ret = 0;

    if (!keeper->files.pid_file)
        ret = brick_files_make(keeper->bricks->paths, volume, index, &keeper->files);
    if (ret == 0)
        ret = brick_process_find(&keeper->files, volume->bricks[index].path, &process);
    if (ret == -ESRCH)
        ret = keeper_renew(keeper, volume, index, &process, &is_new, error);
    if (ret < 0) {
        if (!error[0])
            snprintf(error, BRICKS_ERROR_SIZE, "%s", strerror(-ret));
        return ret;
    }
    keeper->may_have_strays = !is_new;
    log_info("management", 0, "brick %s %s: pid %d, port %u", keeper->name,
             is_new ? "started" : "was running", (int)process.pid, process.port);
    HOLD(&keeper->bricks->mutex);
    brick_process_fini(&keeper->process);
    keeper->process = process;
    keeper->port = process.port;
    keeper->ended_ns = keeper->ping_ns = keeper->lost_ns = 0;
    keeper->phase = PHASE_RUNNING;
    keeper->is_answering = is_new;
    keeper->has_died = keeper->must_restart = keeper->has_trouble = false;
    json_decref(TAKE(keeper->report));
    keeper->since_ns = env_now_ns();
    keeper->is_kicked &= !is_new; /* one that was found may be about to fail */
    keeper->error[0] = '\0';
    fcond_wake_all(&keeper->bricks->changed);
    return 0;
}

/* --- watched ---------------------------------------------------------------------------------- */

/* A fiber beside the keeper's: it only waits for the process's end. */
static void death_run(void *arg)
{
    AUTO(keeper) keeper = arg;

    while (env_poll(keeper->process.fd, POLLIN, 0) < 0)
        env_sleep(NS_PER_S);                           /* no memory to wait with */
    (void)waitpid(keeper->process.pid, NULL, WNOHANG); /* ours where we are the host's first */
    HOLD(&keeper->bricks->mutex);
    keeper->has_died = true;
    keeper->is_answering = false;
    keeper_wake_locked(keeper);
}

/* Nobody will reach it again: another process has to take its place. */
static bool is_lost_locked(const struct keeper *keeper, uint64_t now_ns)
{
    if (!keeper->lost_ns || now_ns - keeper->lost_ns < LOST_MS * NS_PER_MS)
        return false;
    if (!keeper->ended_ns)
        log_warn("management", 0, "the socket of brick %s (pid %d) was deleted: restarting it",
                 keeper->name, (int)keeper->process.pid);
    return true;
}

/* Each brick is asked at moments of its own. Those that a pause of the host brought together would
 * else be asked together from then on, with stacks and connections for all of them. */
static uint64_t ping_pause_ns(const struct keeper *keeper)
{
    uint32_t random;

    if (!keeper->is_answering)
        return PING_SILENT_MS * NS_PER_MS;
    env_random(&random, sizeof(random));
    return (PING_EVERY_MS - random % (PING_EVERY_MS / 2)) * NS_PER_MS;
}

/* What is due while it runs: questions whether it answers; its end, when it is not wanted. */
static void keeper_tend_locked(struct keeper *keeper, uint64_t now_ns)
{
    bool may_run = keeper->is_wanted && !keeper->must_restart &&
                   keeper_quorum_locked(keeper) != SERVER_QUORUM_LOST;

    if ((may_run && !is_lost_locked(keeper, now_ns)) || keeper->ended_ns) {
        if (!keeper->ended_ns && now_ns >= keeper->ping_ns) {
            keeper_ping_locked(keeper);
            keeper->ping_ns = now_ns + ping_pause_ns(keeper);
        }
    } else if (now_ns < keeper->linger_ns) {
        keeper->ping_ns = keeper->linger_ns;
    } else {
        keeper->ended_ns = now_ns;
        brick_process_signal(&keeper->process, SIGTERM);
    }
    if (keeper->ended_ns && now_ns - keeper->ended_ns >= END_LIMIT_S * NS_PER_S) {
        log_warn("management", 0, "brick %s does not stop: killing it", keeper->name);
        keeper->ended_ns = now_ns;
        brick_process_signal(&keeper->process, SIGKILL);
    }
}

/* Until the process has ended. false: it has not, but we do. */
static bool keeper_watch_end(struct keeper *keeper)
{
    struct bricks *bricks = keeper->bricks;
    HOLD(&bricks->mutex);

    while (!keeper->has_died && !bricks->is_ending) {
        uint64_t now_ns = env_now_ns();
        keeper_tend_locked(keeper, now_ns);
        uint64_t until_ns = keeper->ended_ns ? keeper->ended_ns + END_LIMIT_S * NS_PER_S
                                             : keeper->ping_ns;
        /* late or woken: the same is looked at */
        (void)fcond_wait_until(&keeper->changed, &bricks->mutex, "brick", until_ns);
    }
    return keeper->has_died;
}

static void keeper_watch(struct keeper *keeper)
{
    if (fiber_start("brick's end", death_run, keeper_ref(keeper)) < 0) {
        keeper_unref(keeper);
        env_sleep(NS_PER_S); /* and found again by its pid file */
        return;
    }
    if (!keeper_watch_end(keeper)) {
        /* The brick outlives glusterd, so death_run still has its reference at exit. */
        if (__lsan_ignore_object)
            __lsan_ignore_object(keeper);
        return;
    }
    if (keeper->ended_ns) { /* written by this fiber alone, as failures */
        log_info("management", 0, "brick %s has stopped", keeper->name);
        keeper->failures = 0;
        keeper_end_strays(keeper); /* who waited for its place */
        brick_files_remove(&keeper->files);
        return;
    }
    keeper->may_have_strays = true;
    bool was_steady = env_now_ns() - keeper->since_ns > STEADY_MS * NS_PER_MS;
    keeper->failures = was_steady ? 0 : MIN(keeper->failures + 1, DEATHS_COUNTED_MAX);
    log_error("management", 0, "brick %s (pid %d) has died: starting it again", keeper->name,
              (int)keeper->process.pid);
}

/* --- the keeper's life ------------------------------------------------------------------------ */

/* Before another attempt, unless it is the first one. */
static void keeper_pause(struct keeper *keeper)
{
    struct bricks *bricks = keeper->bricks;
    HOLD(&bricks->mutex);

    if (keeper->failures == 0)
        return;
    uint64_t pause_ms = MIN((uint64_t)PAUSE_MS << MIN(keeper->failures - 1, 8u), PAUSE_MAX_MS);
    uint64_t until_ns = env_now_ns() + pause_ms * NS_PER_MS;
    int ret = 0;

    while (ret == 0 && keeper->is_wanted && !keeper->is_kicked && !bricks->is_ending)
        ret = fcond_wait_until(&bricks->changed, &bricks->mutex, "another attempt", until_ns);
    keeper->phase = PHASE_STARTING;
}

static void keeper_failed(struct keeper *keeper, const char *error)
{
    keeper->failures++;
    log_error("management", 0, "brick %s cannot be started: %s", keeper->name, error);
    HOLD(&keeper->bricks->mutex);
    snprintf(keeper->error, sizeof(keeper->error), "%s", error);
    keeper->phase = PHASE_PAUSING;
    keeper->is_kicked = false;
    fcond_wake_all(&keeper->bricks->changed);
}

static bool keeper_is_dismissed(struct keeper *keeper)
{
    HOLD(&keeper->bricks->mutex);

    return !keeper->is_wanted && !keeper->bricks->is_ending;
}

/* false: not wanted, off the list, and nobody finds it any more. */
static bool keeper_goes_on(struct keeper *keeper)
{
    struct bricks *bricks = keeper->bricks;
    HOLD(&bricks->mutex);

    if (keeper->is_wanted && !bricks->is_ending)
        return true;
    TAILQ_REMOVE(&bricks->keepers, keeper, link);
    fcond_wake_all(&bricks->changed);
    return false;
}

/* Of a brick that should not run: what a former glusterd left, because it was killed between a
 * volume's stop and the end of its bricks. */
static void keeper_end_leftover(struct keeper *keeper)
{
    char error[BRICKS_ERROR_SIZE] = "";
    bool is_wanted;
    {
        HOLD(&keeper->bricks->mutex);
        is_wanted = keeper->is_wanted;
    }
    if (!is_wanted && keeper_bring_up(keeper, error) == 0) /* unwanted ones are only found */
        keeper_watch(keeper);
}

void keeper_run(void *arg)
{
    AUTO(keeper) keeper = arg;
    char error[BRICKS_ERROR_SIZE];

    keeper_end_leftover(keeper);
    while (keeper_goes_on(keeper)) {
        error[0] = '\0';
        int ret = keeper_bring_up(keeper, error);
        if (ret == 0)
            keeper_watch(keeper);
        else if (ret != -ECANCELED)
            keeper_failed(keeper, error);
        keeper_pause(keeper);
        if (keeper_is_dismissed(keeper)) /* the brick's next keeper will not search */
            keeper_end_strays(keeper);
    }
}

struct keeper *keeper_new(struct bricks *bricks, const struct volume *volume, unsigned index)
{
    struct keeper *keeper = calloc(1, sizeof(*keeper));
    const struct brick *brick = &volume->bricks[index];

    if (!keeper || asprintf(&keeper->name, "%s:%s", brick->host, brick->path) < 0) {
        free(keeper);
        return NULL;
    }
    keeper->refs = 1;
    atomic_fetch_add(&bricks->refs, 1);
    keeper->bricks = bricks;
    keeper->volume = volume_ref(volume);
    keeper->index = index;
    keeper->process.fd = -1;
    keeper->may_have_strays = !bricks->is_followed; /* from an earlier glusterd */
    fcond_init(&keeper->changed);
    return keeper;
}
