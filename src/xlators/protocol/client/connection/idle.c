/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/idle.h"

#include <errno.h>

#include "core/env.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/lock_commands.h"
#include "xlators/protocol/client/cache/cache.h"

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

/* How many internal locks or leases it takes, which end with the connection; negative: releases. */
static int holds_of(enum fop op, const union fop_args *in, union fop_reply *out, int ret)
{
    const struct dict *xdata = *fop_args_xdata(op, in);
    int64_t suspend = SUSPEND_NONE;

    if (xdata && dict_get(*fop_reply_xdata(op, out), COMPOUND_DONE_KEY)) /* even if it has failed */
        return (dict_get(xdata, COMPOUND_LOCK_KEY) ? 1 : -1) *
               (dict_get(xdata, COMPOUND_SECOND_START_KEY) ? 2 : 1);
    if (ret < 0 || (dict_get_int(xdata, SUSPEND_KEY, &suspend) == 0 && suspend == SUSPEND_TOGGLE))
        return 0;
    switch (op) {
    case FOP_INODELK:
        return in->inodelk.lock.type == RANGE_UNLOCK ? -1 : 1;
    case FOP_FINODELK:
        return in->finodelk.lock.type == RANGE_UNLOCK ? -1 : 1;
    case FOP_ENTRYLK:
        return in->entrylk.cmd == ENTRY_CMD_UNLOCK ? -1 : 1;
    case FOP_FENTRYLK:
        return in->fentrylk.cmd == ENTRY_CMD_UNLOCK ? -1 : 1;
    default:
        return op == FOP_LEASE && in->lease.lease.cmd == LEASE_SET;
    }
}

/* A count that stays too high, as after a lease or a lost lock, only keeps the connection open. */
/* Whether the listing began in a replica set that has since been reduced to this brick, which
 * cannot continue from the set's cookies. Replicas are called with fail_fast. */
static bool has_foreign_cookie(const struct call *call, enum fop op, const void *args)
{
    if ((op != FOP_READDIR && op != FOP_READDIRP) || call->fail_fast)
        return false;
    struct fd *fd = fop_subject_fd(op, args);
    const uint64_t offset = op == FOP_READDIR ? ((const struct readdir_args *)args)->offset
                                              : ((const struct readdirp_args *)args)->offset;
    if (offset == 0)
        fd->listed_brick = 0;
    return fd->listed_brick != 0;
}

int idle_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    struct remote *remote = xl->state;
    int in_flight = remote->idle_timeout_s != 0;

    if (has_foreign_cookie(call, op, args))
        return -ESTALE;
    if (in_flight)
        remote->holds++;
    idle_wake(xl, true);
    int ret = cache_call(remote->cache, call, op, args, reply);
    int change = holds_of(op, args, reply, ret) - in_flight;
    if (change)
        remote->holds += change;
    return ret;
}
