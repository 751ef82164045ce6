/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* FSYNC and FSYNCDIR make an inode durable, whoever changed it. A burst is synced before its dirty
 * mark is cleared, so a clean inode needs nothing special. A dirty one is synced inside a burst,
 * which blames the bricks that are away or have lost their connection, and perhaps their page
 * cache, and demotes the copies that readers do not use. */
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/times.h"
#include "xlators/cluster/replicate/txn.h"

struct sync {
    struct txn txn;
    bool needs_metadata;
};

/* The pre-op has read the marks of the metadata too. They are good until a brick comes or goes. */
static int check_metadata(struct sync *sync, struct replica_burst *burst, struct fd *fd)
{
    const uint64_t epoch = burst->rep->cluster.epoch;
    unsigned dirty_kinds = 0;

    if (burst->epoch != epoch) {
        int ret = sources_find_dirty(burst->rep, fd, &dirty_kinds);
        if (ret == -ENOTCONN || ret == -ENOMEM)
            return ret;
        burst->epoch = epoch;
    }
    sync->needs_metadata |= atomic_exchange(&burst->needs_metadata, false) ||
                            (dirty_kinds & KIND(MARK_METADATA));
    return 0;
}

/* A file's unsynced metadata would need a full fsync next, so this one is made that. */
static int run_with_metadata(struct txn *txn, const struct fsync_args *in, void *reply)
{
    struct claim claim = { .inode = in->fd->inode, .kind = MARK_METADATA };

    if (!burst_join_unsynced(&txn->rep->cluster, &claim))
        return txn_run(txn, FOP_FSYNC, in, reply);
    struct replica_burst *metadata = claim_burst(&claim);
    const uint64_t changes = metadata->changes;
    const struct fsync_args full = { .fd = in->fd, .xdata = in->xdata };
    int ret = txn_run(txn, FOP_FSYNC, &full, reply);
    if (ret >= 0 && shared_sync_covers(metadata, &txn->view, txn->applied))
        metadata->synced = changes;
    burst_leave(&claim);
    return ret;
}

static int run_with_cut(struct txn *txn, const struct fsync_args *in, void *reply)
{
    struct replica_burst *burst = claim_burst(&txn->claim[0]);
    struct cut_step step = range_cuts_begin(burst, in->xdata);
    struct fsync_args with_cut = *in;

    if (step.xdata)
        with_cut.xdata = step.xdata;
    const int ret = run_with_metadata(txn, &with_cut, reply);
    range_cuts_end(burst, &step, ret < 0 ? 0 : txn->applied);
    return ret;
}

static int run_sync(struct txn *txn, enum fop op, const void *args, void *reply)
{
    struct replica_burst *burst = claim_burst(&txn->claim[0]);
    uint64_t changes = burst->changes;
    int ret = 0;

    if (burst->kind != MARK_METADATA)
        ret = check_metadata(container_of(txn, struct sync, txn), burst, fop_subject_fd(op, args));
    if (ret == 0 && burst->kind == MARK_DATA && dict_get(*fop_args_xdata(op, args), SYNC_KEY))
        return 0; /* every brick has just synced after a write (follow_up.c) */
    if (ret == 0)
        ret = burst->kind == MARK_DATA ? run_with_cut(txn, args, reply)
                                       : txn_run(txn, op, args, reply);
    if (ret >= 0)
        burst->synced = changes; /* if a later sync overtook this one, the post-op syncs again */
    return ret;
}

static int sync_burst(struct sync *sync, struct call *call, enum mark_kind kind, enum fop op,
                      const void *args, void *reply)
{
    sync->txn = (struct txn){ .rep = sync->txn.rep, .is_stable = true };
    txn_claim(&sync->txn, fop_subject(op, args), kind, 0, 0);
    return txn_transact(&sync->txn, call, run_sync, op, args, reply);
}

/* Also for fdatasync: features/shard keeps a file's size in an xattr. */
static int sync_metadata(struct sync *sync, struct call *call, enum fop op, struct fd *fd)
{
    struct fsync_reply file = { 0 };
    struct fsyncdir_reply dir = { 0 };
    AUTO(dict) xdata = dict_new();
    const struct fsync_args in = { .fd = fd, .xdata = xdata };
    int ret;

    if (!xdata || dict_set_int(xdata, DURABLE_KEY, 1) < 0)
        return -ENOMEM;
    if (op == FOP_FSYNC)
        ret = sync_burst(sync, call, MARK_METADATA, op, &in, &file);
    else
        ret = sync_burst(sync, call, MARK_METADATA, op, &(struct fsyncdir_args){ .fd = fd }, &dir);
    fsync_reply_fini(&file);
    fsyncdir_reply_fini(&dir);
    return ret == -EROFS ? 0 : ret;
}

/* Whether the file's metadata has unsynced changes in an open burst that all bricks have. */
static bool metadata_needs_plain_sync(struct replicate *rep, struct inode *inode)
{
    struct claim claim = { .inode = inode, .kind = MARK_METADATA };

    if (!burst_join_unsynced(&rep->cluster, &claim))
        return false;
    const bool is_plain = burst_has_equal_copies(claim_burst(&claim));
    burst_leave(&claim);
    return is_plain;
}

/* -EROFS: a read-only volume takes no marks. */
static int sync_contents(struct sync *sync, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    struct replicate *rep = sync->txn.rep;
    struct fd *fd = fop_subject_fd(op, args);
    enum mark_kind kind = op == FOP_FSYNCDIR || fd->is_dir ? MARK_ENTRY : MARK_DATA;
    unsigned dirty_kinds = KIND(kind);

    if (!burst_has_unsynced(rep, fd->inode, kind) &&
        !burst_is_open(&rep->cluster, fd->inode, kind)) {
        int ret = sources_find_dirty(rep, fd, &dirty_kinds);
        if (ret == -ENOTCONN || ret == -ENOMEM)
            return ret;
    }
    sync->needs_metadata = (dirty_kinds & KIND(MARK_METADATA)) &&
                           !burst_is_open(&rep->cluster, fd->inode, MARK_METADATA);
    /* One full sync serves a file with clean data and its metadata. */
    const bool is_for_metadata = !(dirty_kinds & KIND(kind)) && kind == MARK_DATA &&
                                 !((const struct fsync_args *)args)->datasync &&
                                 metadata_needs_plain_sync(rep, fd->inode);
    if ((dirty_kinds & KIND(kind)) || is_for_metadata) {
        int ret = sync_burst(sync, call, is_for_metadata ? MARK_METADATA : kind, op, args, reply);
        if (ret != -EROFS)
            return ret;
        fop_reply_fini(op, reply);
    }
    return replicate_on_all(rep, call, op, args, reply);
}

/* The end of a burst syncs it, or else leaves its changes unsynced. */
static bool is_at_rest(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    return rep->ensure_durability && !burst_has_unsynced(rep, inode, kind) &&
           !burst_is_open(&rep->cluster, inode, kind) &&
           !burst_is_shared(&rep->cluster, inode, kind);
}

int replicate_sync(struct replicate *rep, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct fd *fd = fop_subject_fd(op, args);
    struct replica_inode *state = replica_inode_of(rep, fd->inode);
    struct sync sync = { .txn.rep = rep };

    if (state && dict_get(*fop_args_xdata(op, args), IF_UNSYNCED_KEY)) {
        const bool is_pending = burst_has_unsynced(rep, fd->inode, MARK_ENTRY) ||
                                burst_has_unsynced(rep, fd->inode, MARK_METADATA);
        return is_pending ? -ENOTCONN : fd_take_loss(fd);
    }
    if (state && dict_get(*fop_args_xdata(op, args), BRICKS_SYNCED_KEY) &&
        is_at_rest(rep, fd->inode, MARK_DATA) && is_at_rest(rep, fd->inode, MARK_METADATA))
        return fd_take_loss(fd);
    if (op == FOP_FSYNCDIR || !((const struct fsync_args *)args)->datasync)
        times_settle(rep, fd);
    int ret = state ? sync_contents(&sync, call, op, args, reply) : -ENOMEM;
    if (ret >= 0 && (sync.needs_metadata || burst_has_unsynced(rep, fd->inode, MARK_METADATA)))
        ret = sync_metadata(&sync, call, op, fd);
    return ret < 0 || dict_get(*fop_args_xdata(op, args), ORDERING_KEY) ? ret : fd_take_loss(fd);
}

int sync_exclude_absent(struct replicate *rep, struct fd *fd)
{
    struct txn txn = { .rep = rep };
    unsigned dirty_kinds = 0;

    if (fd->is_dir || burst_is_open(&rep->cluster, fd->inode, MARK_DATA))
        return 0;
    int ret = sources_find_dirty(rep, fd, &dirty_kinds);
    if (ret < 0 || !(dirty_kinds & KIND(MARK_DATA)))
        return ret;
    txn_claim(&txn, fd->inode, MARK_DATA, 0, 0);
    ret = txn_begin(&txn, &(struct call){ 0 });
    txn_end(&txn);
    return ret;
}
