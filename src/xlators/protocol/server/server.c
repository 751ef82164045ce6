/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/server: serves its children to clients over the network (spec/wire.md 4, 5).
 * Promises: only who passed the handshake (brick name, identity, address and login rules) is
 *           served; whatever a client sends, it gets an answer or loses its connection, and nobody
 *           else notices. When a connection ends, its locks and open files end, after what it had
 *           in flight; but a client that said who it is finds them again when it is back soon
 *           (sessions.h), and its next connection is served only when all that the former one
 *           had in flight is through.
 * Keeps:    per client a session: the client, its open files by number, its root.
 * Locks:    `kept` has a mutex over who is there and who is away, before a connection's; a
 *           session's fd table and its waits have mutexes of their own. Nothing here waits with a
 *           lock held.
 *
 *   rpc_conn -> session -> client (owner of locks)      requests hold the session while they run
 *                       -> fd table: number -> fd
 */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/hash_rules.h"
#include "rpc/admission.h"
#include "rpc/flood.h"
#include "rpc/rdma.h"
#include "rpc/secure/identity.h"
#include "xlators/protocol/server/auth.h"
#include "xlators/protocol/server/compat/omission.h"
#include "xlators/protocol/server/compound.h"
#include "xlators/protocol/server/leases/lease_admin.h"
#include "xlators/protocol/server/leases/same_host.h"
#include "xlators/protocol/server/rdma.h"
#include "xlators/protocol/server/session.h"

enum { DEFAULT_PORT = 24007, CALLBACK_CHILD_UP = 6, CALLBACK_CHILD_DOWN = 7, ADDRESSES_MAX = 8 };
enum { /* before the handshake */
    STRANGER_S = 30,
    STRANGER_REQUESTS_MAX = 256,
    STRANGERS_MAX = 512,
};

/* --- connections ----------------------------------------------------------------------------- */
static void disconnected(struct rpc_conn *conn)
{
    struct xlator *xl = rpc_server_arg(rpc_conn_server(conn));
    struct session *session = rpc_conn_user(conn);

    if (!session)
        return;
    if (!rpc_conn_was_named(conn) && flood_admits(rpc_conn_peer(conn))) /* one line for each end */
        log_info(xl, 0,
                 "client %s (%s) has disconnected", rpc_conn_peer(conn), session->client->uid);
    rpc_conn_set_user(conn, NULL);
    bulk_inbox_close(&((struct server *)xl->state)->bulk.store, &session->ticket);
    cache_holder_disconnect(session);
    later_take_back(((struct server *)xl->state)->later, conn);
    session->client->is_away = true;
    omission_leave(session);
    if (!client_is_glusterfs(session->client)) {
        sessions_leave(xl, session);
        return;
    }
    sessions_drain(xl, session);
    session_end(session);
    session_unref(session);
}

static void tell_child_state(struct rpc_conn *conn, void *arg)
{
    uint32_t procedure = *(uint32_t *)arg;
    if (rpc_conn_user(conn))
        client_tell(conn, procedure, NULL, 0);
}

static void server_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                         void *data)
{
    struct server *server = xl->state;

    if (event == EVENT_CHILD_UP || event == EVENT_CHILD_DOWN) {
        uint32_t procedure = event == EVENT_CHILD_UP ? CALLBACK_CHILD_UP : CALLBACK_CHILD_DOWN;
        bool was_up = server->child_is_up;
        server->child_is_up = event == EVENT_CHILD_UP;
        if (was_up != server->child_is_up) {
            log_info(xl, 0, "brick %s is %s", child->name, server->child_is_up ? "up" : "down");
            if (server->rpc)
                rpc_server_each(server->rpc, tell_child_state, &procedure);
        }
    }
    if (event == EVENT_UPCALL)
        tidings_add(xl, data);
    xlator_notify(xl, event, data);
}

/* --- listening ------------------------------------------------------------------------------- */
/* It may be a list: "tcp,rdma". */
static bool transport_is(const struct server *server, const char *word)
{
    size_t length = strlen(word);
    for (const char *at = server->transport_type; at; at = strchr(at, ',')) {
        at += strspn(at, ", ");
        if (strncmp(at, word, length) == 0 && strchr("/, ", at[length]))
            return true;
    }
    return false;
}

static bool has_rdma(const struct server *server)
{
    return transport_is(server, "rdma") || transport_is(server, "ib-verbs") ||
           transport_is(server, "ib-sdp");
}

static int check_transport(struct xlator *xl)
{
    struct server *server = xl->state;

    if (transport_is(server, "tcp") || transport_is(server, "socket") ||
        transport_is(server, "unix"))
        return 0;
    server->requires_rdma = has_rdma(server);
    if (server->requires_rdma)
        return 0;
    log_error(xl, 0, "transport-type %s is not in this version: use tcp, unix or rdma",
              server->transport_type);
    return -EPROTONOSUPPORT;
}

static int listen_at(struct xlator *xl, const struct env_address *address)
{
    struct server *server = xl->state;
    char text[160];
    int ret = rpc_server_listen(server->rpc, address);

    env_address_format(address, text, sizeof(text));
    if (ret < 0)
        log_error(xl, ret, "cannot listen on %s", text);
    else
        log_info(xl, 0, "listening on %s", text);
    return ret;
}

static int listen_unix(struct xlator *xl)
{
    struct server *server = xl->state;
    struct env_address address;

    if (!server->listen_path) {
        log_error(xl, 0, "transport-type unix needs option transport.socket.listen-path");
        return -EINVAL;
    }
    int ret = env_address_unix(server->listen_path, &address);
    if (ret < 0) {
        log_error(xl, ret, "transport.socket.listen-path %s", server->listen_path);
        return ret;
    }
    return listen_at(xl, &address);
}

/* Without a bind address: IPv6 with IPv4 in it where the host has IPv6, else IPv4. */
static int listen_tcp(struct xlator *xl)
{
    struct server *server = xl->state;
    uint16_t port = (uint16_t)server->listen_port;
    struct env_address address[ADDRESSES_MAX] = { 0 };

    if (!server->bind_address) {
        struct sockaddr_in *any = (struct sockaddr_in *)&address[0].sockaddr;
        *any = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
        address[0].bytes = sizeof(*any);
        if (server->address_family && strcmp(server->address_family, "inet6") == 0) {
            struct sockaddr_in6 *any6 = (struct sockaddr_in6 *)&address[0].sockaddr;
            *any6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = htons(port) };
            address[0].bytes = sizeof(*any6);
        }
        return listen_at(xl, &address[0]);
    }
    int count = env_resolve(server->bind_address, port, AF_UNSPEC, address, ADDRESSES_MAX);
    if (count <= 0) {
        log_error(xl, count, "bind-address %s cannot be resolved", server->bind_address);
        return count < 0 ? count : -ENOENT;
    }
    return listen_at(xl, &address[0]);
}

/* --- life ------------------------------------------------------------------------------------ */
static struct env_tcp tcp_of(const struct server *server)
{
    return (struct env_tcp){
        .keepalive_s = server->keepalive ? (int)server->keepalive_s : 0,
        .interval_s = (int)server->keepalive_interval_s,
        .count = (int)server->keepalive_count,
        .user_timeout_s = (int)(server->user_timeout_ns / NS_PER_S),
    };
}

static unsigned lanes_wanted(const struct server *server)
{
    return server->event_threads ? (unsigned)server->event_threads : lanes_default();
}

int server_tls_config(const struct option_set *set, struct tls_config **ret_config)
{
    const char *text = option_set_get(set, "transport.socket.ssl-enabled");
    bool is_on = false;
    int ret = text ? option_parse_bool(text, &is_on) : 0;

    if (option_set_get(set, POOL_STATE_OPTION))
        return (*ret_config = identity_tls_of_server()) ? 0 : -ENOMEM;
    return ret == 0 && is_on ? tls_config_new(set, ret_config) : ret;
}

static int tls_take(struct xlator *xl, const struct option_set *set)
{
    struct server *server = xl->state;
    AUTO(tls_config) config = NULL;
    int ret = server_tls_config(set, &config);

    if (ret == 0)
        rpc_server_set_tls(server->rpc, config);
    return ret ?: keyring_configure(xl, set);
}

/* glusterd's bricks decide in the handshake, where a login or a key needs no low port. */
static bool refuses_high_ports(const struct server *server, const struct option_set *set)
{
    return !server->allow_insecure && !option_set_get(set, ADMISSION_VOLUME_OPTION);
}

static int server_init(struct xlator *xl)
{
    struct server *server = xl->state;
    int ret = check_transport(xl);

    later_lanes_init(server->later);
    top_meter_init(&server->top, xl);
    keyring_init(&server->keyring);
    refusals_init(&server->refusals);
    if (ret < 0)
        return ret;
    sessions_init(&server->kept);
    busy_time_init(&server->busy);
    bulk_store_init(&server->bulk.store);
    trackers_init(&server->trackers);
    open_retries_init(&server->open_retries);
    placement_configure(xl);
    epochs_start(xl);
    cache_holders_init(&server->cache);
    tidings_init(&server->tidings);
    gids_cache_init(&server->gids);
    server_nowhere_init(xl);
    const struct rpc_server_config config = {
        .log = &xl->log,
        .name = xl->name,
        .arg = xl,
        .outstanding_max = (unsigned)server->outstanding_max,
        .backlog = (int)server->listen_backlog,
        .refuse_insecure = refuses_high_ports(server, &xl->options),
        .tcp = tcp_of(server),
        .disconnected = disconnected,
        .refuse = serve_refused,
        .stranger_s = STRANGER_S,
        .stranger_requests_max = STRANGER_REQUESTS_MAX,
        .strangers_max = STRANGERS_MAX,
        .lanes_max = lanes_wanted(server),
        .watches_links = true,
    };
    ret = rpc_server_new(&config, &server->rpc);
    if (ret == 0)
        ret = rpc_server_register(server->rpc, &server_fop_program);
    if (ret == 0)
        ret = rpc_server_register(server->rpc, &server_handshake_program);
    if (ret == 0)
        ret = rpc_server_register(server->rpc, &server_cache_program);
    if (ret == 0)
        ret = rpc_server_register(server->rpc, &server_topology_program);
    if (ret == 0)
        ret = rpc_server_register(server->rpc, &server_bulk_program);
    if (ret == 0)
        ret = relay_init(&server->bulk.relay, xl);
    if (ret == 0)
        ret = tls_take(xl, &xl->options);
    if (ret < 0)
        log_error(xl, ret, "cannot create the server");
    else if (has_rdma(server))
        ret = server_rdma_init(xl);
    return ret;
}

/* Clients hear from it that this host lost power, and what was not synced with it. */
static void note_boot(struct xlator *xl)
{
    struct server *server = xl->state;
    gfid_t boot;
    int ret = boot_id_get(&boot);

    if (ret < 0) {
        log_warn(xl, ret,
                 "cannot read this host's boot ID: clients will treat this start as a power loss");
        gfid_generate(&boot);
    }
    gfid_format(&boot, server->boot);
}

static void lru_limit_apply(struct xlator *xl)
{
    const struct server *server = xl->state;
    uint32_t limit = (uint32_t)server->inode_lru_limit;

    inode_table_set_lru_limit(xl->graph->inodes, limit ? limit : INODE_LRU_MAX);
}

static int server_start(struct xlator *xl)
{
    struct server *server = xl->state;
    int ret = sessions_start(xl);

    if (ret < 0) {
        log_error(xl, ret, "cannot serve clients");
        return ret;
    }
    note_boot(xl);
    lru_limit_apply(xl);
    auth_report_strays(xl);
    auth_refresh_names(&xl->options);
    same_host_start(xl);
    ret = transport_is(server, "unix") ? listen_unix(xl) : listen_tcp(xl);
    if (ret == 0 && (ret = server_rdma_start(xl)) < 0)
        rpc_server_stop(server->rpc);
    if (ret < 0)
        sessions_stop(xl);
    return ret;
}

static void server_stop(struct xlator *xl)
{
    struct server *server = xl->state;
    rpc_rdma_service_stop(server->rdma);
    relay_stop(&server->bulk.relay);
    if (server->rpc)
        rpc_server_stop(server->rpc);
    same_host_stop(xl);
    sessions_stop(xl);
    tidings_stop(&server->tidings);
    top_meter_stop(&server->top);
}

static void server_fini(struct xlator *xl)
{
    struct server *server = xl->state;
    rpc_rdma_service_free(TAKE(server->rdma));
    rpc_server_free(server->rpc);
    server->rpc = NULL;
    relay_fini(&server->bulk.relay);
    bulk_store_fini(&server->bulk.store);
    later_lanes_fini(server->later);
    top_meter_fini(&server->top);
    sessions_fini(&server->kept);
    trackers_clear(&server->trackers);
    placement_fini(&server->placement);
    cache_holders_fini(&server->cache);
    gids_cache_fini(&server->gids);
    keyring_fini(&server->keyring);
}

static int server_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct server *server = xl->state;

    int ret = tls_take(xl, set);
    epochs_configure(xl);
    placement_configure(xl);
    auth_refresh_names(set);
    server->rules++;
    relay_reset(&server->bulk.relay);
    xl->graph->cache_epoch++;
    lru_limit_apply(xl);
    rpc_server_set_outstanding(server->rpc, (unsigned)server->outstanding_max);
    rpc_server_set_insecure(server->rpc, refuses_high_ports(server, set));
    refusals_forget(&server->refusals, NULL);
    rpc_server_set_lanes(server->rpc, lanes_wanted(server));
    const struct env_tcp tcp = tcp_of(server);
    rpc_server_set_tcp(server->rpc, &tcp);
    return ret;
}

static void server_dump(struct xlator *xl, struct dump *dump)
{
    struct server *server = xl->state;
    struct rpc_server_stats stats;

    rpc_server_get_stats(server->rpc, &stats);
    dump_value(dump, "connections", "%u", stats.connections);
    dump_value(dump, "connections-without-handshake", "%u", stats.strangers);
    dump_value(dump, "connections-ended-for-others", "%lu", (unsigned long)stats.expelled);
    dump_value(dump, "requests-running", "%u", stats.running);
    dump_value(dump, "locks-waiting", "%u", stats.blocking);
    dump_value(dump, "request-memory", "%lu", (unsigned long)stats.held_bytes);
    dump_value(dump, "request-memory-limit", "%lu", (unsigned long)stats.memory_max);
    dump_value(dump, "sessions-so-far", "%lu", (unsigned long)server->sessions);
    dump_value(dump, "sessions-resumed", "%lu", (unsigned long)server->resumed);
    compounds_dump(server, dump);
    dump_value(dump, "sessions-away", "%u", sessions_away(xl));
    dump_value(dump, "requests-so-far", "%lu", (unsigned long)server->requests);
    dump_value(dump, TOPOLOGY_OPTION, "%lld", (long long)server->epochs.active);
    dump_value(dump, "child_up", "%d", server->child_is_up);
    server_rdma_dump(xl, dump);
    server_bulk_dump(&server->bulk, dump);
    top_meter_dump(&server->top, dump);
    cache_holders_dump(&server->cache, dump);
    lease_admin_dump(dump);
}

/* --- options --------------------------------------------------------------------------------- */
static const char *const transports[] = {
    "tcp", "socket", "unix", "ib-sdp", "ib-verbs", "rdma", "rpc", "rpc-over-rdma", "tcp/server",
    "ib-verbs/server", "socket/server", "unix/server", "tcp,rdma", "rdma,tcp", "socket,rdma",
    "rdma,socket", "ib-sdp/server", NULL,
};
static const char *const families[] = { "inet", "inet6", "unix", "inet-sdp", NULL };

#define NO_GETSPEC "A brick serves no volfile except client-volume-filename."
#define OF_TLS                                                                                     \
    "TLS settings such as own-cert, private-key and ca-list; they apply to new connections."
#define WHERE_CLIENTS_LOOK "Clients expect the brick at the address on which it started."
#define OF_CLIENTS "As in the clients' cluster/distribute, to check where they put names."
#define KERNEL_TUNES "The kernel sizes socket buffers automatically."

static const struct option server_options[] = {
    OPTION_STR(struct server, transport_type, "transport-type", .flags = OPTION_REQUIRED,
               .values = transports, .help = "tcp, unix, rdma (also ib-verbs, ib-sdp) or tcp,rdma.",
               .fixed_because = WHERE_CLIENTS_LOOK),
    OPTION_INT(struct server, listen_port, "transport.socket.listen-port",
               .aliases = { "listen-port" }, .fallback = "24007", .min = 0, .max = 65535,
               .help = "TCP port; 0 lets the kernel choose.",
               .fixed_because = WHERE_CLIENTS_LOOK),
    OPTION_STR(struct server, bind_address, "transport.socket.bind-address",
               .aliases = { "bind-address" }, .help = "Listen on this address only.",
               .fixed_because = WHERE_CLIENTS_LOOK),
    OPTION_STR(struct server, listen_path, "transport.socket.listen-path",
               .aliases = { "listen-path" }, .help = "The socket of transport-type unix.",
               .fixed_because = WHERE_CLIENTS_LOOK),
    OPTION_STR(struct server, address_family, "transport.address-family",
               .aliases = { "address-family" }, .values = families, .help = "inet or inet6.",
               .fixed_because = WHERE_CLIENTS_LOOK),
    OPTION_INT(struct server, listen_backlog, "transport.listen-backlog", .fallback = "1024",
               .min = 0, .max = 65535, .flags = OPTION_CLAMPED,
               .help = "Maximum number of connections waiting to be accepted.",
               .fixed_because = WHERE_CLIENTS_LOOK),
    OPTION_TIME(struct server, user_timeout_ns, "transport.tcp-user-timeout", .fallback = "42",
                .min = 0, .max = 1013 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "Time after which unacknowledged data closes a connection."),
    OPTION_BOOL(struct server, keepalive, "transport.socket.keepalive", .fallback = "1",
                .flags = OPTION_LIVE, .help = "Probe idle connections."),
    OPTION_INT(struct server, keepalive_s, "transport.socket.keepalive-time", .fallback = "20",
               .min = 0, .max = 32767, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Idle seconds before the first probe."),
    OPTION_INT(struct server, keepalive_interval_s, "transport.socket.keepalive-interval",
               .fallback = "2", .min = 0, .max = 32767, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Seconds between probes."),
    OPTION_INT(struct server, keepalive_count, "transport.socket.keepalive-count", .fallback = "9",
               .min = 0, .max = 127, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Unanswered probes after which a connection is closed."),
    OPTION_INT(struct server, outstanding_max, "rpc.outstanding-rpc-limit", .fallback = "64",
               .min = 0, .max = 65536, .flags = OPTION_LIVE,
               .help = "Requests of one connection that run at once; 0: no limit."),
    OPTION_INT(struct server, event_threads, "event-threads", .fallback = "0", .min = 0,
               .max = 1024, .flags = OPTION_LIVE,
               .help = "Maximum number of threads that serve connections; 0: one for each "
                       "processor, up to 4."),
    OPTION_BOOL(struct server, allow_insecure, "rpc-auth-allow-insecure",
                .aliases = { "allow-insecure" }, .fallback = "on", .flags = OPTION_LIVE,
                .help = "Accept clients from ports above 1023."),
    OPTION_BOOL(struct server, root_squash, "root-squash", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Map a client's root to anonuid."),
    OPTION_BOOL(struct server, all_squash, "all-squash", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Map all users to anonuid."),
    OPTION_INT(struct server, anonuid, "anonuid", .fallback = "65534", .min = 0,
               .max = 4294967295.0, .flags = OPTION_LIVE,
               .help = "UID to which squashed users are mapped."),
    OPTION_INT(struct server, anongid, "anongid", .fallback = "65534", .min = 0,
               .max = 4294967295.0, .flags = OPTION_LIVE,
               .help = "GID to which squashed users are mapped."),
    OPTION_BOOL(struct server, strict_auth_accept, "strict-auth-accept", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Require a user name and password from clients."),
    OPTION_BOOL(struct server, dynamic_auth, "dynamic-auth", .fallback = "on",
                .flags = OPTION_LIVE, .help = "Apply new access rules to connected clients too."),
    OPTION_STR(struct server, client_volume_filename, "client-volume-filename",
               .help = "Volfile for clients that ask the brick for one (1.x to 3.0).",
               .flags = OPTION_BY_HOOK),
    OPTION_BOOL(struct server, uses_tls, "transport.socket.ssl-enabled", .fallback = "off",
                .flags = OPTION_BY_HOOK,
                .help = "Use TLS for new client connections."),
    OPTION_BOOL(struct server, cache_lease, "cache-lease", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Let clients cache names, attributes and data under leases."),
    OPTION_BOOL(struct server, direct_lease, "direct-lease", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Lend the descriptors of open files to clients on this host."),
    OPTION_BOOL(struct server, kernel_passthrough, "kernel-passthrough", .fallback = "on",
                .flags = OPTION_LIVE,
                .help = "Mounts may pass them to the kernel, from where they cannot be recalled."),
    OPTION_BOOL(struct server, manage_gids, "manage-gids", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Look up users' groups on this host."),
    OPTION_INT(struct server, gid_timeout_s, "gid-timeout", .fallback = "300", .min = 0,
               .max = INT32_MAX, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Seconds for which those groups are cached."),
    OPTION_INT(struct server, inode_lru_limit, "inode-lru-limit", .fallback = "16384", .min = 0,
               .max = INODE_LRU_MAX, .flags = OPTION_LIVE,
               .help = "Idle inodes kept for cache invalidation; 0 means the maximum."),
    OPTION_INT(struct server, epochs.configured, TOPOLOGY_OPTION, .fallback = "0", .max = INT32_MAX,
               .flags = OPTION_LIVE,
               .help = "Counts changes of the volume's bricks. Older clients are refused."),
    { .name = "brick-id", .type = OPT_STR, .flags = OPTION_BY_HOOK,
      .help = "With brick-host: refuse clients whose translator is named after another brick." },
    { .name = "brick-host", .type = OPT_STR, .flags = OPTION_BY_HOOK,
      .help = "This server's name in volfiles. Without brick-id: refuse any other remote-host." },
    { .name = ADMISSION_VOLUME_OPTION, .type = OPT_STR, .flags = OPTION_BY_HOOK,
      .help = "The volume's name, for refusals. With it, a login or key needs no low port." },
    OPTION_BOOL(struct server, admits_glusterfs, "glusterfs-clients", .fallback = "on",
                .flags = OPTION_LIVE, .help = "Off: refuse new connections of GlusterFS's client."),
    { .name = ADMISSION_SERVERS_OPTION, .type = OPT_ANY, .flags = OPTION_BY_HOOK,
      .help = "The pool's servers, which may connect from ports below 1024." },
    { .name = ADMISSION_ANY_USER_OPTION, .type = OPT_ANY, .flags = OPTION_BY_HOOK,
      .help = "Hosts that may connect from any port, although allow-insecure is off." },
    { .name = ADMISSION_KEYS_OPTION, .type = OPT_BOOL, .flags = OPTION_BY_HOOK,
      .help = "If it is set, a client with a key needs no listed address." },
    { .name = RSYNC_RULE_OPTION, .type = OPT_STR, .flags = OPTION_BY_HOOK, .help = OF_CLIENTS },
    { .name = EXTRA_RULE_OPTION, .type = OPT_STR, .flags = OPTION_BY_HOOK, .help = OF_CLIENTS },
    OPTION_NONE(OPT_PATH, "statedump-path", .help = "Directory for this process's statedumps."),
    OPTION_NONE(OPT_SIZE, "tcp-window-size", .aliases = { "transport.window-size" }, .min = 0,
                .max = 1048576, .help = KERNEL_TUNES),
    OPTION_NONE(OPT_BOOL, "trace", .help = "debug/trace shows operations."),
    OPTION_NONE(OPT_STR, "auth-path", .help = "A brick is identified by its volume's name."),
    OPTION_NONE(OPT_BOOL, "non-blocking-io", .help = "I/O is always non-blocking."),
    OPTION_NONE(OPT_BOOL, "transport.socket.nodelay",
                .help = "Always on: messages are sent whole."),
    OPTION_NONE(OPT_BOOL, "transport.socket.lowlat", .help = "Always on: messages are sent whole."),
    OPTION_NONE(OPT_BOOL, "transport.socket.own-thread",
                .help = "Connections share the event threads."),
    OPTION_NONE(OPT_BOOL, "transport.socket.read-fail-log",
                .help = "Disconnections are always logged."),
    OPTION_NONE(OPT_PATH, "config-directory", .aliases = { "conf-dir", "volspec-directory" },
                .help = NO_GETSPEC),
    OPTION_NONE(OPT_BOOL, "verify-volfile-checksum", .help = NO_GETSPEC),
    OPTION_NONE(OPT_BOOL, "lk-heal", .help = "Obsolete option of 3.3 to 3.12."),
    OPTION_NONE(OPT_INT, "grace-timeout", .min = 10, .max = 1800,
                .help = "Obsolete option of 3.3 to 3.12."),
    OPTION_NONE(OPT_ADDRESS_LIST, "ssl-allow", .help = "See auth.login.*.ssl-allow."),
    OPTION_GLOB(OPT_PATH, "volume-filename.*", .help = NO_GETSPEC),
    OPTION_GLOB(OPT_ADDRESS_LIST, "auth.addr.*.allow", .help = "Addresses that may use a brick."),
    OPTION_GLOB(OPT_ADDRESS_LIST, "auth.addr.*.reject",
                .help = "Addresses that may not use a brick."),
    OPTION_GLOB(OPT_ADDRESS_LIST, "auth.ip.*.allow",
                .help = "The name of auth.addr.*.allow in 1.x."),
    OPTION_GLOB(OPT_ANY, "auth.login.*.allow", .help = "User names that may use a brick."),
    OPTION_GLOB(OPT_ANY, "auth.login.*.password", .help = "A user's password."),
    OPTION_GLOB(OPT_ANY, "auth.login.*.ssl-allow",
                .help = "Names in certificates of clients that may use a brick."),
    { .name = POOL_STATE_OPTION, .type = OPT_STR, .flags = OPTION_BY_HOOK,
      .help = "In a secured pool: off, permissive or enforced." },
    OPTION_GLOB(OPT_ANY, POOL_KEY_PREFIX "*", .help = "What the holder of that key may do."),
    OPTION_INT(struct server, bulk.relay.port, "relay-port", .fallback = "0", .max = 65535,
               .flags = OPTION_LIVE, .help = "The port of the set's bricks. 0: ask glusterd."),
    OPTION_GLOB(OPT_ANY, "relay.*",
                .help = "N.host and N.path: brick N of the replica set; user: the login there."),
    OPTION_GLOB(OPT_ANY, "transport.socket.ssl-*", .help = OF_TLS),
    OPTION_GLOB(OPT_ANY, "ssl-*", .help = OF_TLS),
    OPTION_GLOB(OPT_ANY, "transport.rdma.*", .help = "No effect: the address selects the device."),
    OPTION_END,
};

const struct xlator_type xlator_protocol_server = {
    .name = "protocol/server",
    .state_size = sizeof(struct server),
    .options = server_options,
    .children_min = 1,
    .children_max = UINT32_MAX,
    .init = server_init,
    .start = server_start,
    .stop = server_stop,
    .fini = server_fini,
    .reconfigure = server_reconfigure,
    .resume = server_resume,
    .event = server_event,
    .dump = server_dump,
    .ask = server_ask,
};
