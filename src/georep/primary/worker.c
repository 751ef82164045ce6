/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The daemon that glusterd runs for a primary volume: a runner for each started session. */
#include <signal.h>
#include <sys/stat.h>

#include "core/env.h"
#include "core/process.h"
#include "georep/gsyncd.h"
#include "georep/primary/runner.h"
#include "journal/client.h"
#include "rpc/json_fields.h"

#define UNSUPERVISED_NS (3 * NS_PER_S) /* enough for a restart of glusterd */

enum {
    REFRESH_MS = 1000
};

struct worker {
    struct volume_client client;
    const char *pid_file, *socket;
    int signals;
    bool is_open;
    struct fmutex refreshing;
    uint64_t answered_ns; /* when glusterd last listed the sessions */
    struct map runners;   /* by the session's name */
};

static void runner_renew(struct worker *worker, const char *name, json_t *session, unsigned workers)
{
    struct runner *runner = map_get(&worker->runners, name, strlen(name));

    if (!runner && (runner = map_put(&worker->runners, name, strlen(name))) != NULL) {
        runner->graph = worker->client.graph;
        runner->volume = worker->client.volume;
        runner->socket = worker->client.socket;
        runner->session = json_incref(json_object_get(session, "settings"));
        runner->is_over = runner_start(runner) < 0;
    }
    if (!runner)
        return;
    runner->workers = workers;
    runner_set_checkpoint(runner, field_number(session, "checkpoint"));
}

/* While glusterd is down the pool may stop a session, so all are left to the other servers. */
static void refresh(struct worker *worker)
{
    FLOCK(&worker->refreshing);
    json_auto_t *reply = glusterd_ask(worker->client.socket,
                                      json_pack("{s:s, s:s}", "command", "geo-settings", "volume",
                                                worker->client.volume));
    json_t *sessions = json_object_get(reply, "sessions");

    if (sessions)
        worker->answered_ns = env_now_ns();
    if (!worker->is_open || (!sessions && env_now_ns() < worker->answered_ns + UNSUPERVISED_NS))
        return;
    for (struct runner *runner = map_next(&worker->runners, NULL), *next; runner; runner = next) {
        const json_t *session = json_object_get(sessions, map_key(&worker->runners, runner));
        next = map_next(&worker->runners, runner);
        if (!json_equal(json_object_get(session, "settings"), runner->session))
            runner_end(runner);
        if (runner->is_over) {
            runner_fini(runner);
            map_remove(&worker->runners, runner);
        }
    }
    for (void *at = json_object_iter(sessions); at; at = json_object_iter_next(sessions, at))
        runner_renew(worker, json_object_iter_key(at), json_object_iter_value(at),
                     (unsigned)field_number(reply, "workers"));
}

/* --- the control socket ----------------------------------------------------------------------- */

static json_t *ping(const json_t *request, void *arg)
{
    (void)request, (void)arg;
    return command_ok();
}

static json_t *status(const json_t *request, void *arg)
{
    struct worker *worker = arg;
    json_t *answer = command_ok(), *states = json_object();
    struct runner *runner;
    json_t *asked = json_object_get(request, "request");
    const char *name = field_text(asked, "name");

    refresh(worker);
    runner = map_get(&worker->runners, name, strlen(name));
    if (runner && strcmp(runner->status, "Active") == 0)
        field_put(answer, "answer", points_ask(&runner->points, asked));
    map_each(&worker->runners, runner)
        if (!runner->is_ending)
            field_put(states, map_key(&worker->runners, runner), runner_state(runner));
    field_put(answer, "sessions", states);
    return answer;
}

static void run(struct rpc_request *req)
{
    static const struct command commands[] = {
        { "ping", ping, 0 }, { "status", status, 0 }, { "jobs", jobs_serve, 0 }, { 0 }
    };

    command_serve(req, commands, rpc_server_arg(rpc_conn_server(req->conn)), false);
}

static int control_open(struct worker *worker)
{
    static const struct rpc_procedure procedures[] = {
        [COMMAND_RUN] = { .name = "RUN", .handler = run },
    };
    static const struct rpc_program program = { .number = COMMAND_PROGRAM,
                                                .version = COMMAND_VERSION,
                                                .name = "Mortar commands",
                                                .procedures = procedures,
                                                .count = ARRAY_SIZE(procedures) };
    const struct rpc_server_config config = { .name = "control",
                                              .arg = worker,
                                              .stranger_bytes_max = 4096,
                                              .outstanding_max = RPC_OUTSTANDING_DEFAULT };
    static struct rpc_server *server;
    struct env_address address;

    return env_address_unix(worker->socket, &address) ?: rpc_server_new(&config, &server)
               ?: rpc_server_register(server, &program) ?: process_socket_clear(worker->socket)
               ?: rpc_server_listen(server, &address);
}

/* --- the process ------------------------------------------------------------------------------ */

/* It may end at any point, because a position moves only after the secondary has synced. */
static void signals_take(void *arg)
{
    struct worker *worker = arg;
    struct runner *runner;

    while (env_signal_wait(worker->signals) == SIGHUP)
        process_log_rotated();
    map_each(&worker->runners, runner)
        runner_end(runner);
    unlink(worker->socket);
    process_pid_file_remove();
    _exit(0);
}

static void worker_run(void *arg)
{
    struct worker *worker = arg;
    char error[CLIENT_ERROR_SIZE] = "cannot listen for glusterd";
    struct fgroup signals;

    fmutex_init(&worker->refreshing);
    fgroup_init(&signals, 0);
    if (fgroup_start(&signals, "signals", signals_take, worker) < 0 || control_open(worker) < 0 ||
        process_log_watch() < 0 || !process_ready() ||
        volume_client_open(&worker->client, error) < 0) {
        log_error("gsyncd", 0, "%s", error);
        _exit(1);
    }
    worker->is_open = true;
    for (;;) {
        refresh(worker);
        env_sleep(REFRESH_MS * NS_PER_MS);
    }
}

static const char *flag_value(int argc, char **argv, const char *flag)
{
    for (int i = 1; i + 1 < argc; i++)
        if (strcmp(argv[i], flag) == 0)
            return argv[i + 1];
    fprintf(stderr, "gsyncd: %s is missing. Only glusterd starts this program\n", flag);
    exit(1);
}

int worker_main(int argc, char **argv)
{
    static const int signals[] = { SIGTERM, SIGINT, SIGHUP };
    static struct worker worker = { .client = { .kind = "gsyncd", .copies_volume = true } };
    const struct log_config log = { .path = flag_value(argc, argv, "-l"), .level = LOG_INFO };
    AUTO_FREE char *command_line = process_command_line(argc, argv);

    worker.client.volume = flag_value(argc, argv, "--volume");
    worker.client.socket = flag_value(argc, argv, "--glusterd-sock");
    worker.socket = flag_value(argc, argv, "-S");
    worker.pid_file = flag_value(argc, argv, "-p");
    worker.runners = map_of(sizeof(struct runner));
    if (process_log_open(&log, "gsyncd", command_line) < 0)
        return 1;
    process_prepare("gsyncd");
    umask(077);
    process_daemonize(DETACH_AT_ONCE);
    worker.signals = env_signal_open(signals, ARRAY_SIZE(signals));
    if (worker.signals >= 0 && process_pid_file(worker.pid_file) == 0 && env_init(NULL, 0) == 0)
        (void)lanes_run(worker_run, &worker); /* it returns only if it cannot start */
    return 1;
}
