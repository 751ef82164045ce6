/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/leases/same_host.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env_local.h"
#include "graph/leases/lease_ops.h"
#include "xlators/protocol/server/leases/lease_grant.h"
#include "xlators/protocol/server/session.h"

#define TICKET_LIFETIME_NS (5 * NS_PER_S)
#define STOP_RECALL_NS NS_PER_S
#define ACCEPT_RETRY_NS (100 * NS_PER_MS)

enum {
    TICKETS_MAX = 128,     /* the oldest is overwritten; its client stays on TCP */
    CHANNELS_MAX = 1024,   /* further clients stay on TCP */
    DESCRIPTOR_SHARE = 16, /* and channels use at most this fraction of the descriptors */
};

struct ticket {
    gfid_t secret, proof;
    struct env_address peer;
    char key[TLS_FINGERPRINT_SIZE]; /* in a secured pool, or "" */
    uint64_t until_ns;
};

struct channel {
    struct same_host *same_host;
    int socket;
    struct rpc_conn *conn;
    LIST_ENTRY(channel) link;
};

struct same_host {
    struct xlator *xl;
    gfid_t socket_id;
    int listener;
    _Atomic bool is_stopping;

    pthread_mutex_t mutex; /* what follows */
    struct fcond ended;
    bool is_accepting;
    LIST_HEAD(, channel) channels;
    unsigned channel_count, ticket_count;
    struct ticket tickets[TICKETS_MAX];
};

/* --- tickets ---------------------------------------------------------------------------------- */

static void ticket_issue(struct same_host *same_host, const struct rpc_conn *conn,
                         struct writer *reply)
{
    struct ticket ticket = { .peer = *rpc_conn_address(conn),
                             .until_ns = env_now_ns() + TICKET_LIFETIME_NS };

    snprintf(ticket.key, sizeof(ticket.key), "%s", rpc_conn_key(conn) ?: "");
    env_random(&ticket.secret, sizeof(ticket.secret));
    env_random(&ticket.proof, sizeof(ticket.proof));
    writer_gfid(reply, &same_host->socket_id);
    writer_gfid(reply, &ticket.secret);
    writer_gfid(reply, &ticket.proof);
    HOLD(&same_host->mutex);
    same_host->tickets[same_host->ticket_count++ % TICKETS_MAX] = ticket;
}

static int ticket_redeem(struct same_host *same_host, const gfid_t *secret,
                         struct ticket *ret_ticket)
{
    uint64_t now_ns = env_now_ns();

    HOLD(&same_host->mutex);
    for (unsigned i = 0; i < TICKETS_MAX; i++) {
        struct ticket *ticket = &same_host->tickets[i];
        if (now_ns < ticket->until_ns && gfid_equal(&ticket->secret, secret)) {
            *ret_ticket = *ticket;
            ticket->until_ns = 0;
            return 0;
        }
    }
    return -EACCES;
}

static void serve_ticket(struct rpc_request *req)
{
    const struct xlator *xl = rpc_server_arg(rpc_conn_server(req->conn));
    const struct server *server = xl->state;
    struct writer *reply = rpc_reply_begin(req);
    uid_t owner;

    /* Where the kernel cannot tell, a remote client finds out when it fails to connect. */
    bool is_local = rpc_conn_owner(req->conn, &owner) != -ENOENT;
    writer_u32(reply, is_local);
    if (is_local)
        ticket_issue(server->same_host, req->conn, reply);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure procedures[] = {
    [SAME_HOST_TICKET] = { .name = "TICKET", .handler = serve_ticket },
};

static const struct rpc_program program = {
    .number = SAME_HOST_PROGRAM,
    .version = SAME_HOST_VERSION,
    .name = "Mortar same host",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};

/* --- channels --------------------------------------------------------------------------------- */

static struct channel *channel_new(struct same_host *same_host, int socket)
{
    unsigned limit = MIN(env_files_max() / DESCRIPTOR_SHARE, (unsigned)CHANNELS_MAX);

    HOLD(&same_host->mutex);
    if (same_host->is_stopping || same_host->channel_count >= limit)
        return NULL;
    struct channel *channel = malloc(sizeof(*channel));
    if (!channel)
        return NULL;
    *channel = (struct channel){ .same_host = same_host, .socket = socket };
    LIST_INSERT_HEAD(&same_host->channels, channel, link);
    same_host->channel_count++;
    return channel;
}

static void channel_free(struct channel *channel)
{
    struct same_host *same_host = channel->same_host;

    if (channel->conn)
        rpc_conn_unref(channel->conn);
    HOLD(&same_host->mutex);
    LIST_REMOVE(channel, link);
    same_host->channel_count--;
    env_close(channel->socket);
    free(channel);
    fcond_wake_all(&same_host->ended);
}

static int receive_hello(struct channel *channel, struct ticket *ret_ticket)
{
    struct lease_message hello;
    int ret = env_poll(channel->socket, POLLIN, env_now_ns() + TICKET_LIFETIME_NS);

    if (ret < 0)
        return ret;
    ret = lease_message_receive(channel->socket, &hello, NULL);
    if (ret < 0)
        return ret;
    if (hello.type != MESSAGE_HELLO)
        return -EBADMSG;
    return ticket_redeem(channel->same_host, &hello.uuid, ret_ticket);
}

static int send_welcome(struct channel *channel, const struct ticket *ticket)
{
    const struct server *server = channel->same_host->xl->state;
    const struct lease_message welcome = { .type = MESSAGE_WELCOME, .uuid = ticket->proof };
    int pair[2];
    int ret = env_local_pair(pair);

    if (ret < 0)
        return ret;
    AUTO_FD clients_end = pair[1];
    channel->conn = rpc_server_adopt(server->rpc, pair[0], &ticket->peer);
    if (channel->conn && ticket->key[0])
        rpc_conn_set_key(channel->conn, ticket->key);
    return channel->conn ? lease_message_send(channel->socket, &welcome, clients_end) : -EUSERS;
}

static void channel_serve(void *arg)
{
    struct channel *channel = arg;

    lease_grant_serve(channel->same_host->xl, channel->socket, channel->conn);
    channel_free(channel);
}

static void channel_greet(void *arg)
{
    struct channel *channel = arg;
    struct ticket ticket;

    if (receive_hello(channel, &ticket) < 0 || send_welcome(channel, &ticket) < 0 ||
        fiber_start_on(rpc_conn_lane(channel->conn), "lease channel", channel_serve, channel) < 0)
        channel_free(channel);
}

static void accept_channels(void *arg)
{
    struct same_host *same_host = arg;

    while (!same_host->is_stopping) {
        int socket = env_accept(same_host->listener, NULL);
        if (socket < 0) {
            if (!same_host->is_stopping)
                env_sleep(ACCEPT_RETRY_NS);
            continue;
        }
        struct channel *channel = channel_new(same_host, socket);
        if (!channel)
            env_close(socket);
        else if (fiber_start("lease hello", channel_greet, channel) < 0)
            channel_free(channel);
        fiber_yield();
    }
    HOLD(&same_host->mutex);
    same_host->is_accepting = false;
    fcond_wake_all(&same_host->ended);
}

/* --- start and stop --------------------------------------------------------------------------- */

static int start_listening(struct xlator *xl)
{
    struct server *server = xl->state;
    char name[LEASE_SOCKET_NAME_SIZE];

    AUTO_FREE struct same_host *same_host = calloc(1, sizeof(*same_host));
    if (!same_host)
        return -ENOMEM;
    gfid_generate(&same_host->socket_id);
    lease_socket_name(&same_host->socket_id, name);
    AUTO_FD listener = env_local_listen(name);
    int ret = listener < 0 ? listener : fiber_start("lease accept", accept_channels, same_host);
    if (ret < 0)
        return ret;
    same_host->xl = xl;
    same_host->listener = TAKE_FD(listener);
    same_host->is_accepting = true;
    pthread_mutex_init(&same_host->mutex, NULL);
    fcond_init(&same_host->ended);
    server->same_host = TAKE(same_host);
    return rpc_server_register(server->rpc, &program);
}

void same_host_start(struct xlator *xl)
{
    int ret = env_local_is_enabled() ? start_listening(xl) : 0;

    if (ret < 0)
        log_warn(xl, ret, "cannot listen on a unix socket: clients on this host will use TCP");
}

static void end_channels(struct same_host *same_host)
{
    const struct channel *channel;

    HOLD(&same_host->mutex);
    same_host->is_stopping = true;
    env_shutdown(same_host->listener);
    LIST_FOREACH(channel, &same_host->channels, link)
    {
        env_shutdown(channel->socket);
    }
    while (same_host->is_accepting || same_host->channel_count > 0)
        fcond_wait(&same_host->ended, &same_host->mutex, "lease channels to end");
}

void same_host_stop(struct xlator *xl)
{
    struct server *server = xl->state;
    const struct lease_filter writers = { .rights = BYPASS_WRITE };

    if (!server->same_host)
        return;
    end_channels(server->same_host);
    /* storage/posix logs the leases that remain. */
    (void)lease_table_recall(&writers, env_now_ns() + STOP_RECALL_NS);
    env_close(server->same_host->listener);
    pthread_mutex_destroy(&server->same_host->mutex);
    free(TAKE(server->same_host));
}
