/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/pause.h"

#include "fop/pause_wire.h"
#include "graph/gate.h"

#define PAUSE_MAX_NS (25 * NS_PER_S) /* guests give up a disk request after 30 s */
#define REFRESH_NS (2 * NS_PER_S)
#define RECONNECT_NS (8 * NS_PER_S) /* the brick keeps the locks for as long */
#define POLL_NS (20 * NS_PER_MS)

/* After false, the fiber must not touch `remote`. */
static bool pause_continues(struct remote *remote, bool is_shut)
{
    struct remote_pause *pause = &remote->pause;
    const struct graph *graph = remote->xl->graph;
    HOLD(&remote->mutex);
    const bool is_back = !pause->is_configured && remote->generation &&
                         remote->generation != pause->generation &&
                         remote->xl->told == EVENT_CHILD_UP;

    if (!is_back && env_now_ns() < pause->until_ns && !remote->is_stopping && !graph->is_stopping &&
        !graph->is_ending)
        return true;
    log_info(remote->xl, 0, "the pause has ended%s",
             remote->generation ? "" : " without the brick");
    if (is_shut)
        gate_open(graph->gate);
    assert(pause->is_running);
    pause->is_running = pause->must_reconnect = false;
    fcond_wake_all(&remote->changed);
    return false;
}

static uint64_t unconfirmed_take(struct remote *remote)
{
    HOLD(&remote->mutex);
    const uint64_t id = remote->pause.unconfirmed_id;

    remote->pause.unconfirmed_id = 0;
    return id;
}

/* Buffered writes and open bursts end first, while the brick is still there. */
static int pause_confirm(struct remote *remote, uint64_t id)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3 };
    AUTO(rpc_call) call = NULL;

    gate_quiesce(remote->xl->graph);
    call = rpc_call_new(remote->rpc, TOPOLOGY_PROGRAM, TOPOLOGY_VERSION, TOPOLOGY_PAUSED, &cred);
    if (!call)
        return -ENOMEM;
    call->until_ns = env_now_ns() + RECONNECT_NS;
    writer_u64(rpc_call_writer(call), id);
    return rpc_call_run(call);
}

static bool must_reconnect(struct remote *remote)
{
    HOLD(&remote->mutex);

    return remote->pause.must_reconnect;
}

static void reconnect(struct remote *remote)
{
    const int ret = pause_confirm(remote, PAUSE_RECONNECTING);
    HOLD(&remote->mutex);

    if (!remote->pause.must_reconnect) /* the brick has begun to move */
        return;
    remote->pause.must_reconnect = false;
    remote->pause.until_ns = 0;
    if (ret < 0 || rpc_client_generation(remote->rpc) != remote->pause.generation)
        return;
    remote->pause.until_ns = env_now_ns() + RECONNECT_NS;
    remote->is_plain = false; /* the next attempt uses the key, if the volfile asks for one */
    rpc_client_disconnect(remote->rpc);
}

static void pause_run(void *arg)
{
    struct remote *remote = arg;
    const struct graph *graph = remote->xl->graph;
    uint64_t refresh_ns = env_now_ns() + REFRESH_NS;

    log_info(remote->xl, 0, "%s: operations pause",
             must_reconnect(remote) ? "the connection changes" : "the brick is moving");
    for (bool is_shut = false; pause_continues(remote, is_shut);) {
        is_shut = is_shut || gate_shut(graph->gate) == 0;
        if (!is_shut)
            continue;
        const uint64_t id = unconfirmed_take(remote);
        if (id)
            (void)pause_confirm(remote, id); /* otherwise the brick gives up */
        else if (must_reconnect(remote))
            reconnect(remote);
        if (env_now_ns() >= refresh_ns && graph->topology.refresh) { /* its server may be gone */
            graph->topology.refresh(graph->topology.refresh_arg);
            refresh_ns = env_now_ns() + REFRESH_NS;
        }
        env_sleep(POLL_NS);
    }
}

static void pause_begin_locked(struct remote *remote)
{
    remote->pause.until_ns = env_now_ns() + PAUSE_MAX_NS;
    remote->pause.must_reconnect = false;
    if (!remote->pause.is_running && !remote->is_stopping && remote->xl->graph->gate)
        remote->pause.is_running = fiber_start("pause", pause_run, remote) == 0;
}

void remote_pause_reconnect_locked(struct remote *remote)
{
    assert(remote_is_locked(remote));
    if (remote->pause.is_running || remote->pause.is_configured)
        return;
    remote->pause.generation = remote->generation;
    pause_begin_locked(remote);
    remote->pause.must_reconnect = remote->pause.is_running;
}

void remote_pause_request(struct remote *remote, struct reader *body)
{
    HOLD(&remote->mutex);

    if (reader_u64(body, &remote->pause.unconfirmed_id) < 0)
        return;
    remote->pause.generation = rpc_client_generation(remote->rpc);
    if (remote->pause.unconfirmed_id)
        pause_begin_locked(remote);
    else
        remote->pause.until_ns = 0;
}

void remote_pause_configure(struct remote *remote, const struct option_set *set)
{
    bool is_on = false;

    (void)option_parse_bool(option_set_get(set, MOVING_OPTION) ?: "off", &is_on); /* validated */
    HOLD(&remote->mutex);
    if (is_on == remote->pause.is_configured)
        return;
    remote->pause.is_configured = is_on;
    if (!is_on) /* the brick may have returned, and asked for the next pause already */
        return;
    remote->pause.generation = 0; /* the move may be given up before the brick has stopped */
    if (!remote->pause.is_running || remote->pause.must_reconnect)
        pause_begin_locked(remote);
}
