/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/expiry.h"

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"

/* A request can also be delayed in the network. A brick closes a connection that has used internal
 * locks after 3.5 s of silence, and one unlock is enough for that. */
static int bound_delay(struct remote *remote, struct inode *inode, uint32_t generation)
{
    const struct inodelk_args args = { .inode = inode,
                                       .cmd = LK_SETLK,
                                       .type = RANGE_UNLOCK,
                                       .lock.type = RANGE_UNLOCK,
                                       .domain = SEND_BEFORE_KEY };
    struct inodelk_reply reply = { 0 };
    struct call call = { .pid = PID_NO_ROOT_SQUASH };
    enum fate fate;

    if (!remote->has_session || remote->bounded_generation == generation)
        return 0;
    remote_watch_closely(remote);
    int ret = remote_exchange(remote, &call, FOP_INODELK, &args, NULL, generation, &reply, &fate);
    inodelk_reply_fini(&reply);
    if (fate != ANSWERED || ret == -ENOMEM)
        return ret;
    remote->bounded_generation = generation;
    return 0;
}

int remote_expiry_check(struct remote *remote, enum fop op, const void *args, uint32_t generation)
{
    struct dict **xdata = fop_args_xdata(op, args);
    int64_t before_ns, since_ns;

    if (xdata && *xdata && dict_get_int(*xdata, LOCKED_SINCE_KEY, &since_ns) == 0) {
        HOLD(&remote->mutex);
        if (remote->left_ns >= (uint64_t)since_ns)
            return -ETIME;
    }
    if (fop_info[op].modifies == MODIFIES_NOTHING || !xdata || !*xdata ||
        dict_get_int(*xdata, SEND_BEFORE_KEY, &before_ns) < 0)
        return 0;
    int ret = bound_delay(remote, fop_subject(op, args), generation);
    return ret < 0 || env_now_ns() < (uint64_t)before_ns ? ret : -ETIME;
}
