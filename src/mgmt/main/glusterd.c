/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/glusterd.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"
#include "core/metrics.h"
#include "core/process.h"
#include "mgmt/command/servers.h"
#include "mgmt/feature.h"
#include "mgmt/process/brick_process.h"
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/hooks.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volume/lifecycle/logins.h"
#include "mgmt/command/progress.h"
#include "mgmt/store/undo.h"
#include "mgmt/main/daemon.h"
#include "mgmt/process/handshake.h"
#include "mgmt/pool/peers.h"
#include "mgmt/features/secure/secure.h"
#include "mgmt/config/records/served.h"

enum {
    STRANGER_S = 30, STRANGER_REQUESTS_MAX = 256, STRANGERS_MAX = 512,
    REMOTE_MEMORY_MAX = 64 << 20,
    ADDRESSES_MAX = 4,
    STOP_LIMIT_S = 30,
    COMMAND_HEADER_BYTES_MAX = 4 << 10,
};

const int daemon_signals[DAEMON_SIGNALS] = { SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2 };

/* --- commands --------------------------------------------------------------------------------- */

static void command_answer(struct rpc_request *req, struct glusterd *glusterd, bool reads_only)
{
    struct daemon *daemon = container_of(glusterd, struct daemon, glusterd);
    uint64_t began_ns = env_now_ns();
    AUTO(rpc_conn) conn = rpc_conn_ref(req->conn);
    struct progress progress;

    progress_begin(&progress, conn);
    struct command_outcome outcome =
        command_serve(req, glusterd_commands(), glusterd, reads_only);
    progress_end(&progress);
    tally_add(daemon->tallies, outcome, env_now_ns() - began_ns);
}

/* The socket's mode keeps others out; this holds in the moment before it has that mode, too. */
static void serve_command(struct rpc_request *req)
{
    struct env_creds creds;
    int ret = rpc_conn_creds(req->conn, &creds);

    if (ret < 0 || (creds.uid != 0 && creds.uid != geteuid()))
        rpc_reply_denied(req, RPC_AUTH_TOOWEAK);
    else
        command_answer(req, rpc_server_arg(rpc_conn_server(req->conn)), false);
}

/* Returns whether it has replied. */
static bool remote_command_screen(struct glusterd *glusterd, struct rpc_request *req)
{
    json_auto_t *request = NULL, *reply = NULL;
    struct reader body = req->body;
    uint8_t *bytes;
    uint32_t count;

    if (reader_opaque(&body, COMMAND_REQUEST_BYTES_MAX, &bytes, &count) < 0 ||
        command_parse((const char *)bytes, count, &request) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return true;
    }
    bool is_screened = false;
    for_each_feature(feature)
        if (feature->screen && !is_screened)
            is_screened = feature->screen(glusterd, req->conn, request, &reply);
    if (!is_screened)
        return false;
    AUTO_FREE char *text = json_dumps(reply, JSON_COMPACT);
    writer_str(rpc_reply_begin(req), text ?: "");
    rpc_reply_send(req, NULL);
    return true;
}

/* A few at a time: a thousand long lists, asked for at once, would hold up everybody else. */
static void serve_remote_command(struct rpc_request *req)
{
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(req->conn));
    struct daemon *daemon = container_of(glusterd, struct daemon, glusterd);

    if (remote_command_screen(glusterd, req))
        return;
    FLOCK(&daemon->remote_turns[rpc_conn_port(req->conn) % REMOTE_TURNS]);
    if (rpc_conn_is_open(req->conn))
        command_answer(req, glusterd, true);
    else
        rpc_no_reply(req);
}

static const struct rpc_procedure command_procedures[] = {
    [COMMAND_RUN] = { .name = "RUN", .handler = serve_command },
};
static const struct rpc_procedure remote_command_procedures[] = {
    [COMMAND_RUN] = { .name = "RUN", .handler = serve_remote_command },
};
static const struct rpc_program command_program = {
    COMMAND_PROGRAM, COMMAND_VERSION, "Mortar management", command_procedures,
    ARRAY_SIZE(command_procedures),
};
static const struct rpc_program remote_command_program = {
    COMMAND_PROGRAM, COMMAND_VERSION, "Mortar management, read-only", remote_command_procedures,
    ARRAY_SIZE(remote_command_procedures),
};

/* --- listening -------------------------------------------------------------------------------- */

static int server_make(const struct rpc_server_config *config, const struct rpc_program *commands,
                       struct rpc_server **ret_server)
{
    int ret = rpc_server_new(config, ret_server);

    if (ret == 0)
        ret = rpc_server_register(*ret_server, commands);
    if (ret == 0)
        ret = rpc_server_register(*ret_server, &handshake_program);
    if (ret == 0)
        ret = rpc_server_register(*ret_server, &portmap_program);
    return ret;
}

static int local_listen(struct daemon *daemon)
{
    const char *path = daemon->glusterd.paths.socket;
    const struct rpc_server_config config = {
        .name = "management",
        .arg = &daemon->glusterd,
        .disconnected = watcher_disconnected,
        .stranger_bytes_max = COMMAND_REQUEST_BYTES_MAX + COMMAND_HEADER_BYTES_MAX,
    };
    struct env_address address;
    struct rpc_server *server = NULL;
    int ret = server_make(&config, &command_program, &server);

    if (ret == 0)
        ret = env_address_unix(path, &address);
    if (ret == 0)
        ret = process_socket_clear(path);
    if (ret == 0)
        ret = rpc_server_listen(server, &address);
    if (ret == 0) {
        daemon->local = server;
        return 0;
    }
    log_error("management", ret, "cannot listen on %s%s", path,
              ret == -EADDRINUSE ? " (is another glusterd running?)" : "");
    rpc_server_stop(server);
    rpc_server_free(server);
    return ret;
}

static struct env_address any_address(int family, uint16_t port)
{
    struct env_address address = { 0 };

    if (family == AF_INET6) {
        *(struct sockaddr_in6 *)&address.sockaddr =
            (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = htons(port) };
        address.bytes = sizeof(struct sockaddr_in6);
    } else {
        *(struct sockaddr_in *)&address.sockaddr =
            (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
        address.bytes = sizeof(struct sockaddr_in);
    }
    return address;
}

static int addresses_find(const struct settings *settings,
                          struct env_address addresses[ADDRESSES_MAX])
{
    const struct paths *paths = &settings->paths;
    const char *family = settings->options.family;
    int count = 0;

    if (paths->bind)
        return env_resolve(paths->bind, paths->listen_port, AF_UNSPEC, addresses, 1);
    if (strcmp(family, "inet6") != 0)
        addresses[count++] = any_address(AF_INET, paths->listen_port);
    if (strcmp(family, "inet") != 0)
        addresses[count++] = any_address(AF_INET6, paths->listen_port);
    return count;
}

/* A host without IPv6 is served over IPv4. */
static int remote_listen(struct daemon *daemon)
{
    const struct settings_options *options = &daemon->settings->options;
    const struct rpc_server_config config = {
        .name = "management",
        .arg = &daemon->glusterd,
        .disconnected = watcher_disconnected,
        .outstanding_max = RPC_OUTSTANDING_DEFAULT,
        .stranger_s = STRANGER_S,
        .stranger_requests_max = STRANGER_REQUESTS_MAX,
        .strangers_max = STRANGERS_MAX,
        .memory_max = REMOTE_MEMORY_MAX,
        .refuse_insecure = !options->allow_insecure,
        .tcp = { .keepalive_s = (int)options->keepalive_s,
                 .interval_s = (int)options->keepalive_interval_s,
                 .count = (int)options->keepalive_count },
    };
    struct env_address addresses[ADDRESSES_MAX];
    char text[128] = "";
    AUTO(tls_config) tls = NULL;
    int ret = server_make(&config, &remote_command_program, &daemon->remote);
    if (ret == 0)
        ret = tls_management_config(&tls);
    if (ret == 0)
        rpc_server_set_tls(daemon->remote, tls);
    if (ret == 0)
        ret = secure_start(&daemon->glusterd, daemon->remote);
    int count = ret < 0 ? ret : addresses_find(daemon->settings, addresses);

    if (count < 0)
        ret = count;
    for (int i = 0; i < count && ret == 0; i++) {
        env_address_format(&addresses[i], text, sizeof(text));
        ret = rpc_server_listen(daemon->remote, &addresses[i]);
        if (i > 0 && (ret == -EAFNOSUPPORT || ret == -EADDRNOTAVAIL))
            ret = 0;
    }
    if (ret < 0)
        log_error("management", ret, "cannot listen on %s%s",
                  text[0] ? text : daemon->glusterd.paths.bind,
                  ret == -EADDRINUSE ? " (is another glusterd running?)" : "");
    return ret;
}

/* A server without peers works without this port; it only cannot be probed. */
static int pool_listen(struct daemon *daemon)
{
    struct glusterd *glusterd = &daemon->glusterd;
    struct env_address addresses[ADDRESSES_MAX];
    int count = addresses_find(daemon->settings, addresses), ret = MIN(count, 0);

    for (int i = 0; i < count && ret == 0; i++) {
        address_set_port(&addresses[i], peer_port(&glusterd->paths));
        ret = peers_listen(glusterd->peers, &addresses[i]);
        if (i > 0 && (ret == -EAFNOSUPPORT || ret == -EADDRNOTAVAIL))
            ret = 0;
    }
    if (ret < 0)
        log_warn("management", ret, "cannot listen for peers on port %u",
                 peer_port(&glusterd->paths));
    AUTO(config) config = pool_get(glusterd->pool);
    peers_follow(glusterd->peers, config);
    return config_is_alone(config) ? 0 : ret;
}

/* --- signals ---------------------------------------------------------------------------------- */

static void stop_ask(struct daemon *daemon)
{
    HOLD(&daemon->mutex);

    daemon->must_stop = true;
    fcond_wake_all(&daemon->changed);
}

static void signals_run(void *arg)
{
    struct daemon *daemon = arg;
    unsigned ends = 0;

    for (;;) {
        int number = env_signal_wait(daemon->signal_fd);
        switch (number) {
        case SIGHUP:
            process_log_rotated();
            break;
        case SIGTERM:
        case SIGINT:
            log_info("glusterd", 0, "received signum (%d), shutting down", number);
            if (ends++ > 0)
                _exit(1);
            process_end_within(STOP_LIMIT_S);
            stop_ask(daemon);
            break;
        case SIGUSR1:
        case SIGUSR2:
            log_info("glusterd", 0,
                     "ignoring signal %d: glusterd has no statedump; use gluster get-state",
                     number);
            break;
        default: /* the descriptor is gone: the process is ending */
            return;
        }
    }
}

/* --- life ------------------------------------------------------------------------------------- */

static void features_wake(struct glusterd *glusterd, const struct config *now)
{
    for_each_feature(feature)
        if (feature->wake)
            feature->wake(glusterd, now);
}

/* The bricks first: clients that fetch a new file may need a new one of them. */
static void config_changed(const struct config *before, const struct config *now, void *arg)
{
    struct glusterd *glusterd = arg;

    if (!glusterd->bricks || !glusterd->watchers) /* read from the disk: nobody is served yet */
        return;
    peers_follow(glusterd->peers, now);
    secure_follow(now);
    server_quorum_update(glusterd, now);
    AUTO(config) served = served_config(now);
    bricks_follow(glusterd->bricks, served);
    services_follow(glusterd->services, served);
    features_wake(glusterd, now);
    watchers_tell(glusterd->watchers, before, now);
    for_each_feature(feature)
        if (feature->changed)
            feature->changed(glusterd, before, now);
    hooks_follow(glusterd, before, now);
}

static void peer_send(const gfid_t *node, json_t *message, void *arg)
{
    peers_send(((struct glusterd *)arg)->peers, node, message);
}

static bool peer_is_connected(const gfid_t *node, void *arg)
{
    return peer_is_usable(peers_state(((struct glusterd *)arg)->peers, node, NULL));
}

static int may_commit(void *arg)
{
    return peers_may_commit(((struct glusterd *)arg)->peers);
}

static bool upkeep(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (!config_is_alone(config))
        brick_pending_upkeep(glusterd);
    return logins_upkeep(glusterd);
}

static void peer_greeted(struct glusterd *glusterd, const struct config *config)
{
    server_quorum_update(glusterd, config);
}

static int directories_make(const struct paths *paths)
{
    const char *const needed[] = { paths->work_dir, paths->run_dir, paths->log_dir };
    int ret = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(needed) && ret == 0; i++) {
        ret = directory_make(needed[i]);
        if (ret < 0)
            log_error("management", ret, "cannot create directory %s", needed[i]);
    }
    return ret;
}

static int config_open(struct glusterd *glusterd)
{
    const struct pool_settings settings = {
        .work_dir = glusterd->paths.work_dir,
        .changed = config_changed,
        .send = peer_send,
        .is_connected = peer_is_connected,
        .may_commit = may_commit,
        .arg = glusterd,
    };
    char error[POOL_ERROR_SIZE] = "";
    int ret = pool_open(&settings, &glusterd->pool, error);

    if (ret < 0) {
        log_error("management", 0, "the configuration in %s cannot be used: %s",
                  glusterd->paths.work_dir, error[0] ? error : strerror(-ret));
        return ret;
    }
    AUTO(config) config = pool_get(glusterd->pool);
    gfid_format(&config->node, glusterd->paths.node);
    brick_dirs_recover(glusterd->paths.work_dir, config);
    return 0;
}

static int daemon_start(struct daemon *daemon)
{
    static const struct peers_callbacks callbacks = { upkeep, peer_greeted, server_serve };
    struct glusterd *glusterd = &daemon->glusterd;
    int ret = fiber_start("signals", signals_run, daemon);

    if (ret == 0)
        ret = process_log_watch();
    if (ret == 0)
        ret = directories_make(&glusterd->paths);
    if (ret == 0)
        ret = config_open(glusterd);
    if (ret == 0)
        ret = peers_new(glusterd, &callbacks, &glusterd->peers);
    if (ret == 0)
        ret = bricks_new(glusterd, &glusterd->bricks);
    if (ret == 0)
        ret = services_new(&glusterd->paths, &glusterd->services);
    if (ret == 0)
        ret = watchers_new(glusterd, &glusterd->watchers);
    if (ret == 0)
        ret = remote_listen(daemon);
    for_each_feature(feature) /* after the port has shown that no other glusterd is running */
        if (ret == 0 && feature->open)
            ret = feature->open(glusterd);
    if (ret == 0)
        ret = pool_listen(daemon);
    if (ret == 0)
        ret = local_listen(daemon);
    for_each_feature(feature)
        if (ret == 0 && feature->start)
            ret = feature->start(glusterd);
    if (ret == 0 && daemon->settings->options.metrics_port)
        ret = metrics_new(daemon->settings->options.metrics_port, glusterd_page, daemon,
                          &daemon->metrics);
    return ret;
}

/* Nothing starts with access rules or passwords that the pool replaced while this server was down.
 * If no peer answers, the wait ends after a few seconds. */
static void starts_allow(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (!config_is_alone(config))
        peers_catch_up(glusterd->peers);
    suspensions_fetch(glusterd);
    bricks_allow_starts(glusterd->bricks);
    services_allow_starts(glusterd->services);
}

static void daemon_serve(struct daemon *daemon)
{
    struct glusterd *glusterd = &daemon->glusterd;
    {
        AUTO(config) config = pool_get(glusterd->pool);
        server_quorum_update(glusterd, config);
        AUTO(config) served = served_config(config);
        bricks_follow(glusterd->bricks, served);
        services_follow(glusterd->services, served);
        features_wake(glusterd, config);
        log_info("management", 0, "serving on port %u; %u volumes", glusterd->paths.listen_port,
                 config->volume_count);
    }
    process_notify("READY=1");
    starts_allow(glusterd);
    HOLD(&daemon->mutex);
    while (!daemon->must_stop)
        fcond_wait(&daemon->changed, &daemon->mutex, "signal to stop");
}

/* Bricks go on. */
static void daemon_stop(struct daemon *daemon)
{
    struct glusterd *glusterd = &daemon->glusterd;
    struct rpc_server *servers[] = { daemon->local, daemon->remote };

    process_notify("STOPPING=1");
    for_each_feature(feature)
        if (feature->quiesce)
            feature->quiesce(glusterd);
    metrics_free(daemon->metrics);
    bricks_end(glusterd->bricks);
    peers_end(glusterd->peers);
    if (daemon->local) /* while it listens: nobody else can have made one there */
        (void)env_unlinkat(AT_FDCWD, glusterd->paths.socket, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(servers); i++) {
        if (servers[i])
            rpc_server_stop(servers[i]);
        rpc_server_free(servers[i]);
    }
    for_each_feature(feature)
        if (feature->stop)
            feature->stop(glusterd);
    pool_close(glusterd->pool);
    for_each_feature(feature)
        if (feature->close)
            feature->close(glusterd);
    peers_free(glusterd->peers);
    watchers_free(glusterd->watchers);
    services_free(glusterd->services);
    bricks_free(glusterd->bricks);
}

void daemon_main(void *arg)
{
    struct daemon *daemon = arg;

    daemon->status = 1;
    daemon->glusterd.paths = daemon->settings->paths;
    daemon->glusterd.accounts = &daemon->settings->accounts;
    daemon->glusterd.accepted_hosts = daemon->settings->options.accepted_hosts;
    pthread_mutex_init(&daemon->mutex, NULL);
    fcond_init(&daemon->changed);
    fmutex_init(&daemon->glusterd.changing);
    fmutex_init(&daemon->glusterd.hooking);
    fmutex_init(&daemon->glusterd.preparing);
    daemon->glusterd.is_witness = daemon->settings->options.is_witness;
    for (unsigned i = 0; i < REMOTE_TURNS; i++)
        fmutex_init(&daemon->remote_turns[i]);
    int ret = daemon_start(daemon);
    log_to_stderr(LOG_NONE);
    if (ret < 0) {
        process_end_within(STOP_LIMIT_S);
    } else if (process_ready()) {
        daemon->status = 0;
        daemon_serve(daemon);
    } else {
        log_error("glusterd", 0, "parent process exited: shutting down");
    }
    daemon_stop(daemon);
    log_info("glusterd", 0, "ended with status %d", daemon->status);
    lanes_stop();
}
