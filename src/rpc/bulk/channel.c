/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One fiber lives as long as each connection, and is the only one that changes its state. */
#include "rpc/bulk/channel.h"

#define CONNECT_NS (5 * NS_PER_S)
#define CONNECT_WAIT_NS (500 * NS_PER_MS) /* later callers go on without the connection */
#define STALL_NS NS_PER_S
#define STALL_HOP_NS (400 * NS_PER_MS) /* for each further hop, which must give up first */
#define WATCH_NS (200 * NS_PER_MS)
#define IDLE_NS (30 * NS_PER_S)
#define PAUSE_MIN_NS NS_PER_S
#define PAUSE_MAX_NS (60 * NS_PER_S)

enum {
    PROGRESS_BYTES = 128 << 10 /* less than this counts as a stall */
};

int bulk_channel_init(struct bulk_channel *channel, const struct log_source *log,
                      bulk_connect_fn *connect)
{
    const struct rpc_client_config config = { .log = log, .watches_link = true, .is_bulk = true };

    *channel = (struct bulk_channel){ .log = log, .connect = connect };
    pthread_mutex_init(&channel->mutex, NULL);
    fcond_init(&channel->changed);
    return rpc_client_new(&config, &channel->rpc);
}

/* Returns 0 when the connection is no longer needed, or why it has failed. */
static int watch_locked(struct bulk_channel *channel)
{
    uint64_t seen_bytes = channel->done_bytes;

    while (!channel->is_reset && rpc_client_is_connected(channel->rpc)) {
        const uint64_t now_ns = env_now_ns();
        const uint64_t bytes = rpc_client_moved_bytes(channel->rpc) + channel->done_bytes;
        if (bytes >= seen_bytes + PROGRESS_BYTES) {
            seen_bytes = bytes;
            channel->progress_ns = now_ns;
        }
        const uint64_t limit_ns = channel->transfers ? STALL_NS + channel->hops * STALL_HOP_NS
                                                     : IDLE_NS;
        if (now_ns >= channel->progress_ns + limit_ns)
            return channel->transfers ? -ETIMEDOUT : 0;
        (void)fcond_wait_until(&channel->changed, &channel->mutex, "bulk transfers",
                               now_ns + WATCH_NS);
    }
    return -ENOTCONN;
}

static void pause_locked(struct bulk_channel *channel, int error)
{
    const uint64_t now_ns = env_now_ns();

    if (now_ns > channel->retry_ns + PAUSE_MAX_NS)
        channel->pause_ns = 0;
    if (!channel->pause_ns)
        log_info(channel->log, error, "a bulk connection has failed: data takes the ordinary path");
    channel->pause_ns = MIN(MAX(2 * channel->pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
    channel->retry_ns = now_ns + channel->pause_ns;
    channel->failures++;
}

static void state_set_locked(struct bulk_channel *channel, unsigned state)
{
    channel->state = state;
    fcond_wake_all(&channel->changed);
}

static void keep(void *arg)
{
    struct bulk_channel *channel = arg;
    int ret = channel->connect(channel, env_now_ns() + CONNECT_NS);

    {
        HOLD(&channel->mutex);
        if (ret == 0) {
            channel->progress_ns = env_now_ns();
            state_set_locked(channel, CHANNEL_OPEN);
            ret = watch_locked(channel);
        }
        if (ret < 0 && !channel->is_reset)
            pause_locked(channel, ret);
        state_set_locked(channel, CHANNEL_CLOSING);
    }
    rpc_client_disconnect_wait(channel->rpc);
    HOLD(&channel->mutex);
    state_set_locked(channel, CHANNEL_CLOSED);
}

void bulk_channel_reset(struct bulk_channel *channel)
{
    HOLD(&channel->mutex);
    channel->is_reset = true;
    channel->retry_ns = channel->pause_ns = 0;
    rpc_client_disconnect(channel->rpc);
    fcond_wake_all(&channel->changed);
}

void bulk_channel_stop(struct bulk_channel *channel)
{
    if (!channel->rpc)
        return;
    HOLD(&channel->mutex);
    channel->is_stopped = channel->is_reset = true;
    rpc_client_end(channel->rpc);
    fcond_wake_all(&channel->changed);
    while (channel->state != CHANNEL_CLOSED)
        fcond_wait(&channel->changed, &channel->mutex, "end of a bulk connection");
}

void bulk_channel_fini(struct bulk_channel *channel)
{
    bulk_channel_stop(channel);
    assert(channel->transfers == 0);
    rpc_client_free(TAKE(channel->rpc));
}

bool bulk_channel_is_usable(struct bulk_channel *channel)
{
    HOLD(&channel->mutex);
    return env_now_ns() >= channel->retry_ns;
}

static int open_locked(struct bulk_channel *channel)
{
    if (channel->state == CHANNEL_CLOSED && !channel->is_stopped &&
        env_now_ns() >= channel->retry_ns && fiber_start("bulk", keep, channel) == 0) {
        channel->state = CHANNEL_CONNECTING;
        channel->is_reset = false;
        channel->opened_ns = env_now_ns();
    }
    const uint64_t until_ns = channel->opened_ns + CONNECT_WAIT_NS;
    while (channel->state == CHANNEL_CONNECTING && env_now_ns() < until_ns)
        (void)fcond_wait_until(&channel->changed, &channel->mutex, "bulk connection", until_ns);
    return channel->state == CHANNEL_OPEN && rpc_client_is_connected(channel->rpc) ? 0 : -ENOTCONN;
}

int bulk_channel_open(struct bulk_channel *channel)
{
    HOLD(&channel->mutex);
    return open_locked(channel);
}

int bulk_channel_begin(struct bulk_channel *channel, unsigned hops)
{
    HOLD(&channel->mutex);
    const int ret = open_locked(channel);

    if (ret < 0)
        return ret;
    if (channel->transfers++ == 0) {
        channel->progress_ns = env_now_ns();
        channel->hops = 0;
    }
    channel->hops = MAX(channel->hops, hops);
    return 0;
}

void bulk_channel_end(struct bulk_channel *channel, int result)
{
    HOLD(&channel->mutex);
    assert(channel->transfers > 0);
    channel->transfers--;
    channel->progress_ns = env_now_ns();
    if (result == -EBADMSG || result == -EREMOTEIO || result == -EACCES)
        rpc_client_disconnect(channel->rpc);
}
