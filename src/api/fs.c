/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's life: glfs_new names it, glfs_init connects it, glfs_fini ends it. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "api/api.h"
#include "api/place.h"
#include "fop/name_hash.h"
#include "graph/gate.h"
#include "graph/statedump.h"
#include "graph/upcall.h"

enum {
    GLUSTERD_PORT = 24007,
    OVERRIDES_MAX = 256,
    SERVERS_MAX = 128,
    BRICK_LIMIT_S = 20,   /* for a first word from the bricks */
    BRICK_AGAIN_S = 2,    /* for one that is just being started */
    INSIDE_LIMIT_MS = 500, /* glfs_fini: for calls that are under way; then they are ended */
    ENDED_LIMIT_MS = 5000,
    LOOK_US = 200,
};
#define SNAPSHOTS "/snaps/"

/* --- making ----------------------------------------------------------------------------------- */

static bool is_name(const char *name)
{
    if (strncmp(name, SNAPSHOTS, strlen(SNAPSHOTS)) == 0)
        return true;
    if (name[0] == '-')
        return false;
    for (const char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && *c != '-' && *c != '_')
            return false;
    return true;
}

/* The last one has left. */
static void volume_end(void *object)
{
    struct volume *volume = object;

    upcalls_drop(volume);
    leases_drop(volume);
    for (unsigned i = 0; i < volume->server_count; i++)
        free(volume->servers[i].host);
    for (unsigned i = 0; i < volume->override_count; i++)
        free((void *)(uintptr_t)volume->overrides[i].glob);
    free(volume->servers);
    free(volume->overrides);
    free(volume->volfile_path);
    free(volume->statedump_path);
    free(volume->text);
    free(volume->name);
    pthread_mutex_destroy(&volume->mutex);
    free(volume);
}

static struct volume *volume_new(const char *name)
{
    struct volume *volume = calloc(1, sizeof(*volume));

    if (!volume)
        return NULL;
    pthread_mutex_init(&volume->mutex, NULL);
    fcond_init(&volume->changed);
    fcond_init(&volume->copy_ended);
    volume->name = strdup(name);
    volume->servers = calloc(SERVERS_MAX, sizeof(*volume->servers));
    volume->overrides = calloc(OVERRIDES_MAX, sizeof(*volume->overrides));
    volume->upcalls_last = &volume->upcalls;
    volume->process = runtime_process();
    volume->dev = name_hash(name);
    if (volume->name && volume->servers && volume->overrides &&
        place_new(PLACE_VOLUME, volume, volume_end, (void **)&volume->handle) == 0)
        return volume;
    volume_end(volume);
    return NULL;
}

/* Until the program says where to, nothing is logged. */
static void log_begin(void)
{
    const struct log_config config = { .path = "/dev/null", .level = LOG_NONE, .msg_id = true };

    if (log_open(&config) == 0)
        log_fix_level(LOG_NONE);
}

glfs_t *glfs_new(const char *volname)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (!volname || !is_name(volname)) {
        errno = EINVAL;
        return NULL;
    }
    pthread_once(&once, log_begin);
    struct volume *volume = volume_new(volname);
    if (!volume) {
        errno = ENOMEM;
        return NULL;
    }
    place_leave(volume->handle); /* our own visit: it is open */
    return volume->handle;
}

/* --- what is said before glfs_init ------------------------------------------------------------ */

/* Its threads take turns by their own agreement until glfs_init. 0 or -errno, or 1: errno is to
 * stay as it is, as ever. */
static int setting(glfs_t *fs, int (*set)(struct volume *volume, const void *arg), const void *arg)
{
    struct volume *volume = place_enter(PLACE_VOLUME, fs);
    int ret = volume ? set(volume, arg) : -EINVAL;

    if (volume)
        place_leave(fs);
    if (ret < 0)
        errno = -ret;
    return ret == 0 ? 0 : -1;
}

static int volfile_set(struct volume *volume, const void *arg)
{
    if (!arg)
        return -EINVAL;
    if (volume->volfile_path || volume->server_count > 0)
        return 1;
    volume->volfile_path = strdup(arg);
    return volume->volfile_path ? 0 : -ENOMEM;
}

int glfs_set_volfile(glfs_t *fs, const char *volfile)
{
    return setting(fs, volfile_set, volfile);
}

struct place_of_server {
    const char *transport, *host;
    int port;
};

/* 1: a transport that nobody knows. */
static int server_read(const struct place_of_server *said, struct server *ret_server)
{
    const char *transport = said->transport ? said->transport : "tcp";
    bool is_unix = strcmp(transport, "unix") == 0;

    if (!said->host)
        return -EINVAL;
    if (!is_unix && strcmp(transport, "tcp") != 0 && strcmp(transport, "rdma") != 0)
        return 1;
    if (said->port < 0 || said->port > UINT16_MAX)
        return -EINVAL;
    *ret_server = (struct server){
        .host = (char *)(uintptr_t)said->host,
        .port = is_unix ? 0 : said->port ? (uint16_t)said->port : GLUSTERD_PORT,
    };
    return 0;
}

static struct server *server_find(struct volume *volume, const struct server *like)
{
    for (unsigned i = 0; i < volume->server_count; i++)
        if (strcmp(volume->servers[i].host, like->host) == 0 &&
            volume->servers[i].port == like->port)
            return &volume->servers[i];
    return NULL;
}

static int override_set(struct volume *volume, const void *arg);

/* Programs that say "rdma" have always worked without it, so it is preferred and not required. */
static int rdma_prefer(struct volume *volume)
{
    static const struct graph_override prefer = { "*-client-*", "prefer-rdma", "on" };

    for (unsigned i = 0; i < volume->override_count; i++)
        if (strcmp(volume->overrides[i].key, prefer.key) == 0)
            return 0;
    return override_set(volume, &prefer);
}

static int server_set(struct volume *volume, const void *arg)
{
    const struct place_of_server *said = arg;
    struct server server;
    int ret = server_read(said, &server);

    if (ret == 0 && said->transport && strcmp(said->transport, "rdma") == 0)
        ret = rdma_prefer(volume);
    if (ret != 0 || server_find(volume, &server))
        return ret;
    if (volume->server_count == SERVERS_MAX)
        return -E2BIG;
    server.host = strdup(server.host);
    if (!server.host)
        return -ENOMEM;
    volume->servers[volume->server_count++] = server;
    return 0;
}

int glfs_set_volfile_server(glfs_t *fs, const char *transport, const char *host, int port)
{
    return setting(fs, server_set, &(struct place_of_server){ transport, host, port });
}

static int server_unset(struct volume *volume, const void *arg)
{
    struct server server;
    int ret = server_read(arg, &server);
    struct server *found = ret == 0 ? server_find(volume, &server) : NULL;

    if (!found)
        return ret == 0 ? -ENOENT : ret;
    free(found->host);
    struct server *end = &volume->servers[volume->server_count--];
    memmove(found, found + 1, (size_t)((char *)end - (char *)(found + 1)));
    return 0;
}

int glfs_unset_volfile_server(glfs_t *fs, const char *transport, const char *host, int port)
{
    return setting(fs, server_unset, &(struct place_of_server){ transport, host, port });
}

/* One block of memory for the three texts, the glob first. */
static int override_set(struct volume *volume, const void *arg)
{
    const struct graph_override *said = arg;
    size_t glob = strlen(said->glob) + 1, key = strlen(said->key) + 1;
    size_t value = strlen(said->value) + 1;

    if (volume->stage != VOLUME_NEW || strcmp(said->key, "address-family") == 0)
        return 0; /* too late; and addresses of all families are tried */
    char *text = volume->override_count < OVERRIDES_MAX ? malloc(glob + key + value) : NULL;
    if (!text)
        return -ENOMEM;
    memcpy(text, said->glob, glob);
    memcpy(text + glob, said->key, key);
    memcpy(text + glob + key, said->value, value);
    memmove(volume->overrides + 1, volume->overrides,
            volume->override_count * sizeof(*volume->overrides));
    volume->overrides[0] = (struct graph_override){ text, text + glob, text + glob + key };
    volume->override_count++;
    return 0;
}

int glfs_set_xlator_option(glfs_t *fs, const char *xlator, const char *key, const char *value)
{
    if (!xlator || !key || !value) {
        errno = EINVAL;
        return -1;
    }
    return setting(fs, override_set, &(struct graph_override){ xlator, key, value });
}

static int statedump_set(struct volume *volume, const void *arg)
{
    struct stat stat;

    if (!arg)
        return -EINVAL;
    if (env_fstatat(AT_FDCWD, arg, &stat, 0) == 0) {
        if (!S_ISDIR(stat.st_mode))
            return -EINVAL;
        if (env_faccessat(AT_FDCWD, arg, W_OK | X_OK, 0) < 0)
            return -EPERM;
    }
    char *path = strdup(arg);
    if (!path)
        return -ENOMEM;
    free(volume->statedump_path);
    volume->statedump_path = path;
    return 0;
}

int glfs_set_statedump_path(glfs_t *fs, const char *path)
{
    return setting(fs, statedump_set, path);
}

int glfs_setfspid(glfs_t *fs, pid_t pid);
int glfs_setfspid(glfs_t *fs, pid_t pid)
{
    struct volume *volume = place_enter(PLACE_VOLUME, fs);

    if (!volume) {
        errno = EINVAL;
        return -1;
    }
    volume->pid = pid;
    place_leave(fs);
    return 0;
}

/* --- the log ---------------------------------------------------------------------------------- */

/* Below /var/log/glusterfs, by where the volume file comes from. */
static char *log_path_default(const struct volume *volume)
{
    const char *server = volume->server_count > 0 ? volume->servers[0].host : "";
    char *name = NULL, *path = NULL;
    int bytes = volume->volfile_path
                    ? asprintf(&name, "%s", volume->volfile_path)
                    : asprintf(&name, "%s-%s-%d", server, volume->name, (int)env_pid());

    if (bytes < 0)
        return NULL;
    for (char *c = name; *c; c++)
        if (*c == '/')
            *c = '-';
    bytes = asprintf(&path, "/var/log/glusterfs/%s.log", name);
    free(name);
    return bytes < 0 ? NULL : path;
}

struct log_wish {
    const char *path;
    int level;
};

/* A log that cannot be opened is no failure: so it has always been. */
static int log_set(struct volume *volume, const void *arg)
{
    const struct log_wish *wish = arg;
    AUTO_FREE char *own = wish->path ? NULL : log_path_default(volume);
    const char *path = wish->path ? wish->path : own;
    enum log_level level = log_get_level();

    if (!path)
        return -ENOMEM;
    if (wish->level >= 0)
        level = (enum log_level)MIN(wish->level, (int)LOG_TRACE);
    else if (level == LOG_NONE)
        level = LOG_INFO; /* a log is wanted, and nobody has said how much of it */
    const struct log_config config = { .path = strcmp(path, "-") == 0 ? "/dev/stderr" : path,
                                       .level = level, .msg_id = true };
    if (log_open(&config) == 0)
        log_fix_level(level);
    return 0;
}

int glfs_set_logging(glfs_t *fs, const char *logfile, int loglevel)
{
    return setting(fs, log_set, &(struct log_wish){ logfile, loglevel });
}

/* --- connecting: on a fiber ------------------------------------------------------------------- */

/* What bricks and their leases say. */
static void graph_event(struct graph *graph, enum xlator_event event, void *data)
{
    struct volume *volume = graph->on_event_arg;

    if (event == EVENT_UPCALL) {
        upcall_deliver(volume, data);
        return;
    }
    if ((event == EVENT_CHILD_DOWN || event == EVENT_CHILD_MODIFIED) &&
        volume->stage == VOLUME_READY)
        leases_lose(volume);
    HOLD(&volume->mutex);
    volume->is_up = event == EVENT_CHILD_UP || (volume->is_up && event != EVENT_CHILD_DOWN);
    volume->was_down |= event == EVENT_CHILD_DOWN;
    if (event == EVENT_AUTH_FAILED)
        volume->refusal = data ? -EACCES : -EPROTO;
    fcond_wake_all(&volume->changed);
}

static int file_read(const char *path, char **ret_text)
{
    FILE *file = fopen(path, "re");
    size_t room = 0;

    if (!file)
        return -errno;
    *ret_text = NULL;
    errno = 0;
    ssize_t bytes = getdelim(ret_text, &room, '\0', file); /* to its end: it is text */
    int ret = bytes < 0 && errno ? -errno : bytes <= 0 ? -EINVAL : 0;
    fclose(file);
    return ret;
}

struct start {
    struct volume *volume;
    int ret;
};

static void file_read_job(void *arg)
{
    struct start *start = arg;

    start->ret = file_read(start->volume->volfile_path, &start->volume->text);
}

static void volfile_changed(void *arg)
{
    struct volume *volume = arg;

    follow_changed(&volume->follow);
}

static void graph_outdated(void *arg)
{
    struct volume *volume = arg;

    manager_doubt(volume->manager);
    follow_changed(&volume->follow);
}

static int manager_make(struct volume *volume)
{
    const struct manager_config config = {
        .name = "glfs", .volfile_id = volume->name, .is_client = true,
        .secure_mgmt = TLS_BY_FILE, .changed = volfile_changed, .arg = volume,
    };
    int ret = manager_new(&config, &volume->manager);

    for (unsigned i = 0; i < volume->server_count && ret == 0; i++)
        manager_add_server(volume->manager, volume->servers[i].host, volume->servers[i].port);
    return ret;
}

/* A server that was there says why; that nobody could be asked is one reason, whatever it was. */
static int text_fetch(struct volume *volume, char **ret_text)
{
    char error[MANAGER_ERROR_SIZE];
    size_t bytes;
    int ret = manager_fetch(volume->manager, ret_text, &bytes, error, sizeof(error));

    if (ret < 0)
        log_error("glfs", 0, "%s", error);
    return ret < 0 && !manager_was_answered(volume->manager) ? -ENOTCONN : ret;
}

static int text_get(struct volume *volume)
{
    struct start start = { .volume = volume };

    if (volume->server_count > 0) {
        int ret = manager_make(volume);
        return ret < 0 ? ret : text_fetch(volume, &volume->text);
    }
    if (!volume->volfile_path)
        return -EINVAL;
    hop(pool_default(), file_read_job, &start);
    if (start.ret < 0)
        log_error("glfs", start.ret, "cannot read the volume file %s", volume->volfile_path);
    return start.ret;
}

static int text_parse(const struct volume *volume, const char *text, struct volfile **ret_volfile)
{
    char error[VOLFILE_ERROR_SIZE];
    int ret = volfile_parse(text, strlen(text), error, ret_volfile);

    if (ret < 0)
        log_error("glfs", 0, "%s: %s", volume->volfile_path ? volume->volfile_path : volume->name,
                  error);
    return ret;
}

static struct graph_config config_of(const struct volume *volume)
{
    return (struct graph_config){ .overrides = volume->overrides,
                                  .override_count = volume->override_count };
}

static int graph_make(struct volume *volume)
{
    static char kind[64]; /* the lane's alone */
    const struct graph_config config = config_of(volume);
    AUTO(volfile) volfile = NULL;
    int ret = text_parse(volume, volume->text, &volfile);

    if (ret == 0)
        ret = graph_new(volfile, &config, &volume->graph);
    if (ret == 0)
        ret = tree_begin(volume);
    if (ret < 0)
        return ret;
    snprintf(kind, sizeof(kind), "gfapi.%.50s", program_invocation_short_name);
    volume->graph->client_kind = kind;
    volume->graph->on_event = graph_event;
    volume->graph->on_event_arg = volume;
    volume->graph->topology.refresh = graph_outdated;
    volume->graph->topology.refresh_arg = volume;
    gate_set_starting(volume->graph->gate, true);
    ret = graph_init(volume->graph);
    return ret < 0 ? ret : graph_start(volume->graph);
}

/* A brick that is away may just be starting. */
static int bricks_wait(struct volume *volume)
{
    uint64_t begin_ns = env_now_ns(), until_ns = begin_ns + BRICK_LIMIT_S * NS_PER_S;
    int ret = 0;
    HOLD(&volume->mutex);

    while (ret == 0 && !volume->is_up && volume->refusal == 0) {
        if (volume->was_down)
            until_ns = MIN(until_ns, begin_ns + BRICK_AGAIN_S * NS_PER_S);
        ret = fcond_wait_until(&volume->changed, &volume->mutex, "first brick", until_ns);
    }
    return volume->is_up ? 0 : volume->refusal < 0 ? volume->refusal : -EIO;
}

static int ways_make(struct volume *volume)
{
    AUTO(inode) root = inode_get(volume->graph->inodes, &gfid_root);

    volume->root = root ? way_new(NULL, root, "") : NULL;
    if (!volume->root)
        return -ENOMEM;
    volume->cwd = way_ref(volume->root);
    return 0;
}

/* What others still do with the graph ends now. */
static void volume_stop(void *arg)
{
    struct volume *volume = arg;

    follow_end(&volume->follow);
    if (volume->graph)
        graph_ending(volume->graph);
    manager_end(volume->manager);
    follow_wait(&volume->follow);
    if (volume->graph)
        graph_stop(volume->graph);
}

/* Translators may keep the root until their fini, which must not run while others are in use. */
static uint64_t inodes_in_use(struct graph *graph)
{
    struct inode *root = inode_find(graph->inodes, &gfid_root);
    uint64_t others = inode_table_count(graph->inodes) - (root != NULL);

    inode_unref(root);
    if (others == 0)
        graph_fini(graph);
    return inode_table_count(graph->inodes);
}

/* Nobody is inside any more. */
static void volume_clear(void *arg)
{
    struct volume *volume = arg;

    manager_free(TAKE(volume->manager));
    way_unref(TAKE(volume->cwd));
    way_unref(TAKE(volume->root));
    tree_end(volume);
    struct graph *graph = TAKE(volume->graph);
    uint64_t inodes = graph ? inodes_in_use(graph) : 0;
    if (inodes > 0) /* our mistake, and no reason to end the program */
        log_error("glfs", 0, "%llu inodes are still in use: leaking their memory",
                  (unsigned long long)inodes);
    else
        graph_free(graph);
    volume->is_up = volume->was_down = false;
    volume->refusal = 0;
}

/* With the new volume file, if it is one. */
static int renew(void *arg)
{
    struct volume *volume = arg;
    const struct graph_config config = config_of(volume);
    AUTO(volfile) volfile = NULL;
    AUTO_FREE char *text = NULL;

    if (text_fetch(volume, &text) < 0 || strcmp(text, volume->text) == 0 ||
        text_parse(volume, text, &volfile) < 0)
        return 0;
    int ret = graph_edit(volume->graph, volfile, &config);
    if (ret < 0)
        return ret;
    HOLD(&volume->mutex);
    free(volume->text);
    volume->text = TAKE(text);
    return 0;
}

static void volume_start(void *arg)
{
    struct start *start = arg;
    struct volume *volume = start->volume;

    follow_init(&volume->follow, "glfs", renew, volume);
    start->ret = text_get(volume);
    if (start->ret == 0)
        start->ret = graph_make(volume);
    if (start->ret == 0)
        start->ret = bricks_wait(volume);
    if (start->ret == 0)
        start->ret = ways_make(volume);
    if (start->ret == 0) {
        gate_set_starting(volume->graph->gate, false);
        return follow_begin(&volume->follow);
    }
    volume_stop(volume);
    volume_clear(volume);
    free(TAKE(volume->text));
}

static int volume_begin(struct volume *volume)
{
    struct start start = { .volume = volume };
    int ret = runtime_begin();

    if (ret < 0)
        return ret;
    if (!volume->pid)
        volume->pid = env_pid(); /* once, not with every call: after a fork it is not served */
    ret = runtime_errand(volume_start, &start);
    if (ret == 0)
        ret = start.ret;
    if (ret < 0)
        runtime_end();
    return ret;
}

int glfs_init(glfs_t *fs)
{
    struct volume *volume = place_enter(PLACE_VOLUME, fs);
    enum volume_stage stage = VOLUME_NEW;
    int ret = -EINVAL;

    if (volume && volume->process != runtime_process())
        volume = NULL; /* of before a fork */
    if (volume && atomic_compare_exchange_strong(&volume->stage, &stage, VOLUME_STARTING)) {
        ret = volume_begin(volume);
        volume->stage = ret < 0 ? VOLUME_NEW : VOLUME_READY;
    } else if (volume) {
        ret = stage == VOLUME_READY ? 0 : -EALREADY;
    }
    if (volume)
        place_leave(fs);
    errno = -ret;
    return ret < 0 ? -1 : 0;
}

/* --- ending ----------------------------------------------------------------------------------- */

static uint64_t due_ns(unsigned limit_ms)
{
    return env_now_ns() + limit_ms * NS_PER_MS;
}

/* Until nobody but us is inside. */
static bool left_wait(const struct volume *volume, uint64_t until_ns)
{
    while (place_visitors(volume->handle) > 1 && env_now_ns() < until_ns)
        env_sleep(LOOK_US * NS_PER_US);
    return place_visitors(volume->handle) == 1;
}

/* Calls that hang are ended with the connections they wait for. */
static int volume_finish(struct volume *volume)
{
    uint64_t until_ns = due_ns(INSIDE_LIMIT_MS);

    files_close(volume, until_ns);
    leases_return(volume);
    (void)left_wait(volume, volume->is_up ? due_ns(INSIDE_LIMIT_MS) : until_ns);
    volume->stage = VOLUME_ENDING;
    int ret = runtime_errand(volume_stop, volume);
    if (ret == 0 && !left_wait(volume, due_ns(ENDED_LIMIT_MS)))
        ret = -EBUSY;
    if (ret == 0)
        ret = runtime_errand(volume_clear, volume);
    if (ret == 0)
        runtime_end();
    return ret;
}

int glfs_fini(glfs_t *fs)
{
    struct volume *volume = place_enter(PLACE_VOLUME, fs);
    int ret = 0;

    if (volume && volume->process != runtime_process())
        return place_close(fs) ? 0 : -1; /* the parent's: its memory stays as it is */
    if (!volume || callback_is_here()) {
        errno = volume ? EDEADLK : EINVAL; /* it would wait for itself */
        if (volume)
            place_leave(fs);
        return -1;
    }
    bool is_ours = place_close(fs);
    if (is_ours && volume->stage == VOLUME_READY)
        ret = volume_finish(volume);
    place_leave(fs);
    errno = is_ours ? -ret : EINVAL;
    return is_ours && ret == 0 ? 0 : -1;
}

/* --- what is known of it ---------------------------------------------------------------------- */

/* Also of one that is not connected: it has none. */
ssize_t glfs_get_volfile(glfs_t *fs, void *buf, size_t len)
{
    struct volume *volume = place_enter(PLACE_VOLUME, fs);

    if (!volume) {
        errno = EINVAL;
        return -1;
    }
    ssize_t ret;
    {
        HOLD(&volume->mutex);
        bool is_fetched = volume->text && volume->server_count > 0;
        size_t bytes = is_fetched ? strlen(volume->text) : 0;
        ret = len >= bytes ? (ssize_t)len : (ssize_t)len - (ssize_t)bytes;
        if (len >= bytes && bytes > 0)
            memcpy(buf, volume->text, bytes);
    }
    place_leave(fs);
    return ret;
}

/* A static volume file may say it. */
static int id_find(const struct volume *volume, gfid_t *ret_id)
{
    for (uint32_t i = 0; i < volume->graph->count; i++) {
        const char *text = option_set_get(&volume->graph->xlators[i]->options, "volume-id");
        if (text)
            return gfid_parse(text, ret_id);
    }
    return -EINVAL;
}

static int id_get(struct volume *volume)
{
    gfid_t id;
    int ret = volume->has_id    ? 0
              : volume->manager ? manager_volume_id(volume->manager, volume->name, &id)
                                : id_find(volume, &id);

    if (volume->has_id || ret < 0)
        return ret < 0 ? -EINVAL : 0;
    HOLD(&volume->mutex);
    volume->id = id;
    volume->has_id = true;
    return 0;
}

int glfs_get_volumeid(glfs_t *fs, char *volid, size_t size)
{
    struct guest guest;
    int ret = guest_enter(&guest, fs);

    if (ret == 0 && volid && size > 0 && size < sizeof(gfid_t))
        ret = -ERANGE;
    if (ret == 0 && volid && size > 0)
        ret = id_get(guest.volume);
    if (ret == 0 && volid && size > 0)
        memcpy(volid, &guest.volume->id, sizeof(gfid_t));
    return (int)guest_answer(&guest, ret < 0 ? ret : (int)sizeof(gfid_t));
}

static void dump(void *arg)
{
    struct volume *volume = arg;

    (void)statedump_write(volume->graph, volume->statedump_path, NULL, STATEDUMP_ALL, NULL);
}

int glfs_sysrq(glfs_t *fs, char sysrq)
{
    struct guest guest;
    int ret = guest_enter(&guest, fs);

    if (ret == 0 && sysrq == 's')
        ret = runtime_errand(dump, guest.volume);
    else if (ret == 0 && sysrq == 'h')
        log_info("glfs", 0, "sysrq: (h)elp (s)tatedump");
    else if (ret == 0)
        ret = -ENOTSUP;
    return (int)guest_answer(&guest, ret);
}
