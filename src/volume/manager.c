/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who connects: manager_fetch until it has the first volume file; from then on `disconnected`
 * alone, on the fiber of the connection that ended. That is not over before there is another one:
 * nobody else may wait for it. */
#include "volume/manager.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/process.h"
#include "rpc/command.h"
#include "rpc/mgmt.h"
#include "rpc/secure/identity.h"
#include "rpc/server.h"

enum { CONNECT_LIMIT_S = 10, ANSWER_LIMIT_S = 30 };
enum { RECONNECT_MS = 3000, LOOK_MS = 200, RETRY_MS = 500 };
enum { HEARTBEAT_S = 10, SILENCE_S = 30 }; /* a daemon that hangs, or whose host is cut off */
enum { HURRIED_LIMIT_S = 2 };
enum { DOUBT_S = 6, UNANSWERED_MS = 500, HINT_LIMIT_S = 2, HINT_SIZE = 640 };
enum { SERVERS_MAX = 128, HOST_BYTES = 256 };

struct volfile_server {
    char host[HOST_BYTES];
    uint16_t port;
};

struct manager {
    struct manager_config config;
    struct volfile_server *servers; /* the caller's, then those that servers have named */
    unsigned server_count;
    struct rpc_client *client;
    struct glusterd_dial dial;
    unsigned server;          /* the one connected to, or tried last */
    _Atomic unsigned answered; /* the one that last gave the volume file */
    bool is_hurried;          /* in a first round with short limits */
    bool is_serving;          /* registered: again after a reconnect */
    _Atomic bool is_fetching, is_fetched; /* the first volume file */
    _Atomic bool is_ending, was_answered;
    _Atomic uint64_t first_doubt_ns, last_doubt_ns;
    _Atomic uint64_t asked_ns;       /* of the question that is open; 0: there is none */
    _Atomic bool has_left_silent;    /* in these doubts, a server was left for not answering */
    _Atomic bool is_reconnecting;
    _Atomic uint64_t hurry_until_ns; /* so long, attempts to connect follow each other closely */
    unsigned misses; /* servers in a row that did not know the volume */
    char hint[HINT_SIZE];     /* why a server did not have the first volume file */
};

static uint64_t due_ns(unsigned seconds)
{
    return env_now_ns() + seconds * NS_PER_S;
}

/* --- servers ---------------------------------------------------------------------------------- */

const char *manager_server(const struct manager *manager)
{
    return manager->servers[manager->server].host;
}

static void server_add(struct manager *manager, const char *host, size_t bytes, uint16_t port)
{
    struct volfile_server *server = &manager->servers[manager->server_count];

    if (manager->server_count == SERVERS_MAX || bytes == 0 || bytes >= HOST_BYTES)
        return;
    memcpy(server->host, host, bytes);
    server->host[bytes] = '\0';
    server->port = port;
    for (unsigned i = 0; i < manager->server_count; i++)
        if (strcmp(manager->servers[i].host, server->host) == 0 && manager->servers[i].port == port)
            return;
    manager->server_count++;
}

/* "host:port [::1]:port", as a server names those that have the volume's bricks. */
static void servers_learn(struct manager *manager, const char *text)
{
    for (const char *word = text; word && *word;) {
        size_t bytes = strcspn(word, " ");
        const char *colon = memrchr(word, ':', bytes);
        long port = colon ? strtol(colon + 1, NULL, 10) : 0;
        if (port > 0 && port <= UINT16_MAX && *word == '[' && colon[-1] == ']')
            server_add(manager, word + 1, (size_t)(colon - word) - 2, (uint16_t)port);
        else if (port > 0 && port <= UINT16_MAX)
            server_add(manager, word, (size_t)(colon - word), (uint16_t)port);
        word += bytes;
        word += strspn(word, " ");
    }
}

void manager_servers_each(const struct manager *manager,
                          void (*note)(const char *host, uint16_t port, void *arg), void *arg)
{
    const unsigned first = manager->answered, count = manager->server_count;

    for (unsigned i = 0; i < count; i++) {
        const struct volfile_server *server = &manager->servers[(first + i) % count];
        note(server->host, server->port, arg);
    }
}

static int server_connect(struct manager *manager, unsigned index)
{
    const struct volfile_server *server = &manager->servers[index];

    manager->server = index;
    manager->dial.host = server->host;
    manager->dial.port = server->port;
    manager->dial.limit_ns = (manager->is_hurried ? HURRIED_LIMIT_S : CONNECT_LIMIT_S) * NS_PER_S;
    return identity_connect(manager->client, &manager->dial);
}

static int signin(struct manager *manager)
{
    const struct manager_config *config = &manager->config;
    int ret = glusterd_signin(manager->client, config->brick_name, config->brick_port, env_pid(),
                              due_ns(ANSWER_LIMIT_S));

    if (ret < 0)
        log_error(config->name, ret, "cannot register the brick's port at %s",
                  manager_server(manager));
    return ret;
}

/* The one that we had comes last: one that hangs still takes connections. */
static int reconnect(struct manager *manager, bool is_first_round)
{
    unsigned lost = manager->server;
    int ret = -ENOTCONN;

    manager->is_hurried = is_first_round && manager->server_count > 1;
    for (unsigned i = 1; i <= manager->server_count && ret < 0 && !manager->is_ending; i++)
        ret = server_connect(manager, (lost + i) % manager->server_count);
    manager->is_hurried = false;
    return ret;
}

static void reconnect_pause(struct manager *manager)
{
    for (unsigned ms = 0; ms < RECONNECT_MS && !manager->is_ending; ms += LOOK_MS) {
        env_sleep(LOOK_MS * NS_PER_MS);
        if (env_now_ns() < manager->hurry_until_ns)
            return;
    }
}

/* Once a volume file was had: tries until there is a connection again, or we end. */
static void disconnected(struct rpc_client *client)
{
    struct manager *manager = rpc_client_arg(client);
    int ret = -ENOTCONN;

    while (manager->is_fetching && !manager->is_ending)
        env_sleep(LOOK_MS * NS_PER_MS);
    if (!manager->is_fetched || manager->is_ending)
        return;
    log_info(manager->config.name, 0,
             "lost the connection to glusterd on %s: continuing without it",
             manager_server(manager));
    manager->is_reconnecting = true;
    for (bool is_first = true; ret < 0 && !manager->is_ending; is_first = false) {
        reconnect_pause(manager);
        if (!manager->is_ending)
            ret = reconnect(manager, is_first);
    }
    manager->is_reconnecting = false;
    if (manager->is_ending || (manager->is_serving && signin(manager) == -ETIMEDOUT))
        rpc_client_disconnect(client); /* the new connection's end comes here as well */
    else
        manager->config.changed(manager->config.arg); /* what it said meanwhile was not heard */
}

static void callback(struct rpc_client *client, const struct rpc_header *header,
                     struct reader *body)
{
    struct manager *manager = rpc_client_arg(client);

    (void)body; /* of FETCHSPEC: none */
    if (header->program == RPC_CALLBACK_PROGRAM && header->procedure == RPC_CALLBACK_FETCHSPEC &&
        manager->is_fetched)
        manager->config.changed(manager->config.arg);
}

int manager_new(const struct manager_config *config, struct manager **ret_manager)
{
    struct manager *manager = calloc(1, sizeof(*manager));
    if (!manager)
        return -ENOMEM;

    manager->config = *config;
    manager->dial = (struct glusterd_dial){ .family = AF_UNSPEC, .bind = RPC_BIND_LOW,
                                            .limit_ns = CONNECT_LIMIT_S * NS_PER_S,
                                            .is_own_host = !config->is_client };
    manager->servers = calloc(SERVERS_MAX + 1, sizeof(*manager->servers));
    tls_management_set(config->secure_mgmt);
    struct rpc_client_config rpc = { .name = config->name, .arg = manager,
                                     .disconnected = disconnected, .callback = callback };
    int ret = manager->servers ? rpc_client_new(&rpc, &manager->client) : -ENOMEM;
    if (ret < 0) {
        free(manager->servers);
        free(manager);
        return ret;
    }
    rpc_client_set_heartbeat(manager->client, HEARTBEAT_S * NS_PER_S, SILENCE_S * NS_PER_S);
    rpc_client_stay_heard(manager->client);
    *ret_manager = manager;
    return 0;
}

static bool ends_in_port(const char *host, const char *last_colon)
{
    char *end;

    if (!last_colon || last_colon == host ||
        (last_colon[-1] != ']' && last_colon != strchr(host, ':')))
        return false;
    long port = strtol(last_colon + 1, &end, 10);
    return *end == '\0' && port > 0 && port <= UINT16_MAX;
}

void manager_add_server(struct manager *manager, const char *host, uint16_t port)
{
    AUTO_FREE char *path = port == 0 ? process_path(host) : NULL;
    const char *colon = strrchr(host, ':');
    size_t bytes = strlen(host);

    if (path)
        server_add(manager, path, strlen(path), 0);
    else if (host[0] == '[' && host[bytes - 1] == ']')
        server_add(manager, host + 1, bytes - 2, port);
    else if (host[0] != '/' && ends_in_port(host, colon))
        servers_learn(manager, host);
    else
        server_add(manager, host, bytes, port);
}

static int ask(struct manager *manager, char **ret_text)
{
    const struct manager_config *config = &manager->config;
    const struct getspec in = {
        .key = config->volfile_id,
        .flags = config->is_client ? GETSPEC_CLIENT : 0,
        .brick_name = config->brick_name,
        .is_mortar = true,
    };
    AUTO_FREE char *servers = NULL;
    const uint64_t until_ns = due_ns(manager->is_hurried ? HURRIED_LIMIT_S : ANSWER_LIMIT_S);

    manager->asked_ns = env_now_ns();
    int ret = glusterd_getspec(manager->client, &in, until_ns, ret_text, &servers);
    manager->asked_ns = 0;
    if (ret == 0) {
        manager->answered = manager->server;
        servers_learn(manager, servers);
    }
    if (ret == 0 && manager->dial.has_identity)
        identity_renew(manager->client, manager->dial.authority);
    return ret;
}

/* GETSPEC has no place for a reason. GlusterFS and earlier releases give none. */
static void hint_fetch(struct manager *manager)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "getspec", "key",
                                     manager->config.volfile_id);
    json_auto_t *reply = NULL;

    if (!request || command_call(manager->client, request, due_ns(HINT_LIMIT_S), &reply) < 0)
        return;
    snprintf(manager->hint, sizeof(manager->hint), "%s", command_text(reply, "hint", ""));
    for (char *at = manager->hint; *at; at++)
        *at = *at < ' ' || *at > '~' ? '?' : *at;
}

/* *ret_is_there: it has answered, if only that it has no such volume or does not like our
 * certificate; or no host has that name. */
static int fetch_from(struct manager *manager, unsigned index, char **ret_text, bool *ret_is_there)
{
    char why[TLS_WHY_SIZE];

    manager->is_fetching = true;
    int ret = server_connect(manager, index);
    *ret_is_there = ret == -ENOENT && manager->servers[index].host[0] != '/';
    if (ret == 0) {
        ret = ask(manager, ret_text);
        *ret_is_there = ret != -ENOTCONN && ret != -ETIMEDOUT && ret != -EAGAIN;
        manager->was_answered |= *ret_is_there;
        if ((ret == -ENOENT || ret == -EACCES || ret == -EAGAIN) && manager->config.is_client)
            hint_fetch(manager);
    }
    manager->is_fetched = ret == 0;
    manager->is_fetching = false;
    if (ret < 0)
        rpc_client_disconnect_wait(manager->client);
    rpc_client_why(manager->client, why);
    if (manager->dial.is_impostor)
        snprintf(manager->hint, sizeof(manager->hint), IMPOSTOR_ADVICE " %.100s",
                 manager->servers[index].host);
    if (ret < 0 && why[0]) {
        *ret_is_there = true;
        log_error(manager->config.name, 0, "glusterd on %s cannot be used: %s",
                  manager->servers[index].host, why);
    }
    return ret;
}

/* Each server once. What one that is there says counts more than that another one is not. */
static int fetch_round(struct manager *manager, char **ret_text, bool *ret_is_there)
{
    int ret = -ENOTCONN, said = 0;
    unsigned who = 0;

    for (unsigned i = 0; ret < 0 && !manager->is_ending && i < manager->server_count; i++) {
        bool is_there = false;
        ret = fetch_from(manager, i, ret_text, &is_there);
        if (ret < 0 && is_there) {
            said = ret;
            who = i;
        }
        if (ret < 0 && i + 1 < manager->server_count)
            log_warn(manager->config.name, ret, "no volume file '%s' from %s: trying %s",
                     manager->config.volfile_id, manager->servers[i].host,
                     manager->servers[i + 1].host);
    }
    *ret_is_there = said < 0;
    if (ret == 0 || said == 0)
        return ret;
    manager->server = who;
    return said;
}

/* At a host's start the mount may come before the servers: then it is worth waiting for them. */
static int fetch_patiently(struct manager *manager, char **ret_text)
{
    unsigned patience_s = manager->config.patience_s;
    uint64_t until_ns = due_ns(patience_s);
    bool is_there = false, is_told = false;

    manager->is_hurried = manager->config.is_urgent && manager->server_count > 1;
    int ret = fetch_round(manager, ret_text, &is_there);
    if (ret < 0 && manager->is_hurried) { /* one that was only slow may have more to say */
        manager->is_hurried = false;
        ret = fetch_round(manager, ret_text, &is_there);
    }
    manager->is_hurried = false;
    while (ret < 0 && !is_there && !manager->is_ending && env_now_ns() < until_ns) {
        if (!is_told && ret == -EAGAIN && *manager->hint)
            log_error(manager->config.name, 0, "waiting for %u s: %s", patience_s, manager->hint);
        else if (!is_told)
            log_error(manager->config.name, ret,
                      "glusterd cannot be reached on %s%s: waiting for %u s",
                      manager_server(manager),
                      manager->server_count > 1 ? ", nor on any other server" : "", patience_s);
        is_told = true;
        env_sleep(RETRY_MS * NS_PER_MS);
        ret = fetch_round(manager, ret_text, &is_there);
    }
    return ret;
}

/* Of env_resolve's. */
static const char *reason(int ret)
{
    return ret == -ENONET ? "its name is not in /etc/hosts, and no name server answers"
                          : strerror(-ret);
}

int manager_fetch(struct manager *manager, char **ret_text, size_t *ret_bytes, char *error,
                  size_t error_size)
{
    int ret = manager->is_fetched ? ask(manager, ret_text) : fetch_patiently(manager, ret_text);

    if (ret < 0) {
        snprintf(error, error_size, "failed to fetch volume file '%.200s' from %.200s: %s%s%s",
                 manager->config.volfile_id, manager_server(manager), reason(ret),
                 manager->hint[0] ? ". Hint: " : "", manager->hint);
        /* That server may have left the pool, so each of the others is tried once. */
        if (ret == -ENOENT && manager->is_fetched && manager->config.is_client &&
            ++manager->misses < manager->server_count)
            rpc_client_disconnect(manager->client);
        return ret;
    }
    manager->misses = 0;
    manager->hint[0] = '\0';
    *ret_bytes = strlen(*ret_text);
    return 0;
}

bool manager_was_answered(const struct manager *manager)
{
    return manager->was_answered;
}

int manager_volume_id(struct manager *manager, const char *name, gfid_t *ret_id)
{
    return glusterd_volume_id(manager->client, name, due_ns(ANSWER_LIMIT_S), ret_id);
}

int manager_serving(struct manager *manager)
{
    if (!manager->config.brick_name || !manager->config.brick_port)
        return 0;
    manager->is_serving = true;
    return signin(manager);
}

bool manager_hurry(struct manager *manager)
{
    if (!manager || !manager->is_reconnecting)
        return false;
    manager->hurry_until_ns = env_now_ns() + RECONNECT_MS * NS_PER_MS;
    return true;
}

/* Only one server is left so soon, because all may be slow. */
static bool leaves_silent_server(struct manager *manager, uint64_t now_ns)
{
    const uint64_t asked_ns = manager->asked_ns;

    return manager->server_count > 1 && asked_ns && now_ns > asked_ns + UNANSWERED_MS * NS_PER_MS &&
           !atomic_exchange(&manager->has_left_silent, true);
}

void manager_doubt(struct manager *manager)
{
    uint64_t now_ns = env_now_ns();

    if (!manager)
        return;
    manager->hurry_until_ns = now_ns + RECONNECT_MS * NS_PER_MS;
    const bool is_first = now_ns >
                          atomic_exchange(&manager->last_doubt_ns, now_ns) + DOUBT_S * NS_PER_S;
    if (is_first)
        manager->has_left_silent = false;
    if (is_first || !rpc_client_generation(manager->client))
        manager->first_doubt_ns = now_ns;
    if (now_ns < manager->first_doubt_ns + DOUBT_S * NS_PER_S &&
        !leaves_silent_server(manager, now_ns))
        return;
    manager->first_doubt_ns = now_ns;
    rpc_client_disconnect(manager->client);
}

void manager_end(struct manager *manager)
{
    if (!manager)
        return;
    manager->is_ending = true;
    rpc_client_end(manager->client);
}

void manager_free(struct manager *manager)
{
    if (!manager)
        return;
    manager_end(manager);
    rpc_client_free(manager->client);
    free(manager->servers);
    free(manager);
}
