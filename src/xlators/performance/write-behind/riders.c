/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/performance/write-behind/riders.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "fop/content.h"

struct riders *riders_new(void)
{
    struct riders *riders = calloc(1, sizeof(*riders));

    return riders ? riders_ref(riders) : NULL;
}

struct riders *riders_ref(struct riders *riders)
{
    riders->refs++;
    return riders;
}

void riders_unref(struct riders *riders)
{
    if (riders && --riders->refs == 0)
        free(riders);
}

void attributes_apply(struct iatt *stat, const struct attributes *from)
{
    if (from->valid & VALID_MODE)
        stat->mode = (stat->mode & S_IFMT) | (from->stat.mode & ALLPERMS);
    if (from->valid & VALID_UID)
        stat->uid = from->stat.uid;
    if (from->valid & VALID_GID)
        stat->gid = from->stat.gid;
    if (from->valid & VALID_ATIME)
        stat->atime = from->stat.atime;
    if (from->valid & VALID_MTIME)
        stat->mtime = from->stat.mtime;
}

void attributes_merge(struct attributes *to, const struct attributes *from)
{
    attributes_apply(&to->stat, from);
    to->valid |= from->valid;
}

struct dict *riders_request(const struct riders *riders)
{
    if (!riders || !(riders->sync || riders->held.valid || riders->wanted.valid))
        return NULL;
    const struct attributes *set = riders->wanted.valid ? &riders->wanted : &riders->held;
    const struct content content = { .stat = set->stat, .valid = set->valid };
    AUTO(dict) xdata = dict_new();

    assert(!riders->sync || !set->valid);
    if (!xdata || (riders->sync ? dict_set_int(xdata, SYNC_KEY, riders->sync)
                                : content_put(xdata, &content)) < 0)
        return NULL;
    return TAKE(xdata);
}

static void deliver(struct riders *riders, const struct iatt *result)
{
    riders->result = *result;
    riders->is_delivered = true;
}

void riders_note_reply(struct riders *riders, const struct writev_reply *out)
{
    if (riders && dict_get(out->xdata, riders->sync ? SYNC_KEY : CONTENT_KEY))
        deliver(riders, &out->poststat);
}

static int attributes_send(struct xlator *child, struct call call, struct fd *fd,
                           const struct attributes *set, struct iatt *ret_stat)
{
    const struct fsetattr_args in = { .fd = fd, .stat = set->stat, .valid = set->valid };
    struct fsetattr_reply out = { 0 };
    const int ret = fop_fsetattr(child, &call, &in, &out);

    *ret_stat = out.poststat;
    fsetattr_reply_fini(&out);
    return MIN(ret, 0);
}

int riders_finish(struct riders *riders, struct xlator *child, const struct call *call,
                  struct fd *fd)
{
    struct iatt result;

    if (!riders || riders->is_delivered)
        return 0;
    if (riders->wanted.valid && attributes_send(child, *call, fd, &riders->wanted, &result) == 0) {
        deliver(riders, &result);
        return 0;
    }
    return riders->held.valid ? attributes_send(child, *call, fd, &riders->held, &result) : 0;
}
