/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The server itself: programs, listeners, options, and visits of its connections. */
#include "rpc/server.h"

#include <stdatomic.h>

#include "rpc/server_parts.h"

enum { BACKLOG_DEFAULT = 1024 };

/* --- the server ------------------------------------------------------------------------------- */

int rpc_server_new(const struct rpc_server_config *config, struct rpc_server **ret_server)
{
    struct rpc_server *server = calloc(1, sizeof(*server));
    if (!server)
        return -ENOMEM;
    server->config = *config;
    if (server->config.stranger_bytes_max == 0)
        server->config.stranger_bytes_max = RPC_STRANGER_BYTES_DEFAULT;
    server->outstanding_max = config->outstanding_max;
    server->refuse_insecure = config->refuse_insecure;
    server->lanes_max = config->lanes_max;
    door_init(&server->door, config->memory_max ? config->memory_max : DOOR_BYTES_DEFAULT);
    pthread_mutex_init(&server->mutex, NULL);
    TAILQ_INIT(&server->conns);
    fcond_init(&server->ended);
    fcond_init(&server->doorman);
    server->programs[server->program_count++] = &rpc_dump_program;
    *ret_server = server;
    return 0;
}

int rpc_server_register(struct rpc_server *server, const struct rpc_program *program)
{
    for (unsigned i = 0; i < server->program_count; i++)
        if (server->programs[i]->number == program->number &&
            server->programs[i]->version == program->version)
            return -EEXIST;
    if (server->program_count == PROGRAMS_MAX)
        return -E2BIG;
    server->programs[server->program_count++] = program;
    return 0;
}

static bool is_stopping(struct rpc_server *server)
{
    HOLD(&server->mutex);
    return server->stopping;
}

static void listen_end(struct listener *listener)
{
    struct rpc_server *server = listener->server;
    HOLD(&server->mutex);
    if (listener->fd >= 0)
        (void)env_close(TAKE_FD(listener->fd)); /* nothing was written to it */
    server->listeners_running--;
    fcond_wake_all(&server->ended);
}

static void accept_fiber(void *arg)
{
    struct listener *listener = arg;
    struct rpc_server *server = listener->server;
    while (!is_stopping(server)) {
        struct env_address peer;
        int fd = env_accept(listener->fd, &peer);
        if (fd >= 0) {
            rpc_server_accept(server, fd, &peer);
            fiber_yield(); /* the next may be there already, and the next */
        } else if (!is_stopping(server)) {
            server_log(warn, server, fd, "cannot accept a connection: trying again");
            env_sleep(100 * NS_PER_MS); /* out of descriptors: others have to end first */
        }
    }
    listen_end(listener);
}

int rpc_server_listen(struct rpc_server *server, const struct env_address *address)
{
    AUTO_FD fd = env_listen(address, server->config.backlog ? server->config.backlog
                                                            : BACKLOG_DEFAULT);
    if (fd < 0)
        return fd;
    HOLD(&server->mutex);
    if (server->stopping || server->listener_count == LISTENERS_MAX)
        return server->stopping ? -ESHUTDOWN : -E2BIG;
    struct listener *listener = &server->listeners[server->listener_count];
    *listener = (struct listener){ .server = server, .fd = fd };
    int ret = fiber_start("rpc-accept", accept_fiber, listener);
    if (ret < 0)
        return ret;
    (void)TAKE_FD(fd);
    server->listener_count++;
    server->listeners_running++;
    return 0;
}

int rpc_server_address(struct rpc_server *server, struct env_address *ret_address)
{
    HOLD(&server->mutex);
    if (server->listener_count == 0)
        return -ENOENT;
    return env_local_address(server->listeners[0].fd, ret_address);
}

void rpc_server_stop(struct rpc_server *server)
{
    struct rpc_conn *conn;
    if (!server)
        return;
    HOLD(&server->mutex);
    server->stopping = true;
    for (unsigned i = 0; i < server->listener_count; i++)
        if (server->listeners[i].fd >= 0)
            (void)env_shutdown(server->listeners[i].fd); /* wakes its fiber */
    TAILQ_FOREACH(conn, &server->conns, link)
        conn_close(&conn->conn);
    fcond_wake_all(&server->doorman);
    while (server->listeners_running || server->conn_count || server->doorman_runs)
        fcond_wait(&server->ended, &server->mutex, "connections to end");
}

void rpc_server_free(struct rpc_server *server)
{
    if (!server)
        return;
    assert(!server->listeners_running && server->conn_count == 0); /* rpc_server_stop first */
    tls_config_unref(server->tls);
    door_fini(&server->door);
    pthread_mutex_destroy(&server->mutex);
    free(server);
}

void *rpc_server_arg(struct rpc_server *server)
{
    return server->config.arg;
}

void rpc_server_set_outstanding(struct rpc_server *server, unsigned outstanding_max)
{
    atomic_store(&server->outstanding_max, outstanding_max);
}

void rpc_server_set_insecure(struct rpc_server *server, bool refuse_insecure)
{
    atomic_store(&server->refuse_insecure, refuse_insecure);
}

void rpc_server_set_tls(struct rpc_server *server, struct tls_config *config)
{
    HOLD(&server->mutex);
    tls_config_unref(server->tls);
    server->tls = tls_config_ref(config);
}

void rpc_server_set_tcp(struct rpc_server *server, const struct env_tcp *tcp)
{
    struct rpc_conn *conn;
    HOLD(&server->mutex);
    server->config.tcp = *tcp;
    TAILQ_FOREACH (conn, &server->conns, link)
        conn_tune(&conn->conn, tcp);
}

void rpc_server_set_lanes(struct rpc_server *server, unsigned lanes_max)
{
    atomic_store(&server->lanes_max, lanes_max);
}

void rpc_server_get_stats(struct rpc_server *server, struct rpc_server_stats *ret_stats)
{
    HOLD(&server->mutex);
    *ret_stats = (struct rpc_server_stats){
        .connections = server->conn_count,
        .strangers = server->strangers,
        .running = server->running,
        .blocking = server->blocking,
        .held_bytes = server->door.held,
        .memory_max = server->door.bytes_max,
        .expelled = server->expelled,
    };
}

/* The connections are referenced first: fn may wait, or end one. */
void rpc_server_each(struct rpc_server *server, void (*fn)(struct rpc_conn *conn, void *arg),
                     void *arg)
{
    struct rpc_conn *conn, **conns;
    unsigned count = 0;
    hold_begin(&server->mutex);
    conns = calloc(server->conn_count + 1, sizeof(*conns));
    if (conns)
        TAILQ_FOREACH(conn, &server->conns, link)
            conns[count++] = rpc_conn_ref(conn);
    pthread_mutex_t *mutex = &server->mutex;
    hold_end(&mutex);
    for (unsigned i = 0; i < count; i++) {
        fn(conns[i], arg);
        rpc_conn_unref(conns[i]);
    }
    free(conns);
}

/* --- looking at what is a lane's own ---------------------------------------------------------- */

struct visit {
    struct rpc_server *server;
    void (*fn)(struct rpc_conn *conn, void *arg);
    void *arg;
    unsigned lane;
    bool is_done;
};

static void visit_lane(void *arg)
{
    struct visit *visit = arg;
    struct rpc_server *server = visit->server;
    struct rpc_conn *conn;
    HOLD(&server->mutex);
    TAILQ_FOREACH(conn, &server->conns, link)
        if (conn->lane == visit->lane)
            visit->fn(conn, visit->arg);
    visit->is_done = true;
    fcond_wake_all(&server->ended);
}

int rpc_server_visit(struct rpc_server *server, void (*fn)(struct rpc_conn *conn, void *arg),
                     void *arg)
{
    for (unsigned i = 0; i < lanes_count(); i++) {
        struct visit visit = { .server = server, .fn = fn, .arg = arg, .lane = i };
        int ret = fiber_start_on(lane_get(i), "rpc-visit", visit_lane, &visit);
        if (ret < 0)
            return ret;
        HOLD(&server->mutex);
        while (!visit.is_done)
            fcond_wait(&server->ended, &server->mutex, "a look at connections");
    }
    return 0;
}
