/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/client: one brick of another process, reached over the network (spec/wire.md).
 * Promises: an operation is answered by the brick, though that was started anew or could not be
 *           reached meanwhile; or fails with -ENOTCONN when it is away for too long. What is sent a
 *           second time has the effect of one. Open files and locks are restored before the parents
 *           hear that the brick is up; a file that lost a lock fails from then on. What the brick
 *           sends is checked before it is believed.
 * Keeps:    a connection; per open file its number at the brick and what is needed to open it anew;
 *           the locks that the brick granted; which files the latest names meant.
 * Locks:    remote->mutex, for a few lines, before the RPC client's. Nothing is held across a wait.
 *
 * docs/translators/protocol-client.md has the floors. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "core/env.h"
#include "core/uuid.h"
#include "fop/pause_wire.h"
#include "graph/dump.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/cache/leased_io.h"
#include "xlators/protocol/client/calls/bulk.h"
#include "xlators/protocol/client/calls/names.h"
#include "xlators/protocol/client/connect.h"
#include "xlators/protocol/client/connection/epoch.h"
#include "xlators/protocol/client/connection/lineage.h"
#include "xlators/protocol/client/connection/pause.h"
#include "xlators/protocol/client/connection/rdma.h"
#include "xlators/protocol/client/connection/target.h"
#include "xlators/protocol/client/entry.h"
#include "xlators/protocol/client/locks/left_lock.h"
#include "xlators/protocol/client/locks/locks.h"
#include "xlators/protocol/client/locks/wide_locks.h"

enum { HOST_NAME_BYTES = 256 };

/* --- targets ---------------------------------------------------------------------------------- */

static bool transport_is(const char *type, const char *word)
{
    size_t length = strlen(word);
    return strncmp(type, word, length) == 0 && (type[length] == 0 || type[length] == '/');
}

static int family_of(const char *name)
{
    return !name ? AF_UNSPEC : strcmp(name, "inet6") == 0 ? AF_INET6
                             : strcmp(name, "inet") == 0  ? AF_INET : AF_UNSPEC;
}

/* Every option of the volume, as SETVOLUME wants them. */
static int options_dict(const struct option_set *set, struct dict **ret_dict)
{
    AUTO(dict) dict = dict_new();
    int ret = dict ? 0 : -ENOMEM;
    for (unsigned i = 0; i < set->count && ret == 0; i++)
        ret = dict_set_str(dict, set->pairs[i].key, set->pairs[i].value);
    if (ret == 0)
        *ret_dict = TAKE(dict);
    return ret;
}

static const char *get(const struct option_set *set, const char *key)
{
    return option_set_get(set, key);
}

/* Of a set that was validated. */
static uint16_t port_of(const struct option_set *set)
{
    const char *text = get(set, "remote-port");
    int64_t port = 0;
    return text && option_parse_int(text, &port) == 0 ? (uint16_t)port : 0;
}

static enum rpc_bind bind_of(const struct option_set *set)
{
    const char *text = get(set, "client-bind-insecure");
    bool is_insecure = false;
    return text && option_parse_bool(text, &is_insecure) == 0 && is_insecure ? RPC_BIND_HIGH
                                                                            : RPC_BIND_LOW;
}

static int tls_of(const struct option_set *set, struct tls_config **ret_tls)
{
    const char *text = get(set, "transport.socket.ssl-enabled");
    bool is_on = false;
    return text && option_parse_bool(text, &is_on) == 0 && is_on ? tls_config_new(set, ret_tls) : 0;
}

static int target_of_set(const struct option_set *set, struct remote_target *ret_target)
{
    const char *transport = get(set, "transport-type"),
               *family = get(set, "transport.address-family");
    bool is_unix = (transport && transport_is(transport, "unix")) ||
                   (family && strcmp(family, "unix") == 0);
    const struct remote_target target = {
        .host = (char *)(uintptr_t)get(set, "remote-host"),
        .path = is_unix ? (char *)(uintptr_t)get(set, "transport.socket.connect-path") : NULL,
        .subvolume = (char *)(uintptr_t)get(set, "remote-subvolume"),
        .port = port_of(set),
        .family = family_of(family),
        .bind = bind_of(set),
    };
    int ret = remote_target_copy(ret_target, &target);
    if (ret == 0)
        ret = options_dict(set, &ret_target->options);
    if (ret == 0)
        ret = tls_of(set, &ret_target->tls);
    if (ret < 0)
        remote_target_fini(ret_target);
    return ret;
}

static int check_transport(struct xlator *xl)
{
    struct remote *remote = xl->state;
    const char *type = remote->transport_type;
    bool is_unix = transport_is(type, "unix") ||
                   (remote->address_family && strcmp(remote->address_family, "unix") == 0);
    remote->requires_rdma = !is_unix && !transport_is(type, "tcp") && !transport_is(type, "socket");
    if (is_unix && !remote->connect_path) {
        log_error(xl, 0, "transport-type unix needs option transport.socket.connect-path");
        return -EINVAL;
    }
    if (!is_unix && !remote->remote_host) {
        log_error(xl, 0, "option remote-host is missing: it names the brick's server");
        return -EINVAL;
    }
    if (!remote->remote_subvolume) {
        log_error(xl, 0, "option remote-subvolume is missing: it names the brick on the server");
        return -EINVAL;
    }
    return remote->requires_rdma ? remote_rdma_check(remote) : 0;
}

/* --- life ------------------------------------------------------------------------------------- */

/* What tells us from every other client, but for the number of the connection (spec/wire.md 5.1).
 * */
static char *identity_new(const struct xlator *xl)
{
    char text[UUID_TEXT_SIZE], host[HOST_NAME_BYTES] = "localhost", *identity;
    gfid_t uuid;
    gfid_generate(&uuid);
    if (gethostname(host, sizeof(host) - 1) < 0)
        log_debug(xl, -errno, "cannot get this host's name");
    if (asprintf(&identity, "CTX_ID:%s-GRAPH_ID:%d-PID:%d-HOST:%s-PC_NAME:%s",
                 gfid_format(&uuid, text), xl->graph->id, (int)env_pid(), host, xl->name) < 0)
        return NULL;
    return identity;
}

/* transport-timeout is what volfiles of 2009 call ping-timeout. */
static uint64_t ping_timeout(const struct remote *remote, const struct option_set *set)
{
    return remote->transport_timeout_ns && !get(set, "ping-timeout") ? remote->transport_timeout_ns
                                                                     : remote->ping_timeout_ns;
}

static struct env_tcp tcp_of(const struct remote *remote)
{
    return (struct env_tcp){
        .keepalive_s = remote->keepalive ? (int)remote->keepalive_s : 0,
        .interval_s = (int)remote->keepalive_interval_s,
        .count = (int)remote->keepalive_count,
        .user_timeout_s = (int)remote->user_timeout_s,
    };
}

static int make_rpc(struct xlator *xl)
{
    struct remote *remote = xl->state;
    const struct rpc_client_config config = {
        .log = &xl->log,
        .name = xl->name,
        .arg = remote,
        .frame_timeout_ns = remote->frame_timeout_ns,
        .ping_timeout_ns = ping_timeout(remote, &xl->options),
        .tcp = tcp_of(remote),
        .watches_link = true,
        .disconnected = remote_disconnected,
        .callback = remote_callback,
    };
    return rpc_client_new(&config, &remote->rpc);
}

static int client_init(struct xlator *xl)
{
    struct remote *remote = xl->state;
    remote->xl = xl;
    remote->brick.xl = xl;
    remote->epoch = remote->first_epoch;
    pthread_mutex_init(&remote->mutex, NULL);
    fcond_init(&remote->changed);
    fcond_init(&remote->wide.ended);
    TAILQ_INIT(&remote->appends);
    gfid_generate(&remote->session);
    int ret = check_transport(xl);
    if (ret < 0)
        return ret;
    remote->identity = identity_new(xl);
    ret = remote->identity ? target_of_set(&xl->options, &remote->target) : -ENOMEM;
    if (ret == 0)
        ret = names_new(&remote->names);
    if (ret == 0)
        ret = cache_new(remote, &remote->cache);
    if (ret == 0)
        ret = remote_bulk_init(remote);
    if (ret == 0)
        ret = make_rpc(xl);
    if (ret < 0)
        log_error(xl, ret, "cannot create the client");
    return ret;
}

static int client_start(struct xlator *xl)
{
    struct remote *remote = xl->state;
    static _Atomic unsigned next_lane;
    unsigned number = next_lane++; /* a lane more for each brick, as far as the option goes */
    unsigned lanes = lanes_grow(MIN(number + 1, (unsigned)remote->event_threads));
    remote->connector_runs = true;
    int ret = fiber_start_on(lane_get(number % lanes), "connector", remote_connector, remote);
    if (ret < 0) {
        remote->connector_runs = false;
        log_error(xl, ret, "cannot start connecting");
    } else if (!xl->is_apart) { /* the edit that adds it needs the gate */
        remote_pause_configure(remote, &xl->options);
    }
    return ret;
}

static void client_stop(struct xlator *xl)
{
    struct remote *remote = xl->state;
    if (!remote->rpc)
        return;
    cache_return(remote->cache);
    hold_begin(&remote->mutex);
    remote->is_stopping = true;
    fcond_wake_all(&remote->changed);
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    rpc_client_end(remote->rpc); /* with an attempt or a handshake that is under way */
    {
        HOLD(&remote->mutex);
        while (remote->connector_runs || remote->pause.is_running)
            fcond_wait(&remote->changed, &remote->mutex, "connector's end");
    }
    wide_locks_stop(remote);
    remote_lineage_leave(remote);
    bulk_channel_stop(&remote->bulk.channel);
    cache_drain(remote->cache);
    lease_channels_stop(remote);
}

static void client_fini(struct xlator *xl)
{
    struct remote *remote = xl->state;
    rpc_client_free(TAKE(remote->rpc));
    bulk_channel_fini(&remote->bulk.channel);
    remote_locks_give_back(remote, 0, false);
    remote_doubts_forget(remote);
    remote_fds_forget(remote, 0);
    assert(remote->brick.grant_count == 0);
    cache_free(TAKE(remote->cache));
    names_free(TAKE(remote->names));
    remote_target_fini(&remote->target);
    free(atomic_exchange(&remote->anonymous_slots, NULL)); /* the channels took their leases out */
    free(TAKE(remote->identity));
    free(TAKE(remote->volume_id));
    pthread_mutex_destroy(&remote->mutex);
}

static bool same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

/* And as whom, from which ports, and from which directory on. */
static bool same_place(const struct remote_target *a, const struct remote_target *b)
{
    static const char *const asked[] = { "username", "password", "subdir-mount" };
    bool is_same = a->port == b->port && a->family == b->family && a->bind == b->bind &&
                   same_text(a->host, b->host) && same_text(a->path, b->path) &&
                   same_text(a->subvolume, b->subvolume);

    for (size_t i = 0; i < ARRAY_SIZE(asked); i++)
        is_same = is_same && same_text(dict_get_str(a->options, asked[i]),
                                       dict_get_str(b->options, asked[i]));
    return is_same;
}

/* A mount on a server gets the pool's login only from its own glusterd. While that is down, the
 * volfile of another server must not cost it its connections. */
static int login_keep(struct remote *remote, struct remote_target *target)
{
    HOLD(&remote->mutex);
    const char *username = dict_get_str(remote->target.options, "username");
    const char *password = dict_get_str(remote->target.options, "password");

    if (!username || !password || dict_get_str(target->options, "username"))
        return 0;
    return dict_set_str(target->options, "username", username)
               ?: dict_set_str(target->options, "password", password);
}

/* The edit will be refused. The volume has probably been deleted, so calls do not wait for it. */
static void client_before_options(struct xlator *xl, const struct option_set *set)
{
    struct remote *remote = xl->state;
    const char *next = get(set, "volume-id");

    HOLD(&remote->mutex);
    const char *now = dict_get_str(remote->target.options, "volume-id");
    if (now && next && strcmp(now, next) != 0) {
        remote->patience_ns = 0;
        fcond_wake_all(&remote->changed);
    }
}

/* Another host, brick, user or kind of port: we connect again, there. */
static int client_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct remote *remote = xl->state;
    struct remote_target target, old;
    int ret = target_of_set(set, &target);
    if (ret == 0 && (ret = login_keep(remote, &target)) < 0)
        remote_target_fini(&target);
    if (ret < 0) {
        log_error(xl, ret, "cannot apply the new options");
        return ret;
    }
    const struct env_tcp tcp = tcp_of(remote);
    rpc_client_set_timeouts(remote->rpc, remote->frame_timeout_ns, ping_timeout(remote, set));
    rpc_client_set_tcp(remote->rpc, &tcp);
    remote_bulk_configure(remote, set);
    hold_begin(&remote->mutex);
    if (remote->patience_ns)
        remote_patience_set_locked(remote);
    fcond_wake_all(&remote->changed); /* the connector may now have to watch for a key */
    old = remote->target;
    remote->target = target;
    bool moves = !same_place(&old, &target);
    remote->has_moved |= moves;
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    remote_target_fini(&old);
    if (moves) {
        log_info(xl, 0, "the brick's connection settings have changed: reconnecting");
        rpc_client_disconnect(remote->rpc);
    }
    remote_epoch_note_restore(remote, set);
    remote_epoch_take(remote, set);
    remote_pause_configure(remote, set);
    return 0;
}

/* The epoch changes together with the graph's shape, before any operation uses the new one. */
static void client_resume(struct xlator *xl)
{
    if (!xl->twin)
        return;
    remote_epoch_note_restore(xl->state, &xl->twin->options);
    remote_epoch_take(xl->state, &xl->twin->options);
}

static unsigned grant_count(const struct xlator *xl)
{
    return ((const struct remote *)xl->state)->brick.grant_count;
}

/* During a graph edit: another replica of this brick stays, and enforces the locks. */
static bool has_staying_replica(const struct xlator *xl)
{
    const struct xlator *parent = xl->parent_count == 1 ? xl->parents[0] : NULL;

    if (!parent || parent->type->children_hold == CHILDREN_HOLD_OTHER)
        return false;
    for (uint32_t i = 0; i < parent->child_count; i++) {
        const struct xlator *other = parent->children[i];
        if (other->twin && other->type == xl->type &&
            grant_count(other) >= grant_count(xl))
            return true;
    }
    return false;
}

/* The brick has the locks for this client, and ends them when it leaves. One that is away for too
 * long may be replaced all the same. */
static int client_detach(struct xlator *xl)
{
    struct remote *remote = xl->state;
    bool has_locks = grant_count(xl) > 0 && !has_staying_replica(xl);
    pthread_mutex_t *mutex = &remote->mutex;
    hold_begin(mutex);
    bool is_lost = !remote->generation && env_now_ns() >= remote->patience_ns;
    hold_end(&mutex);
    return has_locks && !is_lost ? -EBUSY : remote_locks_leave(remote);
}

static void client_release(struct xlator *xl, struct fd *fd, void *state)
{
    struct remote_fd *rfd = state;

    held_lease_store(&rfd->lease, NULL);
    if (fd->is_left_open)
        remote_fd_disown(xl->state, rfd);
    remote_fd_release(xl->state, rfd);
}

static void client_forget(struct xlator *xl, struct inode *inode, void *state)
{
    (void)xl;
    (void)inode;
    free(state); /* unsynced.c */
}

static void client_dump(struct xlator *xl, struct dump *dump)
{
    struct remote *remote = xl->state;
    struct rpc_client_stats stats;
    rpc_client_get_stats(remote->rpc, &stats);
    stats.received_bytes += remote->bulk.reads.total_bytes;
    stats.sent_bytes += remote->bulk.writes.total_bytes;
    dump_value(dump, "connected", "%d", remote->generation != 0);
    dump_value(dump, "ping_timeout", "%lu",
               (unsigned long)(ping_timeout(remote, &xl->options) / NS_PER_S));
    dump_value(dump, "peer", "%s", rpc_client_peer(remote->rpc));
    dump_value(dump, "same-host", "%d", remote->is_same_host);
    remote_transport_dump(remote, dump);
    dump_value(dump, "connections-so-far", "%u", remote->handshakes);
    dump_value(dump, "retry-msec", "%lu",
               remote->generation ? 0 : (unsigned long)(remote->retry_ns / NS_PER_MS));
    dump_value(dump, "open-files", "%u", remote_fds_count(remote));
    dump_value(dump, "locks", "%u", grant_count(xl));
    dump_value(dump, "session-is-kept", "%d", remote->has_session);
    dump_value(dump, "graph-is-outdated", "%d", topology_is_outdated(xl->graph));
    dump_value(dump, "outstanding", "%u", stats.outstanding);
    dump_value(dump, "msgs_sent", "%lu", (unsigned long)remote->calls);
    dump_value(dump, "sent-again", "%lu", (unsigned long)remote->replays);
    dump_value(dump, "total_bytes_read", "%lu", (unsigned long)stats.received_bytes);
    dump_value(dump, "total_bytes_written", "%lu", (unsigned long)stats.sent_bytes);
    dump_value(dump, "ping-usec", "%lu", (unsigned long)(stats.last_ping_ns / NS_PER_US));
    wide_locks_dump(remote, dump);
    remote_bulk_dump(remote, dump);
    cache_dump(remote->cache, dump);
}

/* --- options ---------------------------------------------------------------------------------- */

static const char *const transports[] = {
    "tcp", "socket", "ib-verbs", "unix", "ib-sdp", "tcp/client", "ib-verbs/client", "rdma",
    "unix/client", "socket/client", "ib-sdp/client", NULL,
};
static const char *const families[] = { "inet", "inet6", "unix", "inet-sdp", NULL };

#define OF_TLS "TLS setting, as on the brick; applies from the next connection on."
#define AS_BEGUN "Existing connections do not move."
#define KERNEL_TUNES "The kernel sizes socket buffers automatically."

static const struct option client_options[] = {
    OPTION_STR(struct remote, username, "username",
               .flags = OPTION_BY_HOOK,
               .help = "For auth.login of the brick; sent with the handshake."),
    OPTION_STR(struct remote, password, "password",
               .flags = OPTION_BY_HOOK,
               .help = "For auth.login of the brick; sent with the handshake."),
    OPTION_STR(struct remote, transport_type, "transport-type", .fallback = "tcp",
               .values = transports, .help = "tcp, unix, or rdma (also ib-verbs, ib-sdp)."),
    OPTION_BOOL(struct remote, prefers_rdma, "prefer-rdma", .fallback = "off", .flags = OPTION_LIVE,
                .help = "With tcp: use RDMA where both ends can, from the next connection on."),
    OPTION_ADDRESS(struct remote, remote_host, "remote-host",
               .flags = OPTION_BY_HOOK, .help = "The server that has the brick."),
    OPTION_INT(struct remote, remote_port, "remote-port",
               .aliases = { "transport.remote-port", "transport.socket.remote-port" },
               .fallback = "0", .min = 0, .max = 65535,
               .flags = OPTION_BY_HOOK,
               .help = "The brick's port; by default it is looked up in the server's glusterd."),
    OPTION_ANY(struct remote, remote_subvolume, "remote-subvolume",
               .flags = OPTION_BY_HOOK,
               .help = "The brick: its path, or the name of the volume that the server exports."),
    { .name = "volume-id", .type = OPT_STR, .flags = OPTION_BY_HOOK | OPTION_IDENTITY,
      .help = "Only a brick of this volume admits the client. Default: from the first reply." },
    OPTION_STR(struct remote, connect_path, "transport.socket.connect-path",
               .aliases = { "connect-path" },
               .flags = OPTION_BY_HOOK, .help = "The socket of transport-type unix."),
    OPTION_STR(struct remote, address_family, "transport.address-family",
               .aliases = { "address-family" }, .values = families,
               .flags = OPTION_BY_HOOK, .help = "inet or inet6."),
    OPTION_STR(struct remote, subdir_mount, "subdir-mount",
               .flags = OPTION_BY_HOOK, .help = "The directory of the volume to use as the root."),
    OPTION_TIME(struct remote, frame_timeout_ns, "frame-timeout", .aliases = { "rpc-timeout" },
                .fallback = "1800", .min = 0, .max = 86400 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "Time after which a call without a reply fails."),
    OPTION_TIME(struct remote, ping_timeout_ns, "ping-timeout", .fallback = "42", .min = 0,
                .max = 1013 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "Time after which an unresponsive brick is disconnected; 0: never. A value "
                        "above 42 is also how long calls wait for a disconnected brick."),
    OPTION_TIME(struct remote, transport_timeout_ns, "transport-timeout", .min = 0,
                .max = 86400 * (double)NS_PER_S,
               .flags = OPTION_LIVE,
                .help = "The name of ping-timeout in volfiles of 1.x and 2.x."),
    OPTION_BOOL(struct remote, bind_insecure, "client-bind-insecure", .fallback = "off",
               .flags = OPTION_BY_HOOK,
               .help = "Off: connect from a port below 1024 if one is free."),
    OPTION_BOOL(struct remote, filter_o_direct, "filter-O_DIRECT", .fallback = "disable",
                .flags = OPTION_LIVE,
                .help = "Do not send O_DIRECT, so that the brick may cache (remote-dio)."),
    OPTION_BOOL(struct remote, send_gids, "send-gids", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Send the caller's groups; off: the brick looks them up."),
    OPTION_STR(struct remote, bulk.mode_name, "bulk-connection", .fallback = "auto",
               .values = bulk_modes, .flags = OPTION_BY_HOOK,
               .help = "Large payloads take a second connection. auto: while the link is full."),
    OPTION_INT(struct remote, first_epoch, TOPOLOGY_OPTION, .fallback = "0", .max = INT32_MAX,
               .flags = OPTION_BY_HOOK,
               .help = "Counts changes of the volume's bricks. The brick refuses a lower number."),
    OPTION_BOOL(struct remote, is_moving, MOVING_OPTION, .fallback = "off", .flags = OPTION_BY_HOOK,
                .help = "Operations pause until it is off again, for at most 25 s."),
    OPTION_INT(struct remote, restored_epoch, "restored-epoch", .fallback = "0", .max = INT32_MAX,
               .flags = OPTION_BY_HOOK,
               .help = "The epoch at the latest restore. Files opened before it fail with EBADFD."),
    OPTION_INT(struct remote, departed_s, "departed-time", .fallback = "0", .max = INT64_MAX,
               .flags = OPTION_BY_HOOK,
               .help = "For readers of the journal: the Unix time of the latest removal of a set."),
    OPTION_STR(struct remote, bequests, "bequests", .flags = OPTION_BY_HOOK,
               .help = "For readers of the journal: which records of removed bricks were kept."),
    OPTION_INT(struct remote, renewed_epoch, "renewed-epoch", .fallback = "0", .max = INT32_MAX,
               .flags = OPTION_BY_HOOK,
               .help = "For readers of the journal: the epoch of the brick's latest new disk."),
    OPTION_INT(struct remote, same_bricks_epoch, "same-bricks-epoch", .fallback = "0",
               .max = INT32_MAX, .flags = OPTION_BY_HOOK,
               .help = "For readers of the journal: an epoch that changed no brick."),
    OPTION_BOOL(struct remote, strict_locks, "strict-locks", .fallback = "off",
                .flags = OPTION_LIVE,
                .help = "Fail I/O on a file whose locks were lost with a connection."),
    OPTION_INT(struct remote, user_timeout_s, "transport.tcp-user-timeout", .fallback = "42",
               .min = 0, .max = 1013, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Time after which unacknowledged data closes a connection."),
    OPTION_BOOL(struct remote, keepalive, "transport.socket.keepalive", .fallback = "1",
                .flags = OPTION_LIVE, .help = "Probe an idle connection."),
    OPTION_INT(struct remote, keepalive_s, "transport.socket.keepalive-time", .fallback = "20",
               .min = 0, .max = 32767, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Idle seconds before the first probe."),
    OPTION_INT(struct remote, keepalive_interval_s, "transport.socket.keepalive-interval",
               .fallback = "2", .min = 0, .max = 32767, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Seconds between probes."),
    OPTION_INT(struct remote, keepalive_count, "transport.socket.keepalive-count", .fallback = "9",
               .min = 0, .max = 127, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Unanswered probes after which a connection is closed."),
    OPTION_BOOL(struct remote, uses_tls, "transport.socket.ssl-enabled", .fallback = "off",
                .flags = OPTION_BY_HOOK,
                .help = "Use TLS with the brick, from the next connection on."),
    OPTION_INT(struct remote, event_threads, "event-threads", .fallback = "1", .min = 1, .max = 32,
               .help = "Maximum number of threads that serve the connections to bricks.",
               .fixed_because = AS_BEGUN),
    OPTION_NONE(OPT_SIZE, "tcp-window-size", .aliases = { "transport.window-size" }, .min = 0,
                .max = 1048576, .help = KERNEL_TUNES),
    OPTION_NONE(OPT_BOOL, "testing.old-protocol",
                .help = "The protocol is always GlusterFS 4.x v1."),
    OPTION_NONE(OPT_BOOL, "lk-heal", .help = "Obsolete option of 3.3 to 3.12."),
    OPTION_NONE(OPT_INT, "grace-timeout", .min = 10, .max = 1800,
                .help = "Obsolete option of 3.3 to 3.12."),
    OPTION_NONE(OPT_BOOL, "non-blocking-io", .help = "I/O is always non-blocking."),
    OPTION_NONE(OPT_SIZE, "transport.listen-backlog",
                .aliases = { "transport.socket.listen-backlog" },
                .help = "A client does not listen."),
    OPTION_NONE(OPT_INT, "transport.socket.listen-port", .aliases = { "listen-port" },
                .help = "A client does not listen."),
    OPTION_NONE(OPT_ANY, "transport.socket.listen-path", .aliases = { "listen-path" },
                .help = "A client does not listen."),
    OPTION_NONE(OPT_ADDRESS, "transport.socket.bind-address", .aliases = { "bind-address" },
                .help = "The kernel chooses the source address by its routes."),
    OPTION_NONE(OPT_ANY, "transport.socket.bind-path", .aliases = { "bind-path" },
                .help = "A unix client needs no name of its own."),
    OPTION_NONE(OPT_BOOL, "transport.socket.nodelay",
                .help = "Always on: messages are sent whole."),
    OPTION_NONE(OPT_BOOL, "transport.socket.lowlat", .help = "Always on: messages are sent whole."),
    OPTION_NONE(OPT_BOOL, "transport.socket.own-thread",
                .help = "Connections share the event threads."),
    OPTION_NONE(OPT_BOOL, "transport.socket.read-fail-log",
                .help = "Disconnections are always logged."),
    OPTION_GLOB(OPT_STR, "transport.socket.ssl-*", .help = OF_TLS),
    OPTION_GLOB(OPT_STR, "ssl-*", .help = OF_TLS),
    OPTION_GLOB(OPT_ANY, "transport.rdma.*", .help = "No effect: the address selects the device."),
    OPTION_END,
};

const struct xlator_type xlator_protocol_client = {
    .name = "protocol/client",
    .state_size = sizeof(struct remote),
    .options = client_options,
    .init = client_init,
    .start = client_start,
    .stop = client_stop,
    .fini = client_fini,
    .before_options = client_before_options,
    .reconfigure = client_reconfigure,
    .resume = client_resume,
    .detach = client_detach,
    .ask = remote_lineage_ask,
    .link = remote_link,
    .connection = remote_connection,
    .disconnect = remote_disconnect,
    .release = client_release,
    .forget = client_forget,
    .dump = client_dump,
    .push_ticket = remote_push_ticket,
    .push = remote_push,
    .bypass = bypass_always,
    .lease_ops = &client_lease_ops,
    .refuses = remote_refuses,
    .renew = remote_renew,
    .fops = { .lk = lock_table_lk, .flush = lock_table_flush },
    .any = remote_enter,
};
