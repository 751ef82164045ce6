/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A large COPY_FILE_RANGE that each brick does by itself, sharing blocks where it can.
 *
 * That is right only if the source is the same on all of them. So the source is locked and marked
 * as for a change, and must turn out to be clean on every brick. The destination then has an
 * ordinary transaction. */
#include "cluster/lock_fence.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/txn.h"

static bool is_everywhere(const struct txn *txn)
{
    const struct replica_burst *burst = claim_burst(&txn->claim[0]);
    const brick_set all = txn->rep->cluster.all;
    const brick_set sources = burst->sources | ~txn->rep->cluster.data_bricks;

    return (txn->view.members & sources & view_alive(&burst->view)) == all && !burst->was_dirty &&
           !burst->may_differ && !burst->has_glusterfs_brick;
}

/* An arbiter reports the requested length as copied, so that must end within the source. */
static uint32_t length_of(const struct replicate *rep, const struct call *call,
                          const struct copy_file_range_args *in)
{
    struct call own = call_clone(call);
    struct stat_reply source = { 0 };

    if (rep->cluster.data_bricks == rep->cluster.all)
        return in->size;
    int ret = fop_stat(rep->cluster.xl->children[0], &own,
                       &(struct stat_args){ .inode = in->in->inode }, &source);
    const uint64_t size = ret < 0 ? 0 : source.stat.size;
    stat_reply_fini(&source);
    return (uint32_t)MIN(in->size, size - MIN(size, in->in_offset));
}

static int clone_run(struct txn *from, struct txn *to, const struct call *call,
                     const struct copy_file_range_args *in, struct copy_file_range_reply *out)
{
    struct copy_file_range_args args = *in;

    args.size = length_of(from->rep, call, in);
    if (args.size == 0 || !is_everywhere(from) || !is_everywhere(to) ||
        !fence_is_clear(&from->view, in->in) || !fence_is_clear(&to->view, in->out))
        return -EOPNOTSUPP;
    claim_burst(&to->claim[0])->append_offset = 0;
    claim_burst(&to->claim[0])->state->is_large = true;
    int ret = txn_run(to, FOP_COPY_FILE_RANGE, &args, out);
    return ret == -ENOTCONN || ret == -EXDEV ? -EOPNOTSUPP : ret; /* it may be repeated */
}

int replicate_clone(struct replicate *rep, struct call *call, const struct copy_file_range_args *in,
                    struct copy_file_range_reply *out)
{
    struct inode *source = in->in->inode, *target = in->out->inode;
    struct txn from = { .rep = rep }, to = { .rep = rep };
    const bool is_source_first = memcmp(&source->gfid, &target->gfid, sizeof(gfid_t)) < 0;

    if (source == target || (in->out->flags & O_DSYNC) ||
        cluster_connected(&rep->cluster) != rep->cluster.all)
        return -EOPNOTSUPP;
    txn_claim(&from, source, MARK_DATA, in->in_offset, in->in_offset + in->size);
    txn_claim(&to, target, MARK_DATA, in->out_offset, in->out_offset + in->size);
    int ret = txn_begin(is_source_first ? &from : &to, call)
                  ?: txn_begin(is_source_first ? &to : &from, call);
    ret = ret < 0 ? -EOPNOTSUPP : clone_run(&from, &to, call, in, out);
    txn_end(&from);
    txn_end(&to);
    if (ret == -EOPNOTSUPP)
        copy_file_range_reply_fini(out);
    return ret;
}
