/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "planted.h"

#include "fop/cluster_keys.h"
#include "fop/range_record.h"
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

/* Leaves the first page out of each record. */
static int drop_range(struct call *call, enum fop op, const void *args, void *reply)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    const int ret = brick_call(call, op, args, reply);
    struct dict *xdata = op == FOP_XATTROP ? ((struct xattrop_reply *)reply)->xdata : NULL;
    RANGE_RECORD record = { 0 };
    RANGE_RECORD rest = { 0 };

    if (range_record_get(xdata, &record) < 0)
        return ret;
    range_map_sort(&record.map);
    rest.floor = record.floor;
    for (uint64_t at = range_map_next(&record.map, 0);
         at < record.floor * 2 && (at = range_map_next(&record.map, at + RANGE_PAGE)) != RANGE_END;)
        range_map_add(&rest.map, at, at + RANGE_PAGE, RANGE_SLOTS_MAX);
    range_record_write(&w, &rest);
    return dict_set_bytes(xdata, RANGES_KEY, w.data, (uint32_t)w.used) ?: ret;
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
        { "range", drop_range, "" },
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
