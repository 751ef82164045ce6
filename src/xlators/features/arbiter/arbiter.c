/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/arbiter: makes a brick a replica that votes but stores no data (spec/disk.md 3.8).
 * Promises: names, attributes and xattrs pass unchanged. Changes to contents succeed without
 *           reaching the disk. Reads fail with ENOSYS, so no client takes the empty file for data.
 * Keeps:    nothing.
 * Locks:    none. */
#include <errno.h>

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "graph/fop_call.h"

/* Reports the empty file's attributes as those before and after the change. */
static int skip_change(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    const struct stat_args in = { .inode = fop_subject(op, args) };
    struct stat_reply out = { 0 };
    int ret = fop_stat(first_child(xl), call, &in, &out);

    *fop_reply_prestat(op, reply) = *fop_reply_poststat(op, reply) = out.stat;
    stat_reply_fini(&out);
    return ret;
}

/* Replicate may skip an fsync when every brick saw an append. The data bricks decide that. */
static int confirm_append(const struct dict *request, struct dict **xdata)
{
    static const char key[] = "glusterfs.write-is-append";

    if (!dict_get(request, key))
        return 0;
    *xdata = dict_new();
    return *xdata ? dict_set_uint(*xdata, key, 1) : -ENOMEM;
}

static int arbiter_writev(struct xlator *xl, struct call *call, const struct writev_args *in,
                          struct writev_reply *out)
{
    int ret = skip_change(xl, call, FOP_WRITEV, in, out);

    if (ret == 0)
        ret = confirm_append(in->xdata, &out->xdata);
    return ret < 0 ? ret : (int)in->payload.bytes;
}

/* The client asks for no more than the source has. */
static int arbiter_copy(struct xlator *xl, struct call *call, const struct copy_file_range_args *in,
                        struct copy_file_range_reply *out)
{
    struct stat_reply target = { 0 };
    int ret = fop_stat(first_child(xl), call, &(struct stat_args){ .inode = in->out->inode },
                       &target);

    out->preparent = out->postparent = target.stat;
    stat_reply_fini(&target);
    return ret < 0 ? ret : (int)MIN(in->size, (uint32_t)INT32_MAX);
}

/* A file that migrates here takes no space. */
static int arbiter_open(struct xlator *xl, struct call *call, const struct open_args *in,
                        struct open_reply *out)
{
    struct open_args args = *in;

    if (dict_get(in->xdata, MIGRATION_SPACE_KEY))
        args.xdata = NULL;
    return fop_open(first_child(xl), call, &args, out);
}

static int arbiter_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    switch (op) {
    case FOP_TRUNCATE:
    case FOP_FTRUNCATE:
    case FOP_FALLOCATE:
    case FOP_DISCARD:
    case FOP_ZEROFILL:
        return skip_change(xl, call, op, args, reply);
    case FOP_READV:
    case FOP_SEEK:
    case FOP_PUT:
        return -ENOSYS;
    default:
        return fop_call(first_child(xl), call, op, args, reply);
    }
}

static const struct option arbiter_options[] = { OPTION_END };

const struct xlator_type xlator_features_arbiter = {
    .name = "features/arbiter",
    .options = arbiter_options,
    .children_min = 1,
    .children_max = 1,
    .fops = { .open = arbiter_open, .writev = arbiter_writev, .copy_file_range = arbiter_copy },
    .any = arbiter_any,
};
