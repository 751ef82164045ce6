/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "planted.h"

#include "fop/cluster_keys.h"
#include "replicas.h"

static int drop_blame(struct call *call, enum fop op, const void *args, void *reply)
{
    if (op == FOP_XATTROP)
        dict_remove(((const struct xattrop_args *)args)->dict, "trusted.afr.v-client-0");
    return brick_call(call, op, args, reply);
}

static int leave_marks_unsynced(struct call *call, enum fop op, const void *args, void *reply)
{
    const struct xattrop_args *in = args;

    if (op == FOP_XATTROP && in->xdata)
        dict_remove(in->xdata, DURABLE_KEY);
    return brick_call(call, op, args, reply);
}

static int grant_every_lock(struct call *call, enum fop op, const void *args, void *reply)
{
    return op == FOP_INODELK ? 0 : brick_call(call, op, args, reply);
}

static int skip_fsync(struct call *call, enum fop op, const void *args, void *reply)
{
    return op == FOP_FSYNC ? 0 : brick_call(call, op, args, reply);
}

bool plant_bug(const char *name)
{
    static const struct {
        const char *name;
        brick_hook_fn *hook;
        const char *options;
    } bugs[] = {
        { "blame", drop_blame, "" },
        { "marks", leave_marks_unsynced, "" },
        { "lock", grant_every_lock, "" },
        { "fsync", skip_fsync, "" },
        { "quorum", NULL, " option quorum-type none\n" },
        { "post-op", NULL, " option ensure-durability off\n" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(bugs); i++) {
        if (strcmp(bugs[i].name, name) == 0) {
            brick_hook = bugs[i].hook;
            replicate_option_lines = bugs[i].options;
            return true;
        }
    }
    return false;
}
