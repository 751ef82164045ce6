/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/conn_flows.h"

#include "core/env_link.h"
#include "rpc/conn_offload.h"

enum {
    TURN_BYTES_MIN = 128 << 10,
    TURN_BYTES_MAX = 1 << 20,
    UNSENT_TURNS = 2,
    PROBED_BYTES_MIN = 16 << 10,
    ADVANCES = 3,
    SAMPLES_MAX = 40,
};
#define SAMPLE_NS (600 * NS_PER_US)
#define PROBE_INTERVAL_NS (20 * NS_PER_MS)
#define TURN_NS (1500 * NS_PER_US) /* turns grow beyond the minimum from 1.4 Gbit/s */
#define RATE_PERIOD_NS (100 * NS_PER_MS)

static void turn_set_locked(struct conn *conn, uint32_t bytes)
{
    if (bytes != conn->turn_bytes && conn->transport.fd >= 0)
        env_link_limit_unsent(conn->transport.fd, UNSENT_TURNS * bytes);
    conn->turn_bytes = bytes;
    conn->period_bytes = 0;
    conn->period_ns = env_now_ns();
}

void conn_make_fair(struct conn *conn)
{
    HOLD(&conn->mutex);
    if (!conn->is_fair)
        turn_set_locked(conn, TURN_BYTES_MIN);
    conn->is_fair = true;
}

/* What was sent shows the least that the link can do, so a slow one never gets long turns. */
void conn_fair_note_sent_locked(struct conn *conn, uint64_t bytes)
{
    const uint64_t elapsed_ns = env_now_ns() - conn->period_ns;
    uint32_t turn_bytes = TURN_BYTES_MAX;

    conn->period_bytes += bytes;
    if (elapsed_ns < RATE_PERIOD_NS)
        return;
    while (turn_bytes > TURN_BYTES_MIN && turn_bytes > conn->period_bytes * TURN_NS / elapsed_ns)
        turn_bytes /= 2;
    turn_set_locked(conn, turn_bytes);
}

bool conn_is_fast(struct conn *conn)
{
    HOLD(&conn->mutex);
    return conn->turn_bytes == TURN_BYTES_MAX;
}

/* Self-clocked fair queueing: the queue is sorted by the number of bytes that each flow will have
 * sent, and a new flow starts with the count of the message that is being sent. */
struct conn_message **conn_fair_position_locked(struct conn *conn, struct conn_message *message,
                                                uint64_t bytes)
{
    struct conn_message **position = &conn->queue;

    message->finish = conn->finish + bytes;
    for (const struct conn_message *queued = conn->queue; queued; queued = queued->next)
        if (queued->flow == message->flow)
            message->finish = queued->finish + bytes;
    while (*position && (*position)->finish <= message->finish)
        position = &(*position)->next;
    return position;
}

struct sample {
    int fd;
    bool is_full;
    struct env_transfer transfer;
};

static void sample_job(void *arg)
{
    struct sample *sample = arg;

    sample->is_full = env_transfer(sample->fd, &sample->transfer) == 0 &&
                      env_link_is_full(sample->fd);
}

/* A receiver that is not scheduled holds bytes back too, but then it takes all of them at once. So
 * they must keep waiting while others arrive. Samples slow down for slow links. */
static bool stays_full(const struct conn *conn)
{
    struct sample sample = { .fd = conn->transport.fd };
    uint64_t moved_bytes = 0;

    for (unsigned i = 0, advances = 0; i < SAMPLES_MAX && !conn->closing; i++) {
        env_sleep(SAMPLE_NS * (1 + i - advances));
        conn_run_query(conn, sample_job, &sample);
        if (!sample.is_full)
            return false;
        advances += sample.transfer.moved_bytes != moved_bytes;
        moved_bytes = sample.transfer.moved_bytes;
        if (advances > ADVANCES)
            return true;
    }
    return false;
}

static void probe(void *arg)
{
    struct conn *conn = arg;
    const bool is_full = stays_full(conn);

    if (is_full)
        conn->was_full = true;
    if (is_full && conn->may_reorder)
        conn_make_fair(conn);
    HOLD(&conn->mutex);
    conn->is_probing = false;
    fcond_wake_all(&conn->changed);
}

void conn_probe_locked(struct conn *conn, const struct conn_message *message)
{
    if (message->payload.bytes < PROBED_BYTES_MIN || !conn->watches_link || conn->is_probing ||
        conn->was_full || conn->transport.fd < 0 ||
        env_now_ns() < conn->probed_ns + PROBE_INTERVAL_NS)
        return;
    conn->probed_ns = env_now_ns();
    conn->is_probing = fiber_start_on(conn->lane, "rpc-probe", probe, conn) == 0;
}

static _Atomic uint64_t waited_ns;

uint64_t conn_wait_begin(const struct conn *conn, uint64_t bytes)
{
    return conn->watches_link && bytes >= PROBED_BYTES_MIN ? env_now_ns() : 0;
}

void conn_wait_end(uint64_t began_ns)
{
    if (began_ns)
        count_add(&waited_ns, env_now_ns() - began_ns);
}

uint64_t conn_waited_ns(void)
{
    return waited_ns;
}
