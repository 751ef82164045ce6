/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/entry.h"

#include <errno.h>

#include "fop/fop_codec.h"
#include "xlators/protocol/client/cache/cache.h"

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

int remote_enter(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct remote *remote = xl->state;

    if (has_foreign_cookie(call, op, args))
        return -ESTALE;
    return cache_call(remote->cache, call, op, args, reply);
}
