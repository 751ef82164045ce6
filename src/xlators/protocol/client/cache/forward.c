/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/cache/forward.h"

#include <errno.h>

#include "xlators/protocol/client/cache/leased_io.h"
#include "xlators/protocol/client/cache/wide_requests.h"
#include "xlators/protocol/client/calls/call.h"
#include "xlators/protocol/client/files/unsynced.h"

static int end_flush(struct remote *remote, const struct flush_args *args,
                     struct flush_reply *reply, int ret)
{
    if (ret < 0 || !unsynced_is_lost(remote, args->fd))
        return ret;
    flush_reply_fini(reply);
    return -EIO;
}

int remote_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    struct remote *remote = xl->state;
    int bytes;

    if (leased_io_try(remote, call, op, args, reply, &bytes))
        return bytes;
    if (op != FOP_LK && op != FOP_FLUSH)
        return remote_call(remote, call, op, args, reply);
    if (call->fail_fast)
        remote_watch_closely(remote);
    const int ret = wide_locks_call(remote, call, op, args, reply);
    return op == FOP_FLUSH ? end_flush(remote, args, reply, ret) : ret;
}
