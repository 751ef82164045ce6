/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A large COPY_FILE_RANGE that each brick does by itself, sharing blocks where it can.
 *
 * That is right only if the source is the same on all of them. So the source is locked and marked
 * as for a change, and must turn out to be clean on every brick. The destination then has an
 * ordinary transaction. A set with an arbiter is excluded: it cannot tell how much is copied. */
#include "cluster/held_locks.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/txn.h"

static bool is_everywhere(const struct txn *txn)
{
    const struct replica_burst *burst = claim_burst(&txn->claim[0]);
    const brick_set all = txn->rep->cluster.all;

    return (txn->view.members & burst->sources & view_alive(&burst->view)) == all &&
           !burst->was_dirty && !burst->may_differ && !burst->has_glusterfs_brick;
}

static int clone_run(struct txn *from, struct txn *to, const struct copy_file_range_args *in,
                     struct copy_file_range_reply *out)
{
    if (!is_everywhere(from) || !is_everywhere(to) || !fence_is_clear(&from->view, in->in) ||
        !fence_is_clear(&to->view, in->out))
        return -EOPNOTSUPP;
    claim_burst(&to->claim[0])->append_offset = 0;
    claim_burst(&to->claim[0])->state->is_large = true;
    int ret = txn_run(to, FOP_COPY_FILE_RANGE, in, out);
    return ret == -ENOTCONN || ret == -EXDEV ? -EOPNOTSUPP : ret; /* it may be repeated */
}

int replicate_clone(struct replicate *rep, struct call *call, const struct copy_file_range_args *in,
                    struct copy_file_range_reply *out)
{
    struct inode *source = in->in->inode, *target = in->out->inode;
    struct txn from = { .rep = rep }, to = { .rep = rep };
    const bool is_source_first = memcmp(&source->gfid, &target->gfid, sizeof(gfid_t)) < 0;

    if (source == target || (in->out->flags & O_DSYNC) ||
        cluster_connected(&rep->cluster) != rep->cluster.all ||
        rep->cluster.data_bricks != rep->cluster.all)
        return -EOPNOTSUPP;
    txn_claim(&from, source, MARK_DATA, in->in_offset, in->in_offset + in->size);
    txn_claim(&to, target, MARK_DATA, in->out_offset, in->out_offset + in->size);
    int ret = txn_begin(is_source_first ? &from : &to, call)
                  ?: txn_begin(is_source_first ? &to : &from, call);
    ret = ret < 0 ? -EOPNOTSUPP : clone_run(&from, &to, in, out);
    txn_end(&from);
    txn_end(&to);
    if (ret == -EOPNOTSUPP)
        copy_file_range_reply_fini(out);
    return ret;
}
