/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/entry.h"

#include <errno.h>

#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/lock_commands.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/connection/exchange.h"
#include "xlators/protocol/client/connection/idle.h"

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

/* A count that stays too high, as after a lease or a lost lock, only keeps the connection open. */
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
