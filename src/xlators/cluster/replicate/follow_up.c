/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Accounts for the step that bricks run after a WRITE, MKDIR or RMDIR: attributes, or a sync
 * (docs/spec/mortar-compounds.md). It is requested only while all copies are equal, and it counts
 * only if every brick confirms it. Otherwise the caller sends it as an operation of its own. */
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/txn.h"

/* protocol/client has state of an inode that was changed before its brick became a replica, and
 * must see the FSYNC to report a loss. */
static bool has_brick_state(const struct replica_burst *burst)
{
    for_each_brick(i, burst->rep->cluster.all)
        if (slot_get(&burst->inode->slots, burst->rep->cluster.xl->children[i]))
            return true;
    return false;
}

static bool is_settled(const struct txn *txn)
{
    return txn->view.members == txn->rep->cluster.all && !txn->early.is_sent &&
           !txn->view.call.push && burst_has_equal_copies(claim_burst(&txn->claim[0]));
}

/* Without the lock's owner, bricks ignore the step. */
static int write_with_step(struct txn *txn, const struct writev_args *in, const char *key,
                           enum sync_mode mode, struct writev_reply *out)
{
    const struct lkowner *owner = &claim_burst(&txn->claim[0])->view.call.owner;
    AUTO(dict) xdata = dict_copy(in->xdata);
    struct writev_args args = *in;

    if (xdata && (!mode || dict_set_int(xdata, SYNC_KEY, mode) == 0) &&
        dict_set_bytes(xdata, COMPOUND_OWNER_KEY, owner->data, owner->bytes) == 0)
        args.xdata = xdata;
    txn->reply_key = key;
    return txn_run(txn, FOP_WRITEV, &args, out);
}

static int write_and_set(struct txn *txn, const struct writev_args *in, struct writev_reply *out)
{
    const brick_set all = txn->rep->cluster.all;
    struct claim claim = { .inode = in->fd->inode, .kind = MARK_METADATA, .end = UINT64_MAX };
    struct replica_burst *metadata = burst_join_idle(&txn->rep->cluster, &claim)
                                         ? claim_burst(&claim)
                                         : NULL;

    if (!metadata || metadata->sources != all || !burst_has_equal_copies(metadata)) {
        burst_leave(&claim);
        return txn_run(txn, FOP_WRITEV, in, out);
    }
    const int ret = write_with_step(txn, in, CONTENT_KEY, SYNC_NONE, out);
    metadata->changes++;
    if (txn->with_key != all && (txn->with_key || view_alive(&metadata->view) != all)) {
        metadata->may_differ = true;
        burst_retire(&metadata->base);
    }
    burst_leave(&claim);
    return ret;
}

/* `changes` was read before the transaction's own change. */
static void note_synced(struct replica_burst *burst, uint64_t changes)
{
    burst->synced = burst->changes == changes + 1 ? changes + 1 : changes;
}

/* As for an FSYNC, unsynced metadata makes it a full sync. */
static int write_and_sync(struct txn *txn, const struct writev_args *in, enum sync_mode mode,
                          struct writev_reply *out)
{
    struct claim claim = { .inode = in->fd->inode, .kind = MARK_METADATA };
    struct replica_burst *metadata = burst_join_unsynced(&txn->rep->cluster, &claim)
                                         ? claim_burst(&claim)
                                         : NULL;
    const uint64_t changes = claim_burst(&txn->claim[0])->changes;
    const uint64_t metadata_changes = metadata ? metadata->changes : 0;

    const int ret = write_with_step(txn, in, SYNC_KEY, metadata ? SYNC_FULL : mode, out);
    if (ret >= 0 && txn->with_key == txn->rep->cluster.all) {
        note_synced(claim_burst(&txn->claim[0]), changes);
        if (metadata && shared_sync_covers(metadata, &txn->view, txn->with_key))
            metadata->synced = metadata_changes;
    }
    burst_leave(&claim);
    return ret;
}

int follow_up_write(struct txn *txn, const struct writev_args *in, struct writev_reply *out)
{
    struct replica_burst *burst = claim_burst(&txn->claim[0]);
    int64_t mode;

    if (dict_get(in->xdata, CONTENT_KEY) && is_settled(txn))
        return write_and_set(txn, in, out);
    if (dict_get_int(in->xdata, SYNC_KEY, &mode) == 0 && is_settled(txn) &&
        !has_brick_state(burst) && !range_cuts_want_sync(burst))
        return write_and_sync(txn, in, (enum sync_mode)mode, out);
    return txn_run(txn, FOP_WRITEV, in, out);
}

int follow_up_directory(struct txn *txn, enum fop op, const void *args, void *reply)
{
    struct claim *parent = txn->claim;

    while (parent->inode != fop_subject(op, args))
        parent++;
    const uint64_t changes = claim_burst(parent)->changes;
    txn->reply_key = SYNC_KEY;
    const int ret = txn_run(txn, op, args, reply);
    if (ret >= 0 && txn->with_key == txn->rep->cluster.all)
        note_synced(claim_burst(parent), changes);
    return ret;
}
