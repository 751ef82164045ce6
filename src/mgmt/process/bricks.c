/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The set of this server's bricks: one keeper (brick_keeper.h) for each that the configuration
 * names, and queries about them.
 * Locks: bricks->mutex, never over a wait. */
#include "mgmt/process/bricks.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/glusterd.h"
#include "mgmt/process/bricks/brick_keeper.h"

enum {
    MOUNTS_REST_S = 5,      /* between looks, where much is mounted */
};

void bricks_unref(struct bricks *bricks)
{
    if (atomic_fetch_sub(&bricks->refs, 1) > 1)
        return;
    pthread_mutex_destroy(&bricks->mutex);
    free(bricks);
}

static const struct brick *brick_of(const struct keeper *keeper)
{
    return &keeper->volume->bricks[keeper->index];
}

/* volume NULL: the one that is to serve path now; a former volume's may still be ending. */
static struct keeper *keeper_find_locked(struct bricks *bricks, const char *volume,
                                         const char *path)
{
    struct keeper *keeper;

    TAILQ_FOREACH(keeper, &bricks->keepers, link)
        if (strcmp(brick_of(keeper)->path, path) == 0 &&
            (volume ? strcmp(keeper->volume->name, volume) == 0 : keeper->is_wanted))
            return keeper;
    return NULL;
}

/* --- all of them ------------------------------------------------------------------------------ */

static void keepers_wake_locked(struct bricks *bricks)
{
    struct keeper *keeper;

    TAILQ_FOREACH(keeper, &bricks->keepers, link)
        fcond_wake_all(&keeper->changed);
    fcond_wake_all(&bricks->changed);
}

/* Something was mounted: it may be the disk for which a brick waits. */
static void mounts_run(void *arg)
{
    struct bricks *bricks = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, "/proc/self/mountinfo", O_RDONLY | O_CLOEXEC, 0);

    while (fd >= 0 && env_poll(fd, POLLPRI, 0) >= 0) {
        {
            struct keeper *keeper;
            HOLD(&bricks->mutex);
            TAILQ_FOREACH(keeper, &bricks->keepers, link)
                keeper->is_kicked |= keeper->phase == PHASE_PAUSING;
            fcond_wake_all(&bricks->changed);
        }
        env_sleep(MOUNTS_REST_S * NS_PER_S);
    }
    bricks_unref(bricks);
}

int bricks_new(struct glusterd *glusterd, struct bricks **ret_bricks)
{
    struct bricks *bricks = calloc(1, sizeof(*bricks));
    if (!bricks)
        return -ENOMEM;

    bricks->refs = 1;
    bricks->glusterd = glusterd;
    bricks->paths = &glusterd->paths;
    pthread_mutex_init(&bricks->mutex, NULL);
    fcond_init(&bricks->changed);
    TAILQ_INIT(&bricks->keepers);
    bricks->refs++;
    if (fiber_start("mounts", mounts_run, bricks) < 0)
        bricks->refs--; /* then they are found after their pauses */
    *ret_bricks = bricks;
    return 0;
}

void bricks_end(struct bricks *bricks)
{
    if (!bricks)
        return;
    HOLD(&bricks->mutex);
    bricks->is_ending = true;
    keepers_wake_locked(bricks);
}

void bricks_free(struct bricks *bricks)
{
    bricks_end(bricks);
    if (bricks)
        bricks_unref(bricks); /* fibers that still wait for a process have references */
}

static void brick_follow_locked(struct bricks *bricks, const struct volume *volume, unsigned index)
{
    const struct brick *brick = &volume->bricks[index];
    struct keeper *keeper = keeper_find_locked(bricks, volume->name, brick->path);
    bool is_wanted = brick_is_wanted(volume, index);

    if (keeper) {
        TAILQ_REMOVE(&bricks->keepers, keeper, link); /* so the next one is found at the head */
        TAILQ_INSERT_TAIL(&bricks->keepers, keeper, link);
        if (keeper->volume != volume)
            keeper_wake_locked(keeper);
        volume_unref(keeper->volume);
        keeper->volume = volume_ref(volume);
        keeper->index = index;
        keeper->is_wanted = is_wanted;
        return;
    }
    if (!is_wanted && bricks->is_followed)
        return;
    keeper = keeper_new(bricks, volume, index);
    if (keeper) {
        keeper->is_wanted = is_wanted;
        TAILQ_INSERT_TAIL(&bricks->keepers, keeper, link);
        if (fiber_start("brick", keeper_run, keeper) == 0)
            return;
        TAILQ_REMOVE(&bricks->keepers, keeper, link);
        keeper_unref(keeper);
    }
    log_error("management", -ENOMEM, "cannot supervise brick %s:%s", brick->host, brick->path);
}

void bricks_follow(struct bricks *bricks, const struct config *now)
{
    struct keeper *keeper;
    HOLD(&bricks->mutex);

    bricks->node = now->node;
    TAILQ_FOREACH(keeper, &bricks->keepers, link) {
        const struct volume *next = config_volume(now, keeper->volume->name);
        if (keeper->is_wanted && next && next->brick_count < keeper->volume->brick_count)
            keeper->linger_ns = env_now_ns() + REPLICA_LINGER_S * NS_PER_S;
        keeper->is_wanted = false; /* unless it is named below */
    }
    for (unsigned i = 0; i < now->volume_count; i++)
        for (unsigned j = 0; j < now->volumes[i]->brick_count; j++)
            if (gfid_equal(&now->volumes[i]->bricks[j].node, &now->node))
                brick_follow_locked(bricks, now->volumes[i], j);
    TAILQ_FOREACH(keeper, &bricks->keepers, link)
        if (!keeper->is_wanted)
            keeper_wake_locked(keeper);
    bricks->is_followed = true;
    fcond_wake_all(&bricks->changed);
}

void bricks_allow_starts(struct bricks *bricks)
{
    HOLD(&bricks->mutex);

    bricks->may_start = true;
    fcond_wake_all(&bricks->changed);
}

bool bricks_set_quorum(struct bricks *bricks, enum server_quorum quorum)
{
    HOLD(&bricks->mutex);

    if (bricks->quorum == quorum)
        return false;
    bricks->quorum = quorum;
    keepers_wake_locked(bricks);
    return true;
}

/* 0: as it should be; -EAGAIN: not yet; -ECANCELED: somebody wants the opposite by now. */
static int brick_judge_locked(struct bricks *bricks, const struct volume *volume, unsigned index,
                              char error[BRICKS_ERROR_SIZE])
{
    struct keeper *keeper =
        keeper_find_locked(bricks, volume->name, volume->bricks[index].path);
    bool is_wanted = brick_is_wanted(volume, index);

    if (!is_wanted && !keeper)
        return 0;
    if (is_wanted != (keeper && keeper->is_wanted)) {
        snprintf(error, BRICKS_ERROR_SIZE, "the volume was %s in the meantime",
                 is_wanted ? "stopped" : "started");
        return -ECANCELED;
    }
    if (!is_wanted)
        return -EAGAIN;
    if (keeper_quorum_locked(keeper) == SERVER_QUORUM_LOST) {
        snprintf(error, BRICKS_ERROR_SIZE, "brick %.200s: server quorum is not met", keeper->name);
        return -ENOLINK;
    }
    if (keeper->phase != PHASE_PAUSING || keeper->is_kicked)
        return keeper_is_online_locked(keeper) && keeper->doubts == keeper->dispelled ? 0 : -EAGAIN;
    snprintf(error, BRICKS_ERROR_SIZE, "brick %.200s: %.300s", keeper->name, keeper->error);
    return -EIO;
}

static int volume_judge_locked(struct bricks *bricks, const struct volume *volume,
                               char error[BRICKS_ERROR_SIZE])
{
    int ret = 0;

    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        if (gfid_equal(&volume->bricks[i].node, &bricks->node)) {
            ret = brick_judge_locked(bricks, volume, i, error);
            if (ret == -EAGAIN)
                snprintf(error, BRICKS_ERROR_SIZE, "brick %.200s:%.250s does not %s",
                         volume->bricks[i].host, volume->bricks[i].path,
                         brick_is_wanted(volume, i) ? "answer" : "stop");
        }
    return ret;
}

int bricks_wait(struct bricks *bricks, const struct volume *volume, uint64_t until_ns,
                char error[BRICKS_ERROR_SIZE])
{
    HOLD(&bricks->mutex);
    int ret = volume_judge_locked(bricks, volume, error);

    while (ret == -EAGAIN && !bricks->is_ending) {
        if (fcond_wait_until(&bricks->changed, &bricks->mutex, "bricks", until_ns) < 0)
            return -ETIMEDOUT;
        ret = volume_judge_locked(bricks, volume, error);
    }
    return ret == -EAGAIN ? -ECANCELED : ret;
}

void bricks_kick(struct bricks *bricks, const struct volume *volume)
{
    struct keeper *keeper;
    HOLD(&bricks->mutex);

    TAILQ_FOREACH(keeper, &bricks->keepers, link) {
        if (strcmp(keeper->volume->name, volume->name) != 0)
            continue;
        keeper->is_kicked = !keeper_is_online_locked(keeper);
        keeper->doubts++;
        keeper->ping_ns = 0;
        keeper_wake_locked(keeper);
    }
}

void bricks_restart(struct bricks *bricks, const struct volume *volume)
{
    struct keeper *keeper;
    HOLD(&bricks->mutex);

    TAILQ_FOREACH(keeper, &bricks->keepers, link) {
        if (strcmp(keeper->volume->name, volume->name) != 0)
            continue;
        keeper->must_restart = keeper->phase == PHASE_RUNNING && !keeper->has_died;
        keeper_wake_locked(keeper);
    }
}

void bricks_state(struct bricks *bricks, const struct volume *volume, unsigned index,
                  struct brick_state *ret_state)
{
    const struct brick *brick = &volume->bricks[index];
    HOLD(&bricks->mutex);
    struct keeper *keeper = keeper_find_locked(bricks, volume->name, brick->path);
    bool is_up = keeper && keeper->phase == PHASE_RUNNING && !keeper->has_died;

    *ret_state = (struct brick_state){
        .is_local = gfid_equal(&brick->node, &bricks->node),
        .is_online = keeper && keeper_is_online_locked(keeper),
        .has_trouble = is_up && keeper->has_trouble,
        .port = is_up ? keeper->process.port : 0,
        .pid = is_up ? keeper->process.pid : -1,
        .since_ns = is_up ? keeper->since_ns : 0,
    };
    if (keeper && !is_up)
        snprintf(ret_state->error, sizeof(ret_state->error), "%s",
                 keeper_quorum_locked(keeper) == SERVER_QUORUM_LOST ? "server quorum is not met"
                                                                    : keeper->error);
}

static struct keeper *keeper_get(struct bricks *bricks, const struct volume *volume, unsigned index)
{
    HOLD(&bricks->mutex);
    struct keeper *keeper = keeper_find_locked(bricks, volume->name, volume->bricks[index].path);

    return keeper ? keeper_ref(keeper) : NULL;
}

static json_t *reported_answer(struct bricks *bricks, const struct volume *volume, unsigned index,
                               const char *what)
{
    json_auto_t *report = bricks_calm_report(bricks, volume, index);
    const json_t *answer = json_object_get(report, what);

    return json_is_object(answer) ? json_deep_copy(answer) : NULL;
}

int bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
               const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    if (command_truth(request, "routine") &&
        (*ret_reply = reported_answer(bricks, volume, index, command_text(request, "what", ""))))
        return 0;
    AUTO(keeper) keeper = keeper_get(bricks, volume, index);
    struct brick_process process = { .fd = -1 };
    if (keeper)
        keeper_process(keeper, &process);
    int ret = process.socket ? brick_socket_ask(process.socket, request, until_ns, ret_reply)
                             : -ENOTCONN;
    brick_process_fini(&process);
    return ret;
}

json_t *bricks_report(struct bricks *bricks, const struct volume *volume, unsigned index,
                      bool must_test, uint64_t until_ns)
{
    AUTO(keeper) keeper = keeper_get(bricks, volume, index);

    return keeper ? keeper_report(keeper, must_test, until_ns) : NULL;
}

json_t *bricks_calm_report(struct bricks *bricks, const struct volume *volume, unsigned index)
{
    HOLD(&bricks->mutex);
    struct keeper *keeper = keeper_find_locked(bricks, volume->name, volume->bricks[index].path);

    return keeper ? keeper_calm_report_locked(keeper) : NULL;
}

/* --- the port map ----------------------------------------------------------------------------- */

static int port_locked(struct bricks *bricks, const char *path, uint16_t *ret_port)
{
    struct keeper *keeper = keeper_find_locked(bricks, NULL, path);

    if (!keeper)
        return -ENOENT;
    if (!keeper_is_online_locked(keeper))
        return keeper->phase == PHASE_PAUSING || keeper_quorum_locked(keeper) == SERVER_QUORUM_LOST
                   ? -ENOENT
                   : -EAGAIN;
    *ret_port = keeper->process.port;
    return 0;
}

int bricks_port(struct bricks *bricks, const char *path, uint16_t *ret_port)
{
    HOLD(&bricks->mutex);

    return port_locked(bricks, path, ret_port) < 0 ? -ENOENT : 0;
}

int bricks_port_wait(struct bricks *bricks, const char *path, uint64_t until_ns, uint16_t *ret_port)
{
    HOLD(&bricks->mutex);
    int ret = port_locked(bricks, path, ret_port);

    while (ret == -EAGAIN && !bricks->is_ending &&
           fcond_wait_until(&bricks->changed, &bricks->mutex, "brick's start", until_ns) == 0)
        ret = port_locked(bricks, path, ret_port);
    return ret < 0 ? -ENOENT : 0;
}

void bricks_signed(struct bricks *bricks, const char *path, uint16_t port)
{
    HOLD(&bricks->mutex);
    struct keeper *keeper = keeper_find_locked(bricks, NULL, path);

    if (!keeper || keeper->phase != PHASE_RUNNING || keeper->process.port != port)
        return;
    keeper->ping_ns = 0;
    keeper_wake_locked(keeper);
}
