/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file must be open on disk before its first change. That change has to wait for some sync of
 * its own anyway, so the file is opened with that one. */
#include <errno.h>

#include "fop/cluster_keys.h"
#include "xlators/features/bitrot/bitrot.h"

static int early_open(struct file *file, void *unused)
{
    (void)unused;
    return file->state->wrong_size || file->state->anchor.covered == 0 ? -EAGAIN
                                                                       : anchor_open(file, false);
}

static bool marks_data_dirty(const struct xattrop_args *in)
{
    const struct dict_value *dirty = dict_get(in->dict, MARKS_DIRTY_XATTR);
    int32_t delta = 0;

    if (dirty && dirty->data && dirty->bytes >= sizeof(delta))
        memcpy(&delta, dirty->data, sizeof(delta));
    return be32toh((uint32_t)delta) == 1;
}

/* A replica's pre-op is synced, or else COMMIT_MARKS follows. features/index sends it from a
 * worker, which must not wait for a lock. */
int bitrot_xattrop(struct xlator *xl, struct call *call, const struct xattrop_args *in,
                   struct xattrop_reply *out)
{
    struct file file = { .bitrot = xl->state, .inode = in->inode };
    uint64_t opening = 0;

    if (marks_data_dirty(in) && file_try_enter(&file) && !file_is_open(file.state) &&
        file_work(&file, early_open, NULL) == 0 && dict_get(in->xdata, DURABLE_KEY))
        opening = file.state->openings;
    file_leave(&file);
    const int ret = fop_xattrop(first_child(xl), call, in, out);
    if (ret >= 0 && opening)
        atomic_compare_exchange_strong(&file.state->durable_opening,
                                       &(uint64_t){ MIN(file.state->durable_opening, opening) },
                                       opening);
    if (ret >= 0)
        reply_correct(xl->state, FOP_XATTROP, out, false);
    return ret;
}

struct commit {
    struct sums_home *home;
    int ret;
};

static void commit_hop(void *arg)
{
    struct commit *commit = arg;

    commit->ret = journal_commit(commit->home);
}

int commit_serve(struct bitrot *bitrot)
{
    struct commit commit = { &bitrot->home, -EOPNOTSUPP };

    if (bitrot->home.commits_in_order)
        hop(pool_data(), commit_hop, &commit);
    return commit.ret;
}

static int durable_open(struct file *file, void *unused)
{
    return early_open(file, unused) ?: anchor_open(file, true);
}

int open_serve(struct bitrot *bitrot, const struct ipc_args *in)
{
    struct bitrot_span span;

    if (bitrot_span_get(in->xdata, &span) < 0)
        return -EINVAL;
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &span.gfid);
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    const int ret = inode ? file_enter(&file, NO_BLOCK) : -ENOMEM;
    if (ret < 0 || !file.state->has_anchor || file_is_open(file.state))
        return ret;
    return file_work(&file, durable_open, NULL);
}
