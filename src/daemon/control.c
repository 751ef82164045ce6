/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The socket, and the table of commands with those that the daemon answers itself. What translators
 * know they are asked for (graph_ask), while no edit of the graph is under way. */
#include "daemon/control.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/env_fs.h"
#include "core/env.h"
#include "core/process.h"
#include "daemon/metrics.h"
#include "daemon/reporter.h"
#include "daemon/service.h"
#include "graph/statedump.h"
#include "daemon/throughput.h"
#include "graph/dump.h"
#include "graph/fop_call.h"
#include "graph/graph.h"
#include "job/job.h"
#include "rpc/command.h"
#include "xlators/nfs/server/server.h"

enum {
    LOGS_A_SECOND_MAX = 100,
    LRU_LIMIT_DEFAULT = 16384 /* of network.inode-lru-limit */
};

struct control {
    struct service *service;
    const struct command *table;
    void *arg; /* of its commands; NULL: this struct */
    struct rpc_server *rpc;
    struct reporter *reporter;
    char *path;
    dev_t device; /* of the socket that we made: another one at its place is not ours */
    ino_t inode;
    _Atomic bool must_end, is_measuring;
};

/* --- commands --------------------------------------------------------------------------------- */

static json_t *not_running(void)
{
    return command_error(-1, EAGAIN, "the process is starting or stopping");
}

static json_t *failed(int ret, const char *what)
{
    if (ret == -EOPNOTSUPP)
        return command_error(-1, EOPNOTSUPP, "no translator in this volume file supports %s", what);
    return command_error(-1, -ret, "%s: %s", what, strerror(-ret));
}

static json_t *ping(const json_t *request, void *arg)
{
    struct control *control = arg;
    const json_t *wanted = json_object_get(request, "report");

    if (!control->service->is_running)
        return not_running();
    service_hurry(control->service); /* glusterd is back, and may have new rules */
    json_t *answer = command_ok();
    if (wanted)
        json_object_set_new(answer, "report", reporter_changes(control->reporter, wanted));
    return answer;
}

static json_t *inodes_state(const struct graph *graph)
{
    const char *limit = option_set_get(&graph->top->options, "inode-lru-limit");
    json_int_t retained = inode_table_retained(graph->inodes);
    json_int_t all = (json_int_t)inode_table_count(graph->inodes);

    return json_pack("[{s:s, s:I, s:I, s:I, s:i}]", "name", graph->top->name, "lru-limit",
                     (json_int_t)(limit ? strtol(limit, NULL, 10) : LRU_LIMIT_DEFAULT), "active",
                     MAX(all - retained, 0), "lru", retained, "purge", 0);
}

static json_t *status(const json_t *request, void *arg)
{
    struct control *control = arg;
    struct service *service = control->service;
    const char *view = command_text(request, "view", "");
    json_t *answer = command_ok();
    int ret = 0;

    FLOCK(&service->work);
    if (!service->is_running) {
        json_decref(answer);
        return not_running();
    }
    if (strcmp(view, "mem") == 0)
        ret = json_object_set_new(answer, "mem", memory_report());
    else if (strcmp(view, "inode") == 0)
        ret = json_object_set_new(answer, "inode", inodes_state(service->graph));
    else if (view[0] != '\0')
        ret = graph_ask(service->graph, view, request, answer);
    if (ret == 0)
        return answer;
    json_decref(answer);
    return failed(ret, "this status view");
}

/* What translators answer to `what`; request may have more in it than they look at. */
static json_t *ask(struct control *control, const char *what, const json_t *request)
{
    struct service *service = control->service;
    json_t *answer = command_ok();

    FLOCK(&service->work);
    int ret = service->is_running ? graph_ask(service->graph, what, request, answer) : -EAGAIN;
    if (ret == 0)
        return answer;
    json_decref(answer);
    return ret == -EAGAIN ? not_running() : failed(ret, what);
}

static json_t *ask_translators(const json_t *request, void *arg)
{
    return ask(arg, command_text(request, "what", ""), request);
}

json_t *control_ask(struct service *service, const json_t *request)
{
    return ask_translators(request, &(struct control){ .service = service });
}

static json_t *profile(const json_t *request, void *arg)
{
    return ask(arg, "profile", request);
}

static json_t *metrics(const json_t *request, void *arg)
{
    struct control *control = arg;
    json_t *answer = command_ok();
    int ret = service_figures(control->service, answer);

    (void)request;
    if (ret == 0)
        return answer;
    json_decref(answer);
    return ret == -EAGAIN ? not_running() : failed(ret, "statistics");
}

/* --- top: the busiest files, and how fast the file system is ---------------------------------- */

/* The brick's own directory; owned. */
static char *directory_of(struct control *control)
{
    struct service *service = control->service;

    FLOCK(&service->work);
    for (uint32_t i = 0; service->is_running && i < service->graph->count; i++) {
        const struct xlator *xl = service->graph->xlators[i];
        const char *path = option_set_get(&xl->options, "directory");
        if (path && strcmp(xl->type->name, "storage/posix") == 0)
            return strdup(path);
    }
    return NULL;
}

/* Without a hold on the graph: it takes its time. */
static int throughput_add(struct control *control, const json_t *request, json_t *answer)
{
    AUTO_FREE char *directory = directory_of(control);
    const struct throughput wanted = {
        .directory = directory,
        .writes = strcmp(command_text(request, "verb", ""), "write-perf") == 0,
        .block_bytes = (uint64_t)command_number(request, "block-size", 0),
        .blocks = (uint64_t)command_number(request, "blocks", 0),
        .goes_on = &control->service->is_running,
    };
    double seconds;

    if (!directory)
        return -EOPNOTSUPP;
    if (atomic_exchange(&control->is_measuring, true))
        return -EBUSY; /* two would measure each other */
    int ret = throughput_measure(&wanted, &seconds);
    control->is_measuring = false;
    if (ret < 0)
        return ret;
    double bytes = (double)wanted.block_bytes * (double)wanted.blocks;
    json_object_set_new(answer, "throughput", json_real(bytes / 1e6 / MAX(seconds, 1e-9)));
    json_object_set_new(answer, "seconds", json_real(seconds));
    return 0;
}

static json_t *top(const json_t *request, void *arg)
{
    const char *verb = command_text(request, "verb", "");
    json_t *answer = ask(arg, "top", request);
    bool is_perf = strcmp(verb, "read-perf") == 0 || strcmp(verb, "write-perf") == 0;

    if (command_number(answer, "ret", -1) < 0 || !is_perf ||
        (!command_number(request, "block-size", 0) && !command_number(request, "blocks", 0)))
        return answer;
    int ret = throughput_add(arg, request, answer);
    if (ret == 0)
        return answer;
    json_decref(answer);
    return failed(ret, "measuring the brick's file system");
}

/* --- files ------------------------------------------------------------------------------------ */

static json_t *statedump(const json_t *request, void *arg)
{
    struct control *control = arg;
    struct service *service = control->service;
    AUTO_FREE char *path = NULL;
    unsigned parts = 0;
    const json_t *word;
    size_t i;

    json_array_foreach(json_object_get(request, "what"), i, word)
        if (!json_is_string(word) || statedump_part(json_string_value(word), &parts) < 0)
            return command_error(-1, EINVAL, "unknown statedump section");
    FLOCK(&service->work);
    if (!service->is_running)
        return not_running();
    int ret = statedump_write(service->graph, NULL, service->args->brick_name,
                              i > 0 ? parts : STATEDUMP_ALL, &path);
    if (ret < 0)
        return failed(ret, "the statedump");
    json_t *answer = command_ok();
    json_t *text = json_string(path);
    json_object_set_new(answer, "path", text ? text : json_null());
    return answer;
}

struct rotation {
    const char *from;
    long long time_s;
    int ret;
};

/* Where a log of this second is already, the next ones are tried. */
static int log_rename_free(const struct rotation *rotation)
{
    char to[PATH_MAX];
    int ret = -EEXIST;

    for (long long after = 0; ret == -EEXIST && after < LOGS_A_SECOND_MAX; after++) {
        int bytes = snprintf(to, sizeof(to), "%s.%lld", rotation->from, rotation->time_s + after);
        if (bytes >= (int)sizeof(to))
            return -ENAMETOOLONG;
        ret = env_rename_noreplace(AT_FDCWD, rotation->from, AT_FDCWD, to);
    }
    return ret;
}

static void log_rename(void *arg)
{
    struct rotation *rotation = arg;

    rotation->ret = log_rename_free(rotation);
    if (rotation->ret == -ENOENT) /* somebody has moved it already */
        rotation->ret = 0;
    if (rotation->ret == 0)
        rotation->ret = log_reopen();
}

/* The old one gets the time as an ending. */
static json_t *log_rotate(const json_t *request, void *arg)
{
    struct rotation rotation = { .from = log_get_path(), .time_s = env_wallclock().tv_sec };

    (void)request, (void)arg;
    if (!rotation.from || strncmp(rotation.from, "/dev/", 5) == 0)
        return command_error(-1, EINVAL, "the log is not a file");
    hop(pool_default(), log_rename, &rotation);
    return rotation.ret < 0 ? failed(rotation.ret, "the log") : command_ok();
}

/* --- answers held back, locks taken away ------------------------------------------------------ */

static json_t *barrier(const json_t *request, void *arg)
{
    return ask(arg, "barrier", request);
}

static json_t *recall(const json_t *request, void *arg)
{
    return ask(arg, "recall", request);
}

/* Below whatever serves clients. */
static struct xlator *brick_of(const struct graph *graph)
{
    struct xlator *xl = graph->top;
    return strcmp(xl->type->name, "protocol/server") == 0 ? first_child(xl) : xl;
}

/* Step by step from the root, as a client would. */
static int path_resolve(const struct graph *graph, const char *path, gfid_t *ret_gfid)
{
    struct call call = {};
    AUTO_FREE char *copy = strdup(path);
    char *rest = copy;
    int ret = copy ? 0 : -ENOMEM;

    *ret_gfid = gfid_root;
    for (char *name; ret == 0 && (name = strsep(&rest, "/")) != NULL;) {
        struct lookup_reply reply = {};
        if (name[0] == '\0')
            continue;
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strlen(name) > NAME_MAX)
            return -EINVAL;
        AUTO(inode) parent = inode_get(graph->inodes, ret_gfid);
        if (!parent)
            return -ENOMEM;
        ret = fop_lookup(brick_of(graph), &call,
                         &(struct lookup_args){ .parent = parent, .name = name }, &reply);
        *ret_gfid = reply.stat.gfid;
        lookup_reply_fini(&reply);
    }
    return ret;
}

static json_t *clear_locks(const json_t *request, void *arg)
{
    struct control *control = arg;
    struct service *service = control->service;
    char text[UUID_TEXT_SIZE];
    gfid_t gfid;
    int ret = -EAGAIN;

    {
        FLOCK(&service->work);
        if (service->is_running)
            ret = path_resolve(service->graph, command_text(request, "path", ""), &gfid);
    }
    if (ret < 0)
        return command_error(-1, -ret, "%s", strerror(-ret));
    json_t *with_gfid = json_copy((json_t *)(uintptr_t)request);
    json_object_set_new(with_gfid, "gfid", json_string(gfid_format(&gfid, text)));
    json_t *answer = ask(control, "clear-locks", with_gfid);
    json_decref(ask(control, "reset-caches", with_gfid));
    json_decref(with_gfid);
    return answer;
}

static json_t *refresh(const json_t *request, void *arg)
{
    struct control *control = arg;

    uint64_t until_ns = env_now_ns() + COMMAND_REFRESH_LIMIT_S * NS_PER_S;
    int ret = service_refresh(control->service, until_ns);
    if (ret == 0) /* so that no cache grants what the new access rules refuse; only a brick can */
        json_decref(ask(control, "reset-caches", request));
    return ret < 0 ? failed(ret, "the volume file") : command_ok();
}

static json_t *terminate(const json_t *request, void *arg)
{
    struct control *control = arg;

    (void)request;
    control->must_end = true; /* once the answer is on its way */
    return command_ok();
}

static const struct command commands[] = {
    { "ping", ping, COMMAND_READS },
    { "status", status, COMMAND_READS },
    { "metrics", metrics, COMMAND_READS },
    { "jobs", jobs_serve, COMMAND_READS },
    { "ask", ask_translators, 0 },
    { "profile", profile, 0 },
    { "top", top, 0 },
    { "statedump", statedump, 0 },
    { "log-rotate", log_rotate, 0 },
    { "barrier", barrier, 0 },
    { "recall", recall, 0 },
    { "clear-locks", clear_locks, 0 },
    { "refresh", refresh, 0 },
    { "floating-address", nfs_floating_command, 0 },
    { "terminate", terminate, 0 },
    { 0 },
};

static void run(struct rpc_request *req)
{
    struct control *control = rpc_server_arg(rpc_conn_server(req->conn));

    command_serve(req, control->table, control->arg ?: control, false);
    if (atomic_exchange(&control->must_end, false)) {
        log_info("control", 0, "shutting down at glusterd's request");
        service_end(control->service);
    }
}

/* --- the socket ------------------------------------------------------------------------------- */

static const struct rpc_procedure procedures[] = {
    [COMMAND_RUN] = { .name = "RUN", .handler = run },
};
static const struct rpc_program program = {
    .number = COMMAND_PROGRAM,
    .version = COMMAND_VERSION,
    .name = "Mortar commands",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};

static int socket_make(struct control *control)
{
    struct env_address address;
    struct stat st;
    int ret = env_address_unix(control->path, &address);

    if (ret == 0)
        ret = process_socket_clear(control->path);
    if (ret == 0)
        ret = rpc_server_listen(control->rpc, &address);
    if (ret == 0)
        ret = env_fstatat(AT_FDCWD, control->path, &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret;
    control->device = st.st_dev;
    control->inode = st.st_ino;
    return 0;
}

static void socket_remove(const struct control *control)
{
    struct stat st;

    if (control->inode && env_fstatat(AT_FDCWD, control->path, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        st.st_dev == control->device && st.st_ino == control->inode &&
        env_unlinkat(AT_FDCWD, control->path, 0) < 0)
        log_warn("control", 0, "cannot remove %s", control->path);
}

static int control_make(const struct control *like, const char *path, struct control **ret_control)
{
    struct control *control = calloc(1, sizeof(*control));
    const struct rpc_server_config config = {
        .name = "control",
        .arg = control,
        .stranger_bytes_max = COMMAND_REQUEST_BYTES_MAX + 4096,
        .outstanding_max = RPC_OUTSTANDING_DEFAULT,
    };

    if (!control)
        return -ENOMEM;
    *control = *like;
    control->path = strdup(path);
    control->reporter = reporter_new(control->service);
    int ret = control->path && control->reporter ? rpc_server_new(&config, &control->rpc) : -ENOMEM;
    if (ret == 0)
        ret = rpc_server_register(control->rpc, &program);
    if (ret == 0)
        ret = socket_make(control);
    if (ret < 0) {
        log_error("control", ret, "cannot listen for glusterd on %s", path);
        control_free(control);
        return ret;
    }
    *ret_control = control;
    return 0;
}

int control_new(struct service *service, const char *path, struct control **ret_control)
{
    return control_make(&(struct control){ .service = service, .table = commands }, path,
                        ret_control);
}

int control_new_with(const struct command *table, void *arg, const char *path,
                     struct control **ret_control)
{
    return control_make(&(struct control){ .table = table, .arg = arg }, path, ret_control);
}

void control_free(struct control *control)
{
    if (!control)
        return;
    socket_remove(control);
    rpc_server_stop(control->rpc);
    rpc_server_free(control->rpc);
    reporter_free(control->reporter);
    free(control->path);
    free(control);
}
