/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/idle.h"

#include <errno.h>

#include "core/env.h"

/* Only clients of several subvolumes gain anything. Rebalance and heal need all bricks. */
static bool is_below_distribute(const struct xlator *xl)
{
    const char *kind = xl->graph->client_kind;

    for (; xl->parent_count > 0; xl = xl->parents[0])
        if (xl->parents[0]->type->spreads_files)
            return xl->parents[0]->child_count > 1 && !(kind && strcmp(kind, "rebalance") == 0);
    return false;
}

int idle_watch_locked(struct remote *remote)
{
    uint64_t timeout_ns = (uint64_t)remote->idle_timeout_s * NS_PER_S;

    assert(remote_is_locked(remote));
    if (timeout_ns == 0) {
        fcond_wait(&remote->changed, &remote->mutex, "brick");
        return 0;
    }
    if (fcond_wait_until(&remote->changed, &remote->mutex, "brick", env_now_ns() + timeout_ns) ==
            0 ||
        !LIST_EMPTY(&remote->fds) || !is_below_distribute(remote->xl))
        return 0;
    /* A user sets was_used and then reads is_idle, so one of us sees the other. */
    remote->is_idle = true;
    if (!atomic_exchange(&remote->was_used, false) && remote->holds == 0)
        return -ETIMEDOUT;
    remote->is_idle = false;
    return 0;
}

bool idle_sleep(struct remote *remote)
{
    HOLD(&remote->mutex);
    while (remote->is_idle && !remote->was_used && !remote->is_stopping)
        fcond_wait(&remote->changed, &remote->mutex, "next use");
    return remote->is_idle;
}

void idle_end(struct remote *remote)
{
    HOLD(&remote->mutex);
    if (atomic_exchange(&remote->is_idle, false))
        fcond_wake_all(&remote->changed);
}

void idle_wake(struct xlator *xl, bool wait)
{
    struct remote *remote = xl->state;

    if (!remote->was_used)
        remote->was_used = true;
    if (!remote->is_idle)
        return;
    HOLD(&remote->mutex);
    remote->was_used = true;
    fcond_wake_all(&remote->changed);
    while (wait && remote->is_idle && !remote->is_stopping)
        fcond_wait(&remote->changed, &remote->mutex, "idle connection");
}
