/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The simulator's network: streams between fibers of this process. Addresses are keys, nothing of
 * them reaches the kernel. What is sent arrives in order, after a seeded delay, perhaps in pieces.
 *
 *     client stream  --peer-->  server stream        each has the queue of what is on its way to it
 *                    <--peer--
 *
 * A socket that is closed lives on while somebody refers to it: fibers inside a call, its peer.
 *
 * Between two hosts each direction can be cut. What is on its way then, and what is sent later,
 * waits with its sender, who tries again after 0.2 s, 0.4 s, 0.8 s ... An end that gets no answer
 * for as long as its socket options say gives up, and the other end learns of it when it is heard
 * again: from a reset. The same goes for an end whose host lost power.
 *
 * On a link with a rate, packets first wait in the sender's buffer. A fiber of the world transmits
 * them one by one, so that the connections of a host take turns. */
#include <arpa/inet.h>
#include <assert.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "core/env_sim_parts.h"

enum {
    SIM_FD_FIRST = 1 << 20, /* no real descriptor is that high */
    SOCKETS_MAX = 4096,
    WINDOW_BYTES = 256 * 1024,
    CHUNK_BYTES = 64 * 1024,
    RATED_WINDOW_BYTES = 4 << 20,
    RATED_CHUNK_BYTES = 16 * 1024,
    PORT_FIRST = 49152,
    DELAY_US = 200,
    RETRY_MS = 200, /* the first time; each further one after twice as long */
    RETRY_MAX_S = 120,
    SYN_RETRY_S = 1,
    SYN_TRIES = 6,
    PATIENCE_S = 924,                  /* of an end without options for it */
    ADDRESS_NET = 10 << 24 | 77 << 16, /* 10.77.0.HOST */
};
#define NEVER UINT64_MAX

struct chunk {
    STAILQ_ENTRY(chunk) next;
    uint64_t sent_ns, at_ns; /* at: when it arrives; NEVER: not while the link is cut */
    size_t bytes, taken;
    char data[];
};

struct sim_waiter {
    TAILQ_ENTRY(sim_waiter) next;
    struct fiber *fiber;
};
TAILQ_HEAD(sim_waiters, sim_waiter);

struct sim_socket {
    LIST_ENTRY(sim_socket) all;
    unsigned refs;
    unsigned char host;
    bool is_listener, is_shut;
    bool is_lost;    /* its kernel does not know it any more, and has told nobody */
    bool is_unheard; /* has sent something to an end that is lost */
    struct env_address address, peer_address;
    struct sim_waiters readers, writers; /* of a listener: accept; connect while it is full */

    struct sim_socket *peer; /* of a stream */
    STAILQ_HEAD(, chunk) chunks;
    size_t window_used;
    STAILQ_HEAD(, chunk) unsent; /* in the peer's buffer, waiting for the link */
    size_t unsent_bytes, unsent_max; /* max: of what this end sends; 0: no limit */
    uint64_t taken_bytes;
    bool is_fed, is_stalled, ends_when_fed; /* fed: a fiber transmits `unsent` */
    uint64_t last_at_ns, end_at_ns; /* of the newest chunk; of the peer's end, 0: not ended */
    uint64_t end_sent_ns;
    int end_error;         /* of that end: 0, or what the next call says */
    unsigned patience_s;   /* without an answer */
    unsigned keepalive_s;  /* idle, before it asks whether the other end is there */
    struct timer patience; /* armed while the link is cut */

    int backlog; /* of a listener */
    unsigned pending_count;
    STAILQ_HEAD(, sim_socket) pending;
    STAILQ_ENTRY(sim_socket) next_pending;
};

static struct sim_socket *sockets[SOCKETS_MAX]; /* by number */
static int sockets_end;                         /* above all numbers that were ever taken */
static LIST_HEAD(, sim_socket) all = LIST_HEAD_INITIALIZER(all);
static uint16_t next_port = PORT_FIRST;

static struct link {
    bool is_cut;
    uint64_t slow_ns;
    unsigned loss_percent;
    uint64_t sent_bytes;
} links[SIM_HOSTS_MAX][SIM_HOSTS_MAX]; /* from, to */
static bool is_off[SIM_HOSTS_MAX];     /* lost power, and was not started again */
static struct port {
    unsigned kbit_per_s;
    uint64_t out_free_ns, in_free_ns;
} ports[SIM_HOSTS_MAX];
static unsigned address_numbers[SIM_HOSTS_MAX]; /* the last byte of each host's address */
static sim_filter_fn *packet_filter;

/* --- links ------------------------------------------------------------------------------------ */

static uint64_t delay_ns(void)
{
    return (10 + sim_random(DELAY_US)) * NS_PER_US;
}

static bool is_open(unsigned from, unsigned to)
{
    return !links[from][to].is_cut && !is_off[from] && !is_off[to];
}

/* How long a packet takes now; NEVER: it does not arrive. */
static uint64_t travel_ns(unsigned from, unsigned to)
{
    const struct link *link = &links[from][to];
    uint64_t ns = delay_ns() + link->slow_ns;
    if (!is_open(from, to))
        return NEVER;
    for (uint64_t retry_ns = RETRY_MS * NS_PER_MS;
         link->loss_percent && ns < RETRY_MAX_S * NS_PER_S; retry_ns *= 2) {
        if (sim_random(100) >= link->loss_percent)
            break;
        ns += retry_ns;
    }
    return ns;
}

static bool is_rated(unsigned from, unsigned to)
{
    return from != to && (ports[from].kbit_per_s || ports[to].kbit_per_s);
}

/* Queues a packet in one direction of a port. Returns when it has passed. */
static uint64_t port_pass(const struct port *port, uint64_t *free_ns, size_t bytes)
{
    const uint64_t ns = port->kbit_per_s ? bytes * 8 * NS_PER_MS / port->kbit_per_s : 0;
    return *free_ns = MAX(*free_ns, env_now_ns()) + ns;
}

/* When something that was sent in vain at sent_ns is sent the next time from now on. */
static uint64_t retry_at_ns(uint64_t sent_ns)
{
    uint64_t step_ns = RETRY_MS * NS_PER_MS, at_ns = sent_ns + step_ns;
    while (at_ns <= env_now_ns()) {
        step_ns = MIN(step_ns * 2, RETRY_MAX_S * NS_PER_S);
        at_ns += step_ns;
    }
    return at_ns;
}

/* --- sockets and their numbers ---------------------------------------------------------------- */

static struct sim_socket *socket_new(const struct env_address *address)
{
    struct sim_socket *socket = calloc(1, sizeof(*socket));
    if (!socket)
        return NULL;
    LIST_INSERT_HEAD(&all, socket, all);
    socket->refs = 1;
    socket->host = (unsigned char)sim_self();
    socket->patience_s = PATIENCE_S;
    socket->address = *address;
    TAILQ_INIT(&socket->readers);
    TAILQ_INIT(&socket->writers);
    STAILQ_INIT(&socket->chunks);
    STAILQ_INIT(&socket->unsent);
    STAILQ_INIT(&socket->pending);
    return socket;
}

static struct sim_socket *socket_ref(struct sim_socket *socket)
{
    socket->refs++;
    return socket;
}

static void socket_free(struct sim_socket *socket)
{
    LIST_REMOVE(socket, all);
    if (lane_current)
        (void)lane_timer_remove(lane_current, &socket->patience);
    STAILQ_CONCAT(&socket->chunks, &socket->unsent);
    for (struct chunk *chunk; (chunk = STAILQ_FIRST(&socket->chunks));) {
        STAILQ_REMOVE_HEAD(&socket->chunks, next);
        free(chunk);
    }
    free(socket);
}

static void socket_unref(struct sim_socket *socket)
{
    if (socket && --socket->refs == 0)
        socket_free(socket);
}

#define SOCKET_HOLD __attribute__((cleanup(socket_auto))) struct sim_socket *
static void socket_auto(struct sim_socket **socket)
{
    socket_unref(*socket);
}

/* A reference of its own to the socket with this number, or NULL. */
static struct sim_socket *socket_find(int fd)
{
    int index = fd - SIM_FD_FIRST;
    if (index < 0 || index >= SOCKETS_MAX || !sockets[index])
        return NULL;
    return socket_ref(sockets[index]);
}

/* Takes over the reference. */
static int socket_number(struct sim_socket *socket)
{
    for (int i = 0; i < SOCKETS_MAX; i++)
        if (!sockets[i]) {
            sockets[i] = socket;
            sockets_end = MAX(sockets_end, i + 1);
            return SIM_FD_FIRST + i;
        }
    socket_unref(socket);
    return -EMFILE;
}

/* The fibers that held sockets are gone: references do not count any more. */
void sim_net_reset(void)
{
    next_port = PORT_FIRST;
    memset(links, 0, sizeof(links));
    memset(is_off, 0, sizeof(is_off));
    memset(ports, 0, sizeof(ports));
    for (unsigned host = 0; host < SIM_HOSTS_MAX; host++)
        address_numbers[host] = host;
    packet_filter = NULL;
    memset(sockets, 0, (size_t)sockets_end * sizeof(*sockets));
    sockets_end = 0;
    while (!LIST_EMPTY(&all))
        socket_free(LIST_FIRST(&all));
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* Until somebody calls wake_all on the list, or until_ns (0: for ever). */
static void wait_in(struct sim_waiters *waiters, const char *why, uint64_t until_ns)
{
    struct sim_waiter waiter = { .fiber = fiber_self() };
    TAILQ_INSERT_TAIL(waiters, &waiter, next);
    if (!until_ns)
        fiber_wait(why);
    else if (!fiber_wait_until(why, until_ns))
        TAILQ_REMOVE(waiters, &waiter, next);
}

static void wake_all(struct sim_waiters *waiters)
{
    for (struct sim_waiter *waiter; (waiter = TAILQ_FIRST(waiters));) {
        TAILQ_REMOVE(waiters, waiter, next);
        fiber_done(waiter->fiber);
    }
}

/* --- addresses -------------------------------------------------------------------------------- */

static uint16_t *port_of(struct env_address *address)
{
    if (address->sockaddr.ss_family == AF_INET)
        return &((struct sockaddr_in *)&address->sockaddr)->sin_port;
    if (address->sockaddr.ss_family == AF_INET6)
        return &((struct sockaddr_in6 *)&address->sockaddr)->sin6_port;
    return NULL;
}

static bool address_equal(const struct env_address *a, const struct env_address *b)
{
    return a->bytes == b->bytes && memcmp(&a->sockaddr, &b->sockaddr, a->bytes) == 0;
}

/* 0.0.0.0 or :: */
static bool is_any(const struct env_address *address)
{
    if (address->sockaddr.ss_family == AF_INET)
        return ((const struct sockaddr_in *)&address->sockaddr)->sin_addr.s_addr == INADDR_ANY;
    return IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)&address->sockaddr)->sin6_addr);
}

/* Does a listener on `bound` answer for `wanted`? 0.0.0.0 and :: answer for every address. */
static bool address_answers(const struct env_address *bound, const struct env_address *wanted)
{
    struct env_address any = *bound, other = *wanted;
    if (address_equal(bound, wanted))
        return true;
    if (any.sockaddr.ss_family != other.sockaddr.ss_family || !port_of(&any) ||
        *port_of(&any) != *port_of(&other))
        return false;
    return is_any(bound);
}

const char *sim_address(unsigned host, char text[SIM_ADDRESS_SIZE])
{
    struct in_addr ip = { .s_addr = htonl((uint32_t)ADDRESS_NET | host) };
    return inet_ntop(AF_INET, &ip, text, SIM_ADDRESS_SIZE);
}

void sim_exchange_addresses(unsigned a, unsigned b)
{
    const unsigned number = address_numbers[a];

    assert(!sim_is_alive(a) && !sim_is_alive(b));
    address_numbers[a] = address_numbers[b];
    address_numbers[b] = number;
}

/* Whose address it is. Loopback and all others are the caller's own. */
static unsigned address_host(const struct env_address *address)
{
    const struct sockaddr_in *in = (const struct sockaddr_in *)&address->sockaddr;
    uint32_t ip = in->sin_family == AF_INET ? ntohl(in->sin_addr.s_addr) : 0;
    for (unsigned host = 0; host < SIM_HOSTS_MAX; host++)
        if (ip == ((uint32_t)ADDRESS_NET | address_numbers[host]))
            return host;
    return sim_self();
}

static void address_set_host(struct env_address *address, unsigned host)
{
    struct sockaddr_in *in = (struct sockaddr_in *)&address->sockaddr;
    in->sin_addr.s_addr = htonl((uint32_t)ADDRESS_NET | address_numbers[host]);
}

static struct sim_socket *listener_for(const struct env_address *address)
{
    unsigned host = address_host(address);
    for (int i = 0; i < sockets_end; i++)
        if (sockets[i] && sockets[i]->is_listener && !sockets[i]->is_shut &&
            sockets[i]->host == host && address_answers(&sockets[i]->address, address))
            return sockets[i];
    return NULL;
}

static bool is_address_used(const struct env_address *address, bool by_listener)
{
    for (int i = 0; i < sockets_end; i++)
        if (sockets[i] && sockets[i]->is_listener == by_listener &&
            sockets[i]->host == sim_self() && address_equal(&sockets[i]->address, address))
            return true;
    return false;
}

/* Gives a port where none is asked for. */
static int address_bind(struct env_address *address, bool is_listener)
{
    uint16_t *port = port_of(address);
    if (!port || *port)
        return is_address_used(address, is_listener) ? -EADDRINUSE : 0;
    do {
        *port = htons(next_port);
        next_port = next_port == UINT16_MAX ? PORT_FIRST : next_port + 1;
    } while (is_address_used(address, true) || is_address_used(address, false));
    return 0;
}

/* Names give addresses of 10.0.0.0/8 by their letters; so every name exists, but .invalid ones. */
int sim_resolve(const char *host, uint16_t port, int family, struct env_address *ret_addresses,
                int max)
{
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons(port) };
    struct sockaddr_in6 in6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
    uint32_t ip = 0;
    if (max < 1)
        return -EINVAL;
    *ret_addresses = (struct env_address){ .bytes = sizeof(in) };
    if (host && family != AF_INET && inet_pton(AF_INET6, host, &in6.sin6_addr) == 1) {
        memcpy(&ret_addresses->sockaddr, &in6, ret_addresses->bytes = sizeof(in6));
        return 1;
    }
    if (family == AF_INET6)
        return -ENOENT;
    if (host && strcmp(host, "localhost") == 0)
        in.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    else if (host && inet_pton(AF_INET, host, &in.sin_addr) != 1) {
        const char *dot = strrchr(host, '.');
        if (dot && strcmp(dot, ".invalid") == 0)
            return -ENOENT;
        for (const char *at = host; *at; at++)
            ip = ip * 31 + (unsigned char)*at;
        in.sin_addr.s_addr = htonl(10u << 24 | (ip & 0xffffff));
    }
    memcpy(&ret_addresses->sockaddr, &in, sizeof(in));
    return 1;
}

int sim_local_address(int fd, struct env_address *ret_address)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket)
        return -EBADF;
    *ret_address = socket->address;
    return 0;
}

/* --- listening and connecting ----------------------------------------------------------------- */

int sim_listen(const struct env_address *address, int backlog)
{
    struct env_address bound = *address;
    int ret = sim_meets_fault(SIM_FAIL_NETWORK) ? -EADDRNOTAVAIL : address_bind(&bound, true);
    if (ret < 0)
        return ret;
    struct sim_socket *socket = socket_new(&bound);
    if (!socket)
        return -ENOMEM;
    socket->is_listener = true;
    socket->backlog = MAX(backlog, 0);
    return socket_number(socket);
}

int sim_accept(int fd, struct env_address *ret_peer)
{
    SOCKET_HOLD listener = socket_find(fd);
    if (!listener)
        return -EBADF;
    while (listener->is_listener && !listener->is_shut && STAILQ_EMPTY(&listener->pending))
        wait_in(&listener->readers, "accept", 0);
    if (!listener->is_listener || listener->is_shut)
        return -EINVAL;
    if (sim_meets_fault(SIM_FAIL_NETWORK))
        return -EMFILE;
    struct sim_socket *stream = STAILQ_FIRST(&listener->pending);
    STAILQ_REMOVE_HEAD(&listener->pending, next_pending);
    listener->pending_count--;
    wake_all(&listener->writers);
    if (ret_peer)
        *ret_peer = stream->peer_address;
    return socket_number(stream);
}

static void join(struct sim_socket *a, struct sim_socket *b)
{
    a->peer = socket_ref(b);
    b->peer = socket_ref(a);
    a->peer_address = b->address;
    b->peer_address = a->address;
}

/* Waits for a listener with room in its queue. */
static int find_listener(const struct env_address *address, uint64_t until_ns,
                         struct sim_socket **ret_listener)
{
    for (;;) {
        struct sim_socket *listener = listener_for(address);
        if (!listener)
            return address->sockaddr.ss_family == AF_UNIX ? -ENOENT : -ECONNREFUSED;
        if (listener->pending_count <= (unsigned)listener->backlog) {
            *ret_listener = listener;
            return 0;
        }
        if (until_ns && env_now_ns() >= until_ns)
            return -ETIMEDOUT;
        SOCKET_HOLD held = socket_ref(listener);
        wait_in(&held->writers, "connect", until_ns);
    }
}

static struct env_address address_default(const struct env_address *to)
{
    struct env_address from = *to;
    if (port_of(&from))
        *port_of(&from) = 0;
    else /* a unix client has no name */
        from = (struct env_address){ .sockaddr.ss_family = AF_UNIX, .bytes = sizeof(sa_family_t) };
    if (address_host(to) != sim_self())
        address_set_host(&from, sim_self());
    return from;
}

/* Knocks until there is an answer, of whatever kind. */
static int reach(unsigned host, uint64_t until_ns, const _Atomic bool *is_given_up)
{
    uint64_t wait_ns = SYN_RETRY_S * NS_PER_S;
    for (unsigned tries = 0; tries < SYN_TRIES; tries++, wait_ns *= 2) {
        uint64_t there_ns = travel_ns(sim_self(), host), back_ns = travel_ns(host, sim_self());
        if (there_ns < wait_ns && back_ns < wait_ns) {
            env_sleep(there_ns);
            return 0;
        }
        uint64_t now_ns = env_now_ns();
        if (until_ns && now_ns + wait_ns >= until_ns) {
            env_sleep(until_ns > now_ns ? until_ns - now_ns : 0);
            break;
        }
        env_sleep(wait_ns);
        if (is_given_up && *is_given_up)
            return -ECANCELED;
    }
    return -ETIMEDOUT;
}

int sim_connect(const struct env_address *address, const struct env_address *bind,
                uint64_t until_ns, const _Atomic bool *is_given_up)
{
    struct env_address from = bind ? *bind : address_default(address);
    struct sim_socket *listener;
    int ret = sim_meets_fault(SIM_FAIL_NETWORK) ? -ECONNREFUSED
                                                : reach(address_host(address), until_ns,
                                                        is_given_up);
    if (from.sockaddr.ss_family == AF_INET && is_any(&from))
        address_set_host(&from, sim_self());
    if (ret == 0 && port_of(&from))
        ret = address_bind(&from, false);
    if (ret == 0)
        ret = find_listener(address, until_ns, &listener);
    if (ret < 0)
        return ret;
    struct sim_socket *client = socket_new(&from), *server = socket_new(address);
    if (!client || !server) {
        socket_unref(client);
        socket_unref(server);
        return -ENOMEM;
    }
    server->host = listener->host;
    join(client, server);
    STAILQ_INSERT_TAIL(&listener->pending, server, next_pending);
    listener->pending_count++;
    wake_all(&listener->readers);
    ret = socket_number(client);
    env_sleep(delay_ns());
    return ret;
}

/* --- data ------------------------------------------------------------------------------------- */

/* When what the peer sends now arrives: not before what it sent earlier. */
static uint64_t arrival_ns(struct sim_socket *to)
{
    uint64_t ns = travel_ns(to->peer->host, to->host);
    to->last_at_ns = MAX(to->last_at_ns, ns == NEVER ? NEVER : env_now_ns() + ns);
    return to->last_at_ns;
}

/* Nothing more comes after at_ns. */
static void stream_ends_at(struct sim_socket *socket, uint64_t at_ns, int error)
{
    socket->end_at_ns = at_ns;
    socket->end_sent_ns = env_now_ns();
    socket->end_error = error;
    wake_all(&socket->readers);
    wake_all(&socket->writers);
}

/* The other end does not know this connection: says so as soon as it hears of it. */
static void answer_reset(struct sim_socket *socket)
{
    unsigned peer = socket->peer->host;
    socket->is_unheard = true;
    if (socket->end_error == ECONNRESET || !is_open(socket->host, peer) ||
        !is_open(peer, socket->host))
        return;
    stream_ends_at(socket, env_now_ns() + delay_ns() + delay_ns(), ECONNRESET);
}

/* An end of a connection is gone without a word, here or there. */
static void stream_break(struct sim_socket *socket, int error)
{
    for (struct chunk *chunk; (chunk = STAILQ_FIRST(&socket->chunks));) {
        STAILQ_REMOVE_HEAD(&socket->chunks, next);
        free(chunk);
    }
    socket->is_lost = true;
    stream_ends_at(socket, env_now_ns(), error);
}

/* A fault: both ends lose the connection. */
static void stream_fail(struct sim_socket *socket)
{
    stream_break(socket, ECONNRESET);
    if (!socket->peer->end_at_ns)
        stream_ends_at(socket->peer, env_now_ns() + delay_ns(), ECONNRESET);
}

static bool has_ended(const struct sim_socket *socket)
{
    return socket->end_at_ns && socket->end_at_ns <= env_now_ns();
}

static void transmit(struct sim_socket *to, struct chunk *chunk)
{
    const bool is_filtered = packet_filter && (to->unsent_max || to->peer->unsent_max);
    const enum sim_verdict verdict =
        is_filtered ? packet_filter(to->peer->host, to->host, chunk->data, chunk->bytes)
                    : SIM_DELIVER;
    links[to->peer->host][to->host].sent_bytes += chunk->bytes;
    to->is_stalled |= verdict != SIM_DELIVER;
    if (verdict == SIM_RESET)
        stream_fail(to);
    if (to->is_stalled)
        return free(chunk);
    chunk->at_ns = arrival_ns(to);
    chunk->sent_ns = env_now_ns();
    STAILQ_INSERT_TAIL(&to->chunks, chunk, next);
    wake_all(&to->readers);
}

static bool can_feed(const struct sim_socket *to)
{
    return to->peer && !to->peer->is_lost && !to->is_lost;
}

/* As in a kernel, it goes on after the sending process has died. */
static void feed(void *arg)
{
    SOCKET_HOLD to = arg;
    for (struct chunk *chunk; can_feed(to) && (chunk = STAILQ_FIRST(&to->unsent));) {
        struct port *out = &ports[to->peer->host], *in = &ports[to->host];
        env_sleep(MAX(port_pass(out, &out->out_free_ns, chunk->bytes),
                      port_pass(in, &in->in_free_ns, chunk->bytes)) - env_now_ns());
        if (!can_feed(to))
            break;
        STAILQ_REMOVE_HEAD(&to->unsent, next);
        to->unsent_bytes -= chunk->bytes;
        wake_all(&to->peer->writers);
        transmit(to, chunk);
    }
    to->is_fed = false;
    if (can_feed(to) && to->ends_when_fed && !to->end_at_ns)
        stream_ends_at(to, arrival_ns(to), 0);
}

static void queue_unsent(struct sim_socket *to, struct chunk *chunk)
{
    STAILQ_INSERT_TAIL(&to->unsent, chunk, next);
    to->unsent_bytes += chunk->bytes;
    if (to->is_fed)
        return;
    to->is_fed = true;
    const int ret = sim_start(SIM_WORLD, "link", feed, socket_ref(to));
    assert(ret == 0);
}

static bool has_room(const struct sim_socket *socket)
{
    const struct sim_socket *to = socket->peer;
    if (socket->unsent_max && to->unsent_bytes >= socket->unsent_max)
        return false;
    return to->window_used < (is_rated(socket->host, to->host) ? RATED_WINDOW_BYTES : WINDOW_BYTES);
}

/* Up to a chunk of the iov from `sent` on; returns what went. */
static ssize_t send_chunk(struct sim_socket *to, const struct iovec *iov, int count, uint64_t sent,
                          size_t bytes)
{
    struct iovec window[ENV_WINDOW];
    int n = env_iov_window(iov, count, sent, window);
    const bool waits = to->is_fed || is_rated(to->peer->host, to->host);
    bytes = MIN(bytes, (size_t)(waits ? RATED_CHUNK_BYTES : CHUNK_BYTES));
    struct chunk *chunk = malloc(sizeof(*chunk) + bytes);
    if (!chunk)
        return -ENOBUFS;
    *chunk = (struct chunk){ 0 };
    for (int i = 0; i < n && chunk->bytes < bytes; i++) {
        size_t part = MIN(window[i].iov_len, bytes - chunk->bytes);
        memcpy(chunk->data + chunk->bytes, window[i].iov_base, part);
        chunk->bytes += part;
    }
    bytes = chunk->bytes;
    to->window_used += bytes;
    if (waits)
        queue_unsent(to, chunk);
    else
        transmit(to, chunk);
    return (ssize_t)bytes;
}

ssize_t sim_send(int fd, const struct iovec *iov, int count)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket)
        return -EBADF;
    if (!socket->peer)
        return -ENOTCONN;
    if (sim_meets_fault(SIM_FAIL_NETWORK))
        stream_fail(socket);
    uint64_t sent = 0, bytes = env_iov_bytes(iov, count);
    while (sent < bytes) {
        if (socket->is_shut || has_ended(socket))
            return -EPIPE;
        if (socket->peer->is_lost) {
            answer_reset(socket);
            return (ssize_t)bytes;
        }
        if (socket->peer->is_shut)
            return (ssize_t)bytes; /* on its way to somebody who left */
        if (!has_room(socket)) {
            wait_in(&socket->writers, "send", 0);
            continue;
        }
        ssize_t ret = send_chunk(socket->peer, iov, count, sent, bytes - sent);
        if (ret < 0)
            return ret;
        sent += (uint64_t)ret;
    }
    return (ssize_t)sent;
}

/* Out of the chunks that have arrived; sometimes less than there is, as networks do. */
static size_t take(struct sim_socket *socket, char *buffer, size_t bytes)
{
    size_t taken = 0;
    if (bytes > 1 && sim_random(4) == 0)
        bytes = 1 + sim_random((uint32_t)MIN(bytes, (size_t)CHUNK_BYTES));
    for (struct chunk *chunk; taken < bytes && (chunk = STAILQ_FIRST(&socket->chunks)) &&
                              chunk->at_ns <= env_now_ns();) {
        size_t part = MIN(bytes - taken, chunk->bytes - chunk->taken);
        memcpy(buffer + taken, chunk->data + chunk->taken, part);
        taken += part;
        chunk->taken += part;
        if (chunk->taken == chunk->bytes) {
            STAILQ_REMOVE_HEAD(&socket->chunks, next);
            free(chunk);
        }
    }
    socket->window_used -= taken;
    socket->taken_bytes += taken;
    if (taken && socket->peer)
        wake_all(&socket->peer->writers);
    return taken;
}

ssize_t sim_recv(int fd, void *buffer, size_t bytes)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket)
        return -EBADF;
    if (!socket->peer)
        return -ENOTCONN;
    if (sim_meets_fault(SIM_FAIL_NETWORK))
        stream_fail(socket);
    for (;;) {
        size_t taken = take(socket, buffer, bytes);
        if (taken || bytes == 0)
            return (ssize_t)taken;
        if (socket->is_shut || has_ended(socket)) /* what arrived before the end was taken */
            return -socket->end_error;
        struct chunk *chunk = STAILQ_FIRST(&socket->chunks);
        uint64_t end_ns = socket->end_at_ns ? socket->end_at_ns : NEVER;
        uint64_t until_ns = MIN(chunk ? chunk->at_ns : NEVER, end_ns);
        wait_in(&socket->readers, "receive", until_ns == NEVER ? 0 : until_ns);
    }
}

ssize_t sim_recv_all(int fd, const struct iovec *iov, int count)
{
    uint64_t got = 0, bytes = env_iov_bytes(iov, count);
    struct iovec window[ENV_WINDOW];
    while (got < bytes) {
        env_iov_window(iov, count, got, window);
        ssize_t ret = sim_recv(fd, window[0].iov_base, window[0].iov_len);
        if (ret < 0)
            return ret;
        if (ret == 0)
            break;
        got += (uint64_t)ret;
    }
    return (ssize_t)got;
}

/* --- ending ----------------------------------------------------------------------------------- */

static void stream_end(struct sim_socket *socket)
{
    struct sim_socket *peer = socket->peer;
    if (!peer || !peer->peer || peer->end_at_ns || socket->is_lost)
        return;
    if (peer->is_fed)
        peer->ends_when_fed = true;
    else
        stream_ends_at(peer, arrival_ns(peer), 0);
}

static void socket_shut(struct sim_socket *socket)
{
    if (socket->is_shut)
        return;
    socket->is_shut = true;
    wake_all(&socket->readers);
    wake_all(&socket->writers);
    stream_end(socket);
    for (struct sim_socket *stream; (stream = STAILQ_FIRST(&socket->pending));) {
        STAILQ_REMOVE_HEAD(&socket->pending, next_pending);
        socket_shut(stream);
        struct sim_socket *peer = TAKE(stream->peer);
        socket_unref(peer);
        socket_unref(stream);
    }
}

int sim_shutdown(int fd)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket)
        return fd >= SIM_FD_FIRST ? -EBADF : env_socket_shutdown(fd);
    socket_shut(socket);
    return 0;
}

static void number_close(int index)
{
    struct sim_socket *socket = sockets[index];
    bool is_rude = !socket->is_shut && !STAILQ_EMPTY(&socket->chunks);
    socket_shut(socket);
    if (is_rude && socket->peer && !socket->is_lost)
        socket->peer->end_error = ECONNRESET; /* as a kernel answers what nobody read */
    struct sim_socket *peer = TAKE(socket->peer);
    socket_unref(peer);
    sockets[index] = NULL;
    socket_unref(socket); /* the number's */
}

int sim_close(int fd)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket) {
        sim_fd_closed(fd);
        return fd >= SIM_FD_FIRST ? -EBADF : env_socket_close(fd);
    }
    if (!TAILQ_EMPTY(&socket->readers))
        fiber_misuse(TAILQ_FIRST(&socket->readers)->fiber, "waits for a socket that is closed",
                     NULL);
    number_close(fd - SIM_FD_FIRST);
    return 0;
}

/* --- hosts and cables ------------------------------------------------------------------------- */

static void waiters_forget(struct sim_waiters *waiters, unsigned host)
{
    struct sim_waiter *waiter, *next;
    for (waiter = TAILQ_FIRST(waiters); waiter; waiter = next) {
        next = TAILQ_NEXT(waiter, next);
        if (waiter->fiber->host == host)
            TAILQ_REMOVE(waiters, waiter, next);
    }
}

static bool is_between(const struct sim_socket *socket, unsigned from, unsigned to)
{
    return socket->peer && socket->host == to && socket->peer->host == from;
}

static void lose_patience(struct timer *timer)
{
    struct sim_socket *socket = container_of(timer, struct sim_socket, patience);
    stream_break(socket, ETIMEDOUT);
}

static void be_patient(struct sim_socket *socket)
{
    socket->patience.expire = lose_patience;
    if (socket->patience.is_armed || (socket->end_at_ns && socket->end_at_ns != NEVER))
        return;
    lane_timer_add(lane_current, &socket->patience, env_now_ns() + socket->patience_s * NS_PER_S);
    socket->patience.host = socket->host; /* not the host's for which the cable was cut */
}

/* What is on its way there does not arrive. */
static void stream_stop(struct sim_socket *socket)
{
    struct chunk *chunk;
    STAILQ_FOREACH(chunk, &socket->chunks, next)
    if (chunk->at_ns > env_now_ns())
        chunk->at_ns = NEVER;
    if (socket->end_at_ns > env_now_ns())
        socket->end_at_ns = NEVER;
    if (socket->last_at_ns > env_now_ns())
        socket->last_at_ns = NEVER;
}

/* What did not arrive is sent again, if there is somebody to do it. */
static void stream_resume(struct sim_socket *socket)
{
    struct chunk *chunk;
    if (socket->peer->is_lost)
        return;
    uint64_t last_ns = env_now_ns();
    STAILQ_FOREACH(chunk, &socket->chunks, next)
    if (chunk->at_ns == NEVER)
        chunk->at_ns = last_ns = MAX(last_ns, retry_at_ns(chunk->sent_ns) + delay_ns());
    if (socket->end_at_ns == NEVER)
        socket->end_at_ns = last_ns = MAX(last_ns, retry_at_ns(socket->end_sent_ns) + delay_ns());
    if (socket->last_at_ns == NEVER)
        socket->last_at_ns = last_ns;
    wake_all(&socket->readers);
}

/* Each end hears the other again: what one of them does not know is reset when the other speaks. */
static void stream_reunite(struct sim_socket *socket)
{
    (void)lane_timer_remove(lane_current, &socket->patience);
    if (!socket->peer->is_lost || socket->is_lost || has_ended(socket))
        return;
    uint64_t wait_ns = socket->is_unheard ? sim_random(1000) * NS_PER_MS
                                          : MAX(socket->keepalive_s, 1u) * NS_PER_S;
    stream_ends_at(socket, env_now_ns() + wait_ns, ECONNRESET);
}

static void link_changed(unsigned from, unsigned to)
{
    struct sim_socket *socket;
    bool is_whole = is_open(from, to) && is_open(to, from);
    LIST_FOREACH(socket, &all, all)
    {
        if (is_between(socket, from, to) && is_open(from, to))
            stream_resume(socket);
        else if (is_between(socket, from, to))
            stream_stop(socket);
        if (!is_between(socket, from, to) && !is_between(socket, to, from))
            continue;
        if (is_whole)
            stream_reunite(socket);
        else
            be_patient(socket);
    }
}

static void power_changed(unsigned host, bool is_gone)
{
    is_off[host] = is_gone;
    for (unsigned other = 0; other < SIM_HOSTS_MAX; other++) {
        link_changed(other, host);
        link_changed(host, other);
    }
}

void sim_net_forget(unsigned host, bool is_power_loss)
{
    struct sim_socket *socket;
    LIST_FOREACH(socket, &all, all)
    {
        waiters_forget(&socket->readers, host);
        waiters_forget(&socket->writers, host);
        socket->is_lost |= is_power_loss && socket->host == host;
    }
    for (int i = 0; i < sockets_end; i++)
        if (sockets[i] && sockets[i]->host == host)
            number_close(i);
    if (is_power_loss)
        power_changed(host, true);
}

void sim_cut(unsigned from, unsigned to)
{
    links[from][to].is_cut = true;
    link_changed(from, to);
}

void sim_mend(unsigned from, unsigned to)
{
    links[from][to].is_cut = false;
    link_changed(from, to);
}

void sim_slow(unsigned from, unsigned to, uint64_t extra_ns, unsigned loss_percent)
{
    links[from][to].slow_ns = extra_ns;
    links[from][to].loss_percent = loss_percent;
}

void sim_set_rate(unsigned host, unsigned kbit_per_s)
{
    ports[host].kbit_per_s = kbit_per_s;
}

uint64_t sim_sent_bytes(unsigned from, unsigned to)
{
    return links[from][to].sent_bytes;
}

void sim_set_filter(sim_filter_fn *filter)
{
    packet_filter = filter;
}

static size_t unread_bytes(const struct sim_socket *socket)
{
    const struct chunk *chunk;
    size_t bytes = 0;
    STAILQ_FOREACH(chunk, &socket->chunks, next)
    bytes += chunk->at_ns <= env_now_ns() ? chunk->bytes - chunk->taken : 0;
    return bytes;
}

int sim_transfer(int fd, struct env_transfer *ret_transfer)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket || !socket->peer || !is_rated(socket->host, socket->peer->host))
        return -EOPNOTSUPP;
    const size_t ours = unread_bytes(socket), theirs = unread_bytes(socket->peer);
    *ret_transfer = (struct env_transfer){
        .moved_bytes = socket->taken_bytes + ours + socket->peer->taken_bytes + theirs,
        .unread_bytes = (int32_t)ours,
        .unsent_bytes = (int32_t)(socket->peer->window_used - theirs),
    };
    return 0;
}

bool sim_link_is_full(int fd)
{
    SOCKET_HOLD socket = socket_find(fd);
    return socket && socket->peer && socket->peer->unsent_bytes > 0;
}

void sim_limit_unsent(int fd, uint32_t bytes)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (socket)
        socket->unsent_max = bytes;
}

void sim_net_boot(unsigned host)
{
    if (is_off[host])
        power_changed(host, false);
}

int sim_tcp_options(int fd, const struct env_tcp *options)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket)
        return -EBADF;
    int probes = options->user_timeout_s ? 1 : options->count;
    int probed_s = options->keepalive_s + options->interval_s * probes;
    if (options->keepalive_s)
        socket->keepalive_s = (unsigned)options->keepalive_s;
    if (options->keepalive_s || options->user_timeout_s)
        socket->patience_s = (unsigned)MAX(options->user_timeout_s, probed_s);
    return 0;
}

int sim_peer_creds(int fd, struct env_creds *ret_creds)
{
    SOCKET_HOLD socket = socket_find(fd);
    if (!socket)
        return -EBADF;
    *ret_creds = (struct env_creds){ .pid = getpid(), .uid = getuid(), .gid = getgid() };
    return 0;
}
