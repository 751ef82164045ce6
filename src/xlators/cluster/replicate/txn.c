/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/txn.h"

#include <fcntl.h>

#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/operations.h"

void txn_claim(struct txn *txn, struct inode *inode, enum mark_kind kind, uint64_t start,
               uint64_t end)
{
    struct claim *claim = txn->claim, *last = txn->claim + txn->count;

    while (claim < last && memcmp(&claim->inode->gfid, &inode->gfid, sizeof(gfid_t)) < 0)
        claim++;
    if (claim < last && claim->inode == inode) {
        claim->start = MIN(claim->start, start);
        claim->end = MAX(claim->end, end);
        return;
    }
    assert(txn->count < TXN_CLAIMS_MAX);
    memmove(claim + 1, claim, (size_t)(last - claim) * sizeof(*claim));
    *claim = (struct claim){ .inode = inode, .kind = kind, .start = start, .end = end };
    txn->count++;
}

void txn_end(struct txn *txn)
{
    for (unsigned i = 0; i < txn->count; i++)
        burst_leave(&txn->claim[i]);
    fanout_free(TAKE(txn->early.replies));
    txn->early.is_sent = false;
}

static bool is_viable(const struct txn *txn, replica_set survivors)
{
    for (unsigned i = 0; i < txn->count; i++)
        if (!changelog_is_viable(txn->claim[i].burst, survivors))
            return false;
    return true;
}

static void retire_bursts(struct txn *txn, bool may_differ)
{
    for (unsigned i = 0; i < txn->count; i++) {
        if (may_differ)
            txn->claim[i].burst->may_differ = true;
        burst_retire(txn->claim[i].burst);
    }
}

int txn_settle(struct txn *txn, replica_set survivors)
{
    txn->view.members &= survivors;
    int ret = is_viable(txn, txn->view.members) ? 0 : -ENOTCONN;

    for (unsigned i = 0; i < txn->count && ret == 0; i++)
        ret = changelog_settle(txn->claim[i].burst, txn->view.members);
    if (ret < 0)
        retire_bursts(txn, false);
    return ret;
}

static int join_bursts(struct txn *txn, const struct call *call)
{
    int ret = replica_await_quorum(txn->rep);

    for (unsigned i = 0; i < txn->count && ret == 0; i++)
        ret = burst_join(txn->rep, &txn->claim[i]);
    if (ret < 0)
        return ret;
    txn->view = replica_view_of(txn->rep, call);
    txn->view.essential = txn->rep->all;
    replica_set locked = txn->rep->all;
    for (unsigned i = 0; i < txn->count; i++) {
        const struct burst *burst = txn->claim[i].burst;
        locked &= burst->active & replica_view_alive(&burst->view);
        txn->view.essential &= burst->sources;
    }
    return txn_settle(txn, locked);
}

static bool restore_inodes(struct txn *txn)
{
    bool is_restored = false;

    for (unsigned i = 0; i < txn->count; i++)
        is_restored |= names_restore(txn->rep, txn->claim[i].inode);
    return is_restored;
}

int txn_begin(struct txn *txn, const struct call *call)
{
    uint64_t until_ns = 0;
    bool is_restored = false;

    for (;;) {
        int ret = join_bursts(txn, call);
        if (ret == 0)
            return 0;
        txn_end(txn);
        if (replica_is_absent(ret) && !is_restored && restore_inodes(txn))
            is_restored = true;
        else if (ret != -ENOTCONN || !replica_may_retry(txn->rep, &until_ns))
            return ret;
    }
}

/* A brick that lost an application's lock refuses that descriptor for good. While a quorum still
 * holds the lock, the brick is kept up to date through an anonymous descriptor. */
static void retry_anonymously(struct txn *txn, struct fanout *fan, enum fop op, const void *args)
{
    replica_set refusing = replica_failed_with(fan, -EBADFD);
    struct inode *const no_inodes[3] = { 0 };
    union fop_args again;

    if (!refusing || op == FOP_CREATE || !fop_subject_fd(op, args) ||
        !replica_is_quorum(txn->rep, replica_succeeded(fan)))
        return;
    AUTO(fd) fd = fd_anonymous(fop_subject(op, args));
    if (!fd)
        return;
    memcpy(&again, args, fop_info[op].args_size);
    fop_bind(op, &again, no_inodes, (struct fd *[2]){ fd });
    if (op == FOP_WRITEV)
        again.writev.flags |= fop_subject_fd(op, args)->flags & O_SYNC;
    for_each_replica(i, refusing)
        fanout_start(fan, i, fan->leg[i].child, op, &again);
    fanout_wait(fan);
}

/* The largest result that a viable set of bricks reached; only short writes make results differ.
 * Negative if there is no such set. */
static int best_result(const struct txn *txn, const struct fanout *fan, replica_set *ret_survivors)
{
    int best = -1;

    for_each_replica(i, txn->applied) {
        replica_set reached = 0;
        for_each_replica(j, txn->applied)
            if (fan->leg[j].op != FOP_WRITEV || fan->leg[j].ret >= fan->leg[i].ret)
                reached |= REPLICA(j);
        if (fan->leg[i].ret > best && is_viable(txn, reached)) {
            best = fan->leg[i].ret;
            *ret_survivors = reached;
        }
    }
    return best;
}

/* An arbiter accepts every data change without storing it. */
static replica_set storing_bricks(const struct txn *txn)
{
    return txn->claim[0].kind == MARK_DATA ? txn->rep->data_bricks : txn->rep->all;
}

/* Nobody is blamed for an operation that failed. If it may have changed a copy, dirty stays. */
static int fail(struct txn *txn, struct fanout *fan, enum fop op, void *reply)
{
    replica_set lost = replica_failed_with(fan, -ENOTCONN);
    replica_set sources = txn->view.essential & txn->view.members;
    int error = replica_error(fan, sources && !(sources & txn->applied) ? sources : txn->rep->all);
    bool is_partial = error == -EIO ||
                      (error == -ENOSPC && (op == FOP_FALLOCATE || op == FOP_ZEROFILL));

    if (lost || is_partial || (txn->applied & storing_bricks(txn)))
        retire_bursts(txn, true);
    if (error == -ENOTCONN)
        return error;
    return fanout_take(fan, replica_first(replica_failed_with(fan, error)), reply);
}

static void compare_replies(struct txn *txn, const struct fanout *fan, enum fop op, unsigned chosen)
{
    struct iatt *(*stat_of)(enum fop, const void *) = txn->claim[0].kind == MARK_ENTRY
                                                          ? fop_reply_stat
                                                          : fop_reply_poststat;
    const struct iatt *stat = stat_of(op, &fan->leg[chosen].reply);
    replica_set data_bricks = txn->rep->data_bricks;
    bool is_file = stat && S_ISREG(stat->mode);

    txn->sizes_differ = is_file && replica_count(txn->applied & data_bricks) < 2;
    for_each_replica(i, txn->applied) {
        const union fop_reply *reply = &fan->leg[i].reply;
        int64_t count = 0;
        if (dict_get_int(*fop_reply_xdata(op, reply), "glusterfs.inodelk-count", &count) == 0)
            txn->lock_count = MAX(txn->lock_count, count);
        if (is_file && (data_bricks & REPLICA(i)) && stat_of(op, reply)->size != stat->size)
            txn->sizes_differ = true;
    }
}

int txn_run(struct txn *txn, enum fop op, const void *args, void *reply)
{
    AUTO(fanout) fan = TAKE(txn->early.replies);
    replica_set survivors = 0;

    if (fan)
        txn->claim[0].burst->is_ahead = false; /* judged below like any other write */
    else
        fan = replica_fanout(&txn->view, txn->view.members, op, args);
    if (txn->created.burst)
        burst_adopt(&txn->created, fan);
    if (!fan)
        return -ENOMEM;
    retry_anonymously(txn, fan, op, args);
    txn->applied = replica_succeeded(fan);
    int result = best_result(txn, fan, &survivors);
    if (result < 0)
        return fail(txn, fan, op, reply);

    int ret = txn_settle(txn, survivors);
    if (ret < 0) {
        retire_bursts(txn, true);
        return ret;
    }
    for_each_replica(i, survivors & storing_bricks(txn))
        if (fan->leg[i].ret > result)
            retire_bursts(txn, true);
    for (unsigned i = 0; i < txn->count && !txn->is_stable; i++)
        txn->claim[i].burst->changes++;

    if (survivors & txn->view.essential)
        survivors &= txn->view.essential;
    unsigned chosen = sources_choose(txn->rep, &txn->claim[0].inode->gfid, survivors);
    compare_replies(txn, fan, op, chosen);
    fanout_take(fan, chosen, reply);
    return result;
}
