/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/path/measure.h"

#include "core/env_link.h"
#include "rpc/client_parts.h"
#include "rpc/path/mtu.h"

#define LOSS_LIMIT_NS NS_PER_S
#define REPLY_LIMIT_NS (4 * NS_PER_S)
#define SAMPLE_NS NS_PER_MS

enum {
    ROUND_TRIPS_MAX = 4 * ECHO_CALLS_MAX,
    STREAM_CALL_BYTES = 120 << 10, /* servers take little more without a handshake */
    OPEN_ATTEMPTS = 3,             /* a lossy link can fail one */
};

struct sample {
    struct env_link_state state;
    bool is_full;
};

static struct sample sample_take(struct rpc_client *client)
{
    AUTO(link) link = client_link(client);

    if (!link)
        return (struct sample){ 0 };
    HOLD(&link->conn.mutex);
    const int fd = link->conn.transport.fd;
    return (struct sample){ env_link_state(fd), env_link_is_full(fd) };
}

static int path_open(const struct echo_target *target, struct rpc_client **ret_client)
{
    const int segment = mtu_segment_bytes(target);
    int ret = segment < 0 ? segment : -EMSGSIZE;

    for (unsigned i = 0; i < OPEN_ATTEMPTS && ret == -EMSGSIZE; i++)
        ret = echo_open(target, (uint32_t)segment, ret_client);
    return ret == -EMSGSIZE ? -ETIMEDOUT : ret;
}

int path_measure_packets(const struct echo_target *target, struct path_figures *figures)
{
    static const uint32_t usual_mtus[] = { 1500, 1450, 1400 };
    const uint32_t headers = target->address.sockaddr.ss_family == AF_INET6 ? 60 : 40;
    const int segment = mtu_test(target);
    AUTO(rpc_client) client = NULL;
    int ret = -EMSGSIZE;

    if (segment < 0)
        return segment;
    figures->drops_large = segment > 0;
    for (unsigned i = 0; segment > 0 && i < ARRAY_SIZE(usual_mtus) && ret == -EMSGSIZE; i++)
        ret = echo_open(target, usual_mtus[i] - headers, &client);
    if (ret == -EMSGSIZE)
        ret = path_open(target, &client);
    if (ret == 0)
        figures->packet_bytes = sample_take(client).state.packet_bytes;
    return ret;
}

/* One small call at a time causes no congestion. A lost reply is a retransmission here too. */
static int round_trips_run(struct rpc_client *client, uint64_t until_ns,
                           struct path_figures *figures)
{
    const uint32_t earlier = sample_take(client).state.retransmissions;

    for (unsigned i = 0; i < ECHO_CALLS_MAX && env_now_ns() < until_ns; i++) {
        AUTO(rpc_call) call = echo_call_new(client, 0);
        const uint64_t began_ns = env_now_ns();
        if (!call)
            return -ENOMEM;
        call->until_ns = began_ns + REPLY_LIMIT_NS;
        const int ret = rpc_call_run(call);
        if (ret < 0 && ret != -EREMOTEIO)
            return ret;
        figures->latency_ns = MIN(figures->latency_ns ?: UINT64_MAX, env_now_ns() - began_ns);
        figures->round_trips++;
    }
    figures->retransmissions += MAX(sample_take(client).state.retransmissions, earlier) - earlier;
    return 0;
}

int path_measure_loss(const struct echo_target *target, struct path_figures *figures)
{
    int ret = 0;

    for (uint64_t ns = 0;
         ret == 0 && ns < LOSS_LIMIT_NS && figures->round_trips < ROUND_TRIPS_MAX;) {
        AUTO(rpc_client) client = NULL;
        ret = path_open(target, &client);
        const uint64_t began_ns = env_now_ns();
        ret = ret ?: round_trips_run(client, began_ns + LOSS_LIMIT_NS - ns, figures);
        ns += env_now_ns() - began_ns;
    }
    return ret;
}

struct stream {
    struct payload padding;
    uint64_t limit_ns, ns, bytes;
    unsigned samples, full_samples;
};

static int stream_run(struct rpc_client *client, struct stream *stream)
{
    const uint64_t began_ns = env_now_ns(), earlier_bytes = rpc_client_moved_bytes(client);
    struct rpc_client_stats stats;

    for (unsigned i = 0; i < ECHO_CALLS_MAX; i++) {
        struct rpc_call *call = echo_call_new(client, 0);
        if (!call)
            return -ENOMEM;
        rpc_call_add_payload(call, &stream->padding);
        if (rpc_call_send(call) < 0)
            return -ENOTCONN;
    }
    do {
        env_sleep(SAMPLE_NS);
        stream->samples++;
        stream->full_samples += sample_take(client).is_full;
        rpc_client_get_stats(client, &stats);
    } while (stats.outstanding && stream->ns + env_now_ns() - began_ns < stream->limit_ns);
    stream->ns += env_now_ns() - began_ns;
    stream->bytes += rpc_client_moved_bytes(client) - earlier_bytes;
    return rpc_client_is_connected(client) ? 0 : -ENOTCONN;
}

int path_measure_speed(const struct echo_target *target, uint64_t limit_ns, uint64_t limit_bytes,
                       struct path_figures *figures)
{
    struct stream stream = { .limit_ns = limit_ns };
    int ret = payload_alloc(&stream.padding, STREAM_CALL_BYTES);

    for (uint32_t i = 0; ret == 0 && i < stream.padding.segs; i++)
        memset(stream.padding.iov[i].iov_base, 0, stream.padding.iov[i].iov_len);
    while (ret == 0 && stream.ns < limit_ns && stream.bytes < limit_bytes) {
        AUTO(rpc_client) client = NULL;
        ret = path_open(target, &client) ?: stream_run(client, &stream);
    }
    payload_fini(&stream.padding);
    if (ret < 0)
        return ret;
    figures->bits_per_s = (uint64_t)(8.0 * NS_PER_S * (double)stream.bytes /
                                     (double)(stream.ns + 1));
    figures->is_full = 2 * stream.full_samples > stream.samples;
    return 0;
}
