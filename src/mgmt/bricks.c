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
#include "mgmt/bricks.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/brick_process.h"
#include "mgmt/store.h"

enum {
    STARTS_MAX = 8,         /* at once */
    TURN_LIMIT_S = 10,      /* no turn for so long: those who have them hang, and others go on */
    PORTS_TRIED_MAX = 5,    /* for one start: somebody may take a port that was free just now */
    PORT_GUESSES_MAX = 64,  /* then all are looked at, one after the other */
    PORT_PATIENCE_MS = 400, PORT_LOOK_MS = 20,
    STEADY_MS = 1000,       /* who served so long is started again without a pause */
    PAUSE_MS = 250,         /* the first one; doubled with each failure */
    PAUSE_MAX_MS = 30000,
    DEATHS_COUNTED_MAX = 3, /* who served at all is back within 3 s, however often it dies */
    PING_EVERY_MS = 10000,  /* at most */
    PING_SILENT_MS = 250,   /* while we wait for its first answer */
    PING_LIMIT_S = 10,
    END_LIMIT_S = 20,       /* then it is killed */
    MOUNTS_REST_S = 5,      /* between looks, where much is mounted */
    LOST_MS = 1000,         /* without its socket: it has been deleted, nobody is just making it */
};

enum phase {
    PHASE_STARTING, /* also: waits for its turn */
    PHASE_RUNNING,
    PHASE_PAUSING,  /* after a failure: error says which */
};

struct keeper {
    TAILQ_ENTRY(keeper) link;
    _Atomic unsigned refs;
    struct bricks *bricks;
    char *name;                   /* HOST:/path */
    struct brick_files files;     /* the keeper's fiber's alone */
    unsigned failures;            /* the same */
    /* by bricks->mutex: */
    struct volume *volume;        /* as configured last */
    unsigned index;
    bool is_wanted, is_kicked, has_died, is_answering, is_pinged;
    enum phase phase;
    struct brick_process process; /* pid 0: none */
    uint16_t port;                /* kept for it, also while it is down */
    uint64_t ended_ns, ping_ns;   /* when it was told to end; when it is asked next */
    uint64_t lost_ns;             /* since when its socket is missing; 0: it is there */
    unsigned doubts, dispelled;   /* of `start force`: its answers of before do not count */
    char error[BRICKS_ERROR_SIZE];
};

struct bricks {
    _Atomic unsigned refs;
    const struct paths *paths;
    pthread_mutex_t mutex;
    struct fcond changed;         /* anything below, or of a keeper */
    TAILQ_HEAD(, keeper) keepers;
    gfid_t node;
    unsigned starting;
    uint64_t turn_ns;             /* when somebody had his turn last */
    bool is_followed, is_ending;
};

/* --- lives ------------------------------------------------------------------------------------ */

static void bricks_unref(struct bricks *bricks)
{
    if (atomic_fetch_sub(&bricks->refs, 1) > 1)
        return;
    pthread_mutex_destroy(&bricks->mutex);
    free(bricks);
}

static void keeper_unref(struct keeper *keeper)
{
    if (!keeper || atomic_fetch_sub(&keeper->refs, 1) > 1)
        return;
    brick_process_fini(&keeper->process);
    brick_files_fini(&keeper->files);
    volume_unref(keeper->volume);
    free(keeper->name);
    bricks_unref(keeper->bricks);
    free(keeper);
}
AUTO_DEFINE(keeper, keeper_unref)

static struct keeper *keeper_ref(struct keeper *keeper)
{
    atomic_fetch_add(&keeper->refs, 1);
    return keeper;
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

/* Who was told to end answers still, for a moment. */
static bool is_online_locked(const struct keeper *keeper)
{
    return keeper->phase == PHASE_RUNNING && keeper->is_answering && !keeper->has_died &&
           !keeper->ended_ns;
}

/* What the keeper's fiber works with: the volume may be another one at its next wait. */
static struct volume *keeper_volume(struct keeper *keeper, unsigned *ret_index)
{
    HOLD(&keeper->bricks->mutex);

    *ret_index = keeper->index;
    return volume_ref(keeper->volume);
}

/* --- questions to a brick --------------------------------------------------------------------- */

static int socket_ask(const char *socket, const json_t *request, uint64_t until_ns,
                      json_t **ret_reply)
{
    const struct rpc_client_config config = { .name = "management" };
    AUTO(rpc_client) client = NULL;
    struct env_address address;
    int ret = env_address_unix(socket, &address);

    if (ret == 0)
        ret = rpc_client_new(&config, &client);
    if (ret == 0)
        ret = rpc_client_connect(client, &address, RPC_BIND_ANY, until_ns);
    if (ret == -ENOENT || ret == -ECONNREFUSED)
        return -ENOTCONN;
    return ret < 0 ? ret : command_call(client, request, until_ns, ret_reply);
}

/* pid 0: it is down. socket NULL: it has none. */
static void process_look(struct keeper *keeper, struct brick_process *ret_process)
{
    HOLD(&keeper->bricks->mutex);
    const struct brick_process *process = &keeper->process;

    *ret_process = (struct brick_process){ .fd = -1 };
    if (process->pid == 0 || keeper->has_died)
        return;
    ret_process->pid = process->pid;
    ret_process->port = process->port;
    ret_process->socket = process->socket ? strdup(process->socket) : NULL;
}

/* A brick that does not know our commands answers as well; of one that somebody started without a
 * socket we can only see that it listens. */
static bool process_answers(const struct brick_process *process)
{
    uint64_t until_ns = env_now_ns() + PING_LIMIT_S * NS_PER_S;
    json_t *request = json_pack("{s:s}", "command", "ping"), *reply = NULL;
    int ret = -ENOMEM;

    if (!process->socket)
        ret = process->pid && !port_is_free(process->port) ? 0 : -ENOTCONN;
    else if (request)
        ret = socket_ask(process->socket, request, until_ns, &reply);
    if (ret == 0 && command_number(reply, "ret", -1) != 0)
        ret = -EAGAIN; /* it is starting, which may yet fail, or ending */
    json_decref(request);
    json_decref(reply);
    return ret == 0 || ret == -EREMOTEIO;
}

static unsigned keeper_doubts(struct keeper *keeper)
{
    HOLD(&keeper->bricks->mutex);
    return keeper->doubts;
}

static bool socket_is_missing(const struct brick_process *process)
{
    struct stat st;

    return process->socket && env_fstatat(AT_FDCWD, process->socket, &st, 0) == -ENOENT;
}

static void ping_run(void *arg)
{
    AUTO(keeper) keeper = arg;
    struct brick_process process;
    unsigned doubts = keeper_doubts(keeper);

    process_look(keeper, &process);
    bool is_answering = process_answers(&process);
    bool is_lost = !is_answering && socket_is_missing(&process);
    pid_t pid = process.pid;
    brick_process_fini(&process);
    HOLD(&keeper->bricks->mutex);
    keeper->is_pinged = false;
    if (keeper->has_died || keeper->process.pid != pid)
        return;
    keeper->lost_ns = !is_lost ? 0 : keeper->lost_ns ? keeper->lost_ns : env_now_ns();
    if (is_answering && keeper->dispelled != keeper->doubts) {
        keeper->dispelled = doubts;
        keeper->ping_ns = doubts == keeper->doubts ? keeper->ping_ns : 0; /* or asked too early */
        fcond_wake_all(&keeper->bricks->changed);
    }
    if (is_answering == keeper->is_answering)
        return;
    keeper->is_answering = is_answering;
    keeper->ping_ns = 0;
    if (is_answering)
        log_info("management", 0, "brick %s answers", keeper->name);
    else
        log_warn("management", 0, "brick %s does not answer: it is left alone", keeper->name);
    fcond_wake_all(&keeper->bricks->changed);
}

static void ping_start_locked(struct keeper *keeper)
{
    if (keeper->is_pinged || keeper->has_died)
        return;
    keeper->is_pinged = fiber_start("ping", ping_run, keeper_ref(keeper)) == 0;
    if (!keeper->is_pinged)
        atomic_fetch_sub(&keeper->refs, 1); /* never the last one */
}

/* --- ports ------------------------------------------------------------------------------------ */

static bool port_take(struct keeper *keeper, uint16_t port)
{
    struct keeper *other;

    if (port == 0 || !port_is_free(port))
        return false;
    HOLD(&keeper->bricks->mutex);
    TAILQ_FOREACH(other, &keeper->bricks->keepers, link)
        if (other != keeper && other->port == port)
            return false;
    keeper->port = port;
    return true;
}

/* The kernel closes the sockets of a process that used a ring a moment after its end. */
static bool port_take_again(struct keeper *keeper, uint16_t port)
{
    for (unsigned ms = 0; port && ms < PORT_PATIENCE_MS; ms += PORT_LOOK_MS) {
        if (port_take(keeper, port))
            return true;
        env_sleep(PORT_LOOK_MS * NS_PER_MS);
    }
    return false;
}

/* That of last time, else any; of the range as it is now: a firewall may know no other. */
static int port_choose(struct keeper *keeper, uint16_t last)
{
    const struct paths *paths = keeper->bricks->paths;
    unsigned count = paths->max_port - paths->base_port + 1u, random;

    if (last >= paths->base_port && last <= paths->max_port && port_take_again(keeper, last))
        return 0;
    for (unsigned i = 0; i < PORT_GUESSES_MAX; i++) {
        env_random(&random, sizeof(random));
        if (port_take(keeper, (uint16_t)(paths->base_port + random % count)))
            return 0;
    }
    for (unsigned i = 0; i < count; i++)
        if (port_take(keeper, (uint16_t)(paths->base_port + i)))
            return 0;
    return -EADDRINUSE;
}

/* --- up --------------------------------------------------------------------------------------- */

static bool turn_wait(struct keeper *keeper)
{
    struct bricks *bricks = keeper->bricks;
    HOLD(&bricks->mutex);

    keeper->phase = PHASE_STARTING;
    while (bricks->starting >= STARTS_MAX && keeper->is_wanted && !bricks->is_ending &&
           env_now_ns() < bricks->turn_ns + TURN_LIMIT_S * NS_PER_S)
        (void)!fcond_wait_until(&bricks->changed, &bricks->mutex, "other bricks' starts",
                                bricks->turn_ns + TURN_LIMIT_S * NS_PER_S); /* looked at above */
    if (!keeper->is_wanted || bricks->is_ending)
        return false;
    bricks->starting++;
    bricks->turn_ns = env_now_ns();
    return true;
}

static void turn_end(struct keeper *keeper)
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
        ret = port_choose(keeper, i == 0 ? last : 0);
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
            log_warn("management", kept, "the port of brick %s is not kept: it will have another "
                                         "one after a restart", keeper->name);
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

    brick_strays_end(&keeper->files, path);
    if (!turn_wait(keeper))
        return -ECANCELED;
    int ret = keeper_start(keeper, volume, index, error);
    turn_end(keeper);
    *ret_is_new = ret == 0;
    if (ret < 0 && ret != -EIO)
        return ret;
    int found = brick_process_find(&keeper->files, path, ret_process);
    if (ret == 0 && found == -ESRCH)
        snprintf(error, BRICKS_ERROR_SIZE, "it ended as soon as it served");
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
    log_info("management", 0, "brick %s %s: pid %d, port %u", keeper->name,
             is_new ? "serves" : "was running", (int)process.pid, process.port);
    HOLD(&keeper->bricks->mutex);
    brick_process_fini(&keeper->process);
    keeper->process = process;
    keeper->port = process.port;
    keeper->ended_ns = keeper->ping_ns = keeper->lost_ns = 0;
    keeper->phase = PHASE_RUNNING;
    keeper->is_answering = is_new;
    keeper->has_died = false;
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
        env_sleep(NS_PER_S); /* no memory to wait with */
    (void)waitpid(keeper->process.pid, NULL, WNOHANG); /* ours where we are the host's first */
    HOLD(&keeper->bricks->mutex);
    keeper->has_died = true;
    keeper->is_answering = false;
    fcond_wake_all(&keeper->bricks->changed);
}

/* Nobody will reach it again: another process has to take its place. */
static bool is_lost_locked(const struct keeper *keeper, uint64_t now_ns)
{
    if (!keeper->lost_ns || now_ns - keeper->lost_ns < LOST_MS * NS_PER_MS)
        return false;
    if (!keeper->ended_ns)
        log_warn("management", 0, "the socket of brick %s (pid %d) was deleted: starting it anew",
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
    if ((keeper->is_wanted && !is_lost_locked(keeper, now_ns)) || keeper->ended_ns) {
        if (!keeper->ended_ns && now_ns >= keeper->ping_ns) {
            ping_start_locked(keeper);
            keeper->ping_ns = now_ns + ping_pause_ns(keeper);
        }
    } else {
        keeper->ended_ns = now_ns;
        brick_process_signal(&keeper->process, SIGTERM);
    }
    if (keeper->ended_ns && now_ns - keeper->ended_ns >= END_LIMIT_S * NS_PER_S) {
        log_warn("management", 0, "brick %s does not end: killing it", keeper->name);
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
        (void)!fcond_wait_until(&bricks->changed, &bricks->mutex, "brick", until_ns);
    }
    return keeper->has_died;
}

static void keeper_watch(struct keeper *keeper)
{
    uint64_t since_ns = env_now_ns();

    if (fiber_start("brick's end", death_run, keeper_ref(keeper)) < 0) {
        keeper_unref(keeper);
        env_sleep(NS_PER_S); /* and found again by its pid file */
        return;
    }
    if (!keeper_watch_end(keeper))
        return;
    if (keeper->ended_ns) { /* written by this fiber alone, as failures */
        log_info("management", 0, "brick %s has ended", keeper->name);
        keeper->failures = 0;
        unsigned index;
        AUTO(volume) volume = keeper_volume(keeper, &index);
        brick_strays_end(&keeper->files, volume->bricks[index].path); /* who waited for its place */
        brick_files_remove(&keeper->files);
        return;
    }
    bool was_steady = env_now_ns() - since_ns > STEADY_MS * NS_PER_MS;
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

static void keeper_run(void *arg)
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
    }
}

static struct keeper *keeper_new(struct bricks *bricks, const struct volume *volume, unsigned index)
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
    return keeper;
}

/* --- all of them ------------------------------------------------------------------------------ */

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

int bricks_new(const struct paths *paths, struct bricks **ret_bricks)
{
    struct bricks *bricks = calloc(1, sizeof(*bricks));
    if (!bricks)
        return -ENOMEM;

    bricks->refs = 1;
    bricks->paths = paths;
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
    fcond_wake_all(&bricks->changed);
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
    log_error("management", -ENOMEM, "brick %s:%s is not looked after", brick->host, brick->path);
}

void bricks_follow(struct bricks *bricks, const struct config *now)
{
    struct keeper *keeper;
    HOLD(&bricks->mutex);

    bricks->node = now->node;
    TAILQ_FOREACH(keeper, &bricks->keepers, link)
        keeper->is_wanted = false; /* unless it is named below */
    for (unsigned i = 0; i < now->volume_count; i++)
        for (unsigned j = 0; j < now->volumes[i]->brick_count; j++)
            if (gfid_equal(&now->volumes[i]->bricks[j].node, &now->node))
                brick_follow_locked(bricks, now->volumes[i], j);
    bricks->is_followed = true;
    fcond_wake_all(&bricks->changed);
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
        snprintf(error, BRICKS_ERROR_SIZE, "the volume was %s meanwhile",
                 is_wanted ? "stopped" : "started");
        return -ECANCELED;
    }
    if (!is_wanted)
        return -EAGAIN;
    if (keeper->phase != PHASE_PAUSING || keeper->is_kicked)
        return is_online_locked(keeper) && keeper->doubts == keeper->dispelled ? 0 : -EAGAIN;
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
                         brick_is_wanted(volume, i) ? "answer" : "end");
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
        keeper->is_kicked = !is_online_locked(keeper);
        keeper->doubts++;
        keeper->ping_ns = 0;
    }
    fcond_wake_all(&bricks->changed);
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
        .is_online = keeper && is_online_locked(keeper),
        .port = is_up ? keeper->process.port : 0,
        .pid = is_up ? keeper->process.pid : -1,
    };
}

int bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
               const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    AUTO(keeper) keeper = NULL;
    {
        HOLD(&bricks->mutex);
        keeper = keeper_find_locked(bricks, volume->name, volume->bricks[index].path);
        if (keeper)
            keeper_ref(keeper);
    }
    struct brick_process process = { .fd = -1 };
    if (keeper)
        process_look(keeper, &process);
    int ret = process.socket ? socket_ask(process.socket, request, until_ns, ret_reply) : -ENOTCONN;
    brick_process_fini(&process);
    return ret;
}

/* --- the port map ----------------------------------------------------------------------------- */

static int port_locked(struct bricks *bricks, const char *path, uint16_t *ret_port)
{
    struct keeper *keeper = keeper_find_locked(bricks, NULL, path);

    if (!keeper)
        return -ENOENT;
    if (!is_online_locked(keeper))
        return keeper->phase == PHASE_PAUSING ? -ENOENT : -EAGAIN;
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
    fcond_wake_all(&bricks->changed);
}
