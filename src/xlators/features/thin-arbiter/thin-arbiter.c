/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/thin-arbiter: the tie-breaker of two replicas (spec/disk.md 3.9). Each replica set has
 * one empty file here, whose pending xattrs say which of its bricks is stale.
 * Promises: at most one brick of a set is blamed; an xattrop that would blame a second one fails
 *           with EINVAL and changes nothing. An accepted one is on disk before the reply.
 * Keeps:    nothing in memory.
 * Locks:    one fmutex around the check and the update. Updates happen only when a brick fails or
 *           has been healed. */
#include <endian.h>
#include <errno.h>
#include <string.h>

#include "core/sync.h"
#include "fop/cluster_keys.h"
#include "graph/fop_call.h"

enum {
    PENDING_WORDS = 3,
    ADD_ARRAY = 0
};

struct thin_arbiter {
    struct fmutex mutex;
};

static uint32_t word_at(const struct dict_value *value, size_t index)
{
    uint32_t word = 0;

    if (value && value->data && value->bytes >= (index + 1) * sizeof(word))
        memcpy(&word, (const char *)value->data + index * sizeof(word), sizeof(word));
    return be32toh(word);
}

static bool is_blamed(const char *key, const struct dict *stored, const struct dict *deltas)
{
    if (strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0 ||
        strcmp(key, MARKS_PREFIX "dirty") == 0)
        return false;
    for (size_t i = 0; i < PENDING_WORDS; i++)
        if (word_at(dict_get(stored, key), i) + word_at(dict_get(deltas, key), i) != 0)
            return true;
    return false;
}

/* How many bricks are blamed once the deltas are added. */
static unsigned blamed_count(const struct dict *stored, const struct dict *deltas)
{
    const struct dict_value *value;
    const char *key;
    unsigned count = 0;

    for (uint32_t i = 0; (key = dict_at(stored, i, &value)) != NULL; i++)
        count += is_blamed(key, stored, deltas);
    for (uint32_t i = 0; (key = dict_at(deltas, i, &value)) != NULL; i++)
        count += !dict_get(stored, key) && is_blamed(key, stored, deltas);
    return count;
}

static int check_blame(struct xlator *xl, struct call *call, const struct xattrop_args *in)
{
    const struct getxattr_args all = { .inode = in->inode };
    struct getxattr_reply stored = { 0 };
    int ret = fop_getxattr(first_child(xl), call, &all, &stored);

    if (ret >= 0)
        ret = in->op == ADD_ARRAY && blamed_count(stored.dict, in->dict) <= 1 ? 0 : -EINVAL;
    getxattr_reply_fini(&stored);
    return ret;
}

static int thin_arbiter_xattrop(struct xlator *xl, struct call *call, const struct xattrop_args *in,
                                struct xattrop_reply *out)
{
    struct thin_arbiter *arbiter = xl->state;
    AUTO(dict) xdata = dict_copy(in->xdata);
    struct xattrop_args durable = *in;

    if (!xdata || dict_set_int(xdata, DURABLE_KEY, 1) < 0)
        return -ENOMEM;
    durable.xdata = xdata;
    FLOCK(&arbiter->mutex);
    int ret = check_blame(xl, call, in);
    return ret < 0 ? ret : fop_xattrop(first_child(xl), call, &durable, out);
}

static int thin_arbiter_fxattrop(struct xlator *xl, struct call *call,
                                 const struct fxattrop_args *in, struct fxattrop_reply *out)
{
    const struct xattrop_args args = {
        .inode = in->fd->inode,
        .op = in->op,
        .dict = in->dict,
        .xdata = in->xdata,
    };
    struct xattrop_reply reply = { 0 };
    int ret = thin_arbiter_xattrop(xl, call, &args, &reply);

    out->dict = TAKE(reply.dict);
    out->xdata = TAKE(reply.xdata);
    return ret;
}

static int thin_arbiter_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                            void *reply)
{
    if (fop_info[op].class_ == CLASS_DATA || fop_info[op].modifies == MODIFIES_DATA)
        return -EINVAL;
    return fop_call(first_child(xl), call, op, args, reply);
}

static int thin_arbiter_init(struct xlator *xl)
{
    struct thin_arbiter *arbiter = xl->state;

    fmutex_init(&arbiter->mutex);
    return 0;
}

static void thin_arbiter_fini(struct xlator *xl)
{
    struct thin_arbiter *arbiter = xl->state;

    fmutex_fini(&arbiter->mutex);
}

static const struct option thin_arbiter_options[] = { OPTION_END };

const struct xlator_type xlator_features_thin_arbiter = {
    .name = "features/thin-arbiter",
    .state_size = sizeof(struct thin_arbiter),
    .options = thin_arbiter_options,
    .children_min = 1,
    .children_max = 1,
    .init = thin_arbiter_init,
    .fini = thin_arbiter_fini,
    .fops = { .xattrop = thin_arbiter_xattrop, .fxattrop = thin_arbiter_fxattrop },
    .any = thin_arbiter_any,
};
