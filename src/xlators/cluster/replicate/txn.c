/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/txn.h"

#include <fcntl.h>

#include "cluster/links.h"
#include "cluster/lock_fence.h"
#include "cluster/sideline.h"
#include "cluster/unanimous.h"
#include "fop/fop_codec.h"
#include "fop/write_flags.h"
#include "xlators/cluster/replicate/batch.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/times.h"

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
    for (struct claim *claim = txn->claim; claim < txn->claim + txn->count; claim++)
        (claim->burst && claim->is_partial ? part_leave : burst_leave)(claim);
    txn->early.is_in_doubt |= txn->early.replies != NULL;
    fanout_free(TAKE(txn->early.replies));
    txn->early.is_sent = false;
}

static bool is_viable(const struct txn *txn, brick_set survivors)
{
    for (unsigned i = 0; i < txn->count; i++)
        if (!blame_has_quorum(claim_burst(&txn->claim[i]), survivors))
            return false;
    return true;
}

static void retire_bursts(struct txn *txn, bool may_differ)
{
    for (unsigned i = 0; i < txn->count; i++) {
        if (may_differ)
            claim_burst(&txn->claim[i])->may_differ = true;
        burst_retire(&claim_burst(&txn->claim[i])->base);
    }
}

/* A directory that the operation has removed cannot carry marks. Its parent's cover it. */
static bool is_removed(const struct txn *txn, unsigned claim)
{
    return txn->applied && txn->claim[claim].inode == txn->victim;
}

int txn_settle(struct txn *txn, brick_set survivors)
{
    txn->view.members &= survivors;
    int ret = is_viable(txn, txn->view.members) ? 0 : -ENOTCONN;

    for (unsigned i = 0; i < txn->count && ret == 0; i++)
        if (!is_removed(txn, i))
            ret = blame_all_but(claim_burst(&txn->claim[i]), txn->view.members);
    if (ret < 0)
        retire_bursts(txn, false);
    return ret;
}

static void mark_renew(struct replica_burst *burst)
{
    struct marks marks;

    if (burst->has_lost_mark && atomic_exchange(&burst->has_lost_mark, false) &&
        marks_add(&burst->view, burst->marked, burst->inode,
                  &(struct mark_delta){ .dirty[MARK_ENTRY] = 1 }, &marks) < 0 &&
        !marks.known)
        burst->has_lost_mark = true;
}

static int join_bursts(struct txn *txn, const struct call *call)
{
    int ret = cluster_await_quorum(&txn->rep->cluster);

    for (unsigned i = 0; i < txn->count && ret == 0; i++)
        ret = burst_join(&txn->rep->cluster, &txn->claim[i]);
    if (ret < 0)
        return ret;
    txn->applied = txn->to_revoke = txn->with_key = 0;
    txn->view = view_connected(&txn->rep->cluster, call);
    txn->view.essential = txn->rep->cluster.all;
    brick_set locked = txn->rep->cluster.all;
    for (unsigned i = 0; i < txn->count; i++) {
        struct replica_burst *burst = claim_burst(&txn->claim[i]);
        mark_renew(burst);
        locked &= burst->active & view_alive(&burst->view);
        txn->view.essential &= burst->sources;
        txn->view.spare |= burst->view.spare;
    }
    ret = txn_settle(txn, locked);
    if (ret < 0 || !txn->view.spare || sideline_has_consent(&txn->rep->cluster, txn->view.spare))
        return ret;
    retire_bursts(txn, false);
    return -ENOTCONN;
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
        if (error_is_absent(ret) && !is_restored && restore_inodes(txn))
            is_restored = true;
        else if (ret != -ENOTCONN || !cluster_may_retry(&txn->rep->cluster, &until_ns))
            return ret;
    }
}

static bool may_be_short(enum fop op)
{
    return op == FOP_WRITEV || op == FOP_COPY_FILE_RANGE;
}

/* A brick that lost an application's lock refuses that descriptor for good. While a quorum still
 * holds the lock, the brick is kept up to date through an anonymous descriptor. */
static void retry_anonymously(struct txn *txn, struct fanout *fan, enum fop op, const void *args)
{
    brick_set refusing = legs_failed_with(fan, -EBADFD);
    struct inode *const no_inodes[3] = { 0 };
    union fop_args again;

    if (!refusing || op == FOP_CREATE || op == FOP_COPY_FILE_RANGE || !fop_subject_fd(op, args) ||
        !cluster_is_quorum(&txn->rep->cluster, legs_succeeded(fan)))
        return;
    AUTO(fd) fd = fd_anonymous(fop_subject(op, args));
    if (!fd)
        return;
    memcpy(&again, args, fop_info[op].args_size);
    fop_bind(op, &again, no_inodes, (struct fd *[2]){ fd });
    if (op == FOP_WRITEV)
        again.writev.flags |= fop_subject_fd(op, args)->flags & O_SYNC;
    for_each_brick(i, refusing)
        fanout_start(fan, i, fan->leg[i].child, op, &again);
    fanout_wait(fan);
}

/* The largest result that a viable set of bricks reached; only short writes make results differ.
 * Negative if there is no such set. */
static int best_result(const struct txn *txn, const struct fanout *fan, brick_set *ret_survivors)
{
    int best = -1;

    for_each_brick(i, txn->applied) {
        brick_set reached = 0;
        for_each_brick(j, txn->applied)
            if (!may_be_short(fan->leg[j].op) || fan->leg[j].ret >= fan->leg[i].ret)
                reached |= BRICK_BIT(j);
        if (fan->leg[i].ret > best && is_viable(txn, reached)) {
            best = fan->leg[i].ret;
            *ret_survivors = reached;
        }
    }
    return best;
}

static brick_set storing_bricks(const struct txn *txn)
{
    return marks_storing(txn->rep, txn->claim[0].kind);
}

/* Whether a brick that replies so has certainly done nothing, and is in good order. */
static bool is_refusal(enum fop op, int error)
{
    if (error == -ENOSPC)
        return op != FOP_FALLOCATE && op != FOP_ZEROFILL && op != FOP_COPY_FILE_RANGE;
    return error < 0 && error != -ENOTCONN && error != -EIO && error != -EUCLEAN &&
           error != -EBADMSG && error != -EROFS && error != -ENOMEM && error != -ERESTART;
}

static brick_set refusing_of(const struct txn *txn, const struct fanout *fan, enum fop op)
{
    brick_set refusing = 0;

    for_each_brick(i, txn->view.members)
        if (fan->leg[i].child && is_refusal(op, fan->leg[i].ret))
            refusing |= BRICK_BIT(i);
    return refusing;
}

static int demote(struct txn *txn, brick_set losers)
{
    int ret = 0;

    for (unsigned i = 0; i < txn->count && ret == 0; i++)
        if (!is_removed(txn, i))
            ret = blame_demote(claim_burst(&txn->claim[i]), losers);
    return ret;
}

void txn_revoke(struct txn *txn)
{
    if (txn->to_revoke)
        (void)demote(txn, txn->to_revoke); /* it fails only if quorum is lost */
    txn->to_revoke = 0;
}

static bool creates_name(enum fop op)
{
    return op == FOP_CREATE || op == FOP_MKDIR || op == FOP_MKNOD || op == FOP_SYMLINK ||
           op == FOP_LINK;
}

/* A brick also replies EIO if distribute's layout of the parent differs, and has done nothing. */
static brick_set layout_refusing(const struct fanout *fan, enum fop op)
{
    brick_set refusing = 0;

    for_each_brick(i, legs_failed_with(fan, -EIO))
        if (dict_get(*fop_reply_xdata(op, &fan->leg[i].reply), "glusterfs.preop.check.failed"))
            refusing |= BRICK_BIT(i);
    return refusing;
}

/* A change of the layout reaches the bricks at different times, so a quorum's check counts. */
static void retry_unchecked(const struct txn *txn, struct fanout *fan, enum fop op,
                            const void *args)
{
    const brick_set refusing = layout_refusing(fan, op);
    static const char *const checks[] = { "glusterfs.preop.parent.key", PARENT_LAYOUT_KEY, NULL };

    if (refusing && is_viable(txn, legs_succeeded(fan)))
        view_fanout_without(&txn->view, fan, refusing, op, args, checks);
}

/* If the operation may have changed a copy, dirty stays. If a source has refused it, the copies
 * that were changed or may have been lose to that source. */
static int fail(struct txn *txn, struct fanout *fan, brick_set judges, enum fop op, void *reply)
{
    const brick_set lost = legs_failed_with(fan, -ENOTCONN);
    const brick_set refusing = refusing_of(txn, fan, op);
    const brick_set changed = txn->applied & storing_bricks(txn);
    int error = legs_error(fan, judges & ~txn->applied & ~lost ? judges : txn->rep->cluster.all);
    bool is_partial = (error == -EIO && layout_refusing(fan, op) != legs_failed_with(fan, -EIO)) ||
                      (error == -ENOSPC && !is_refusal(op, error));

    if (lost || is_partial || changed)
        retire_bursts(txn, true);
    if (lost && error != -ENOTCONN &&
        (!is_viable(txn, refusing) || txn_settle(txn, txn->view.members & ~lost) < 0))
        return -ENOTCONN;
    if (error == -ENOTCONN || (error == -ERESTART && txn->applied))
        return -ENOTCONN;
    if (refusing & txn->view.essential)
        txn->to_revoke = changed;
    if (!creates_name(op))
        txn_revoke(txn);
    return fanout_take(fan, bricks_first(legs_failed_with(fan, error)), reply);
}

/* The bricks whose reply decides whether the operation is allowed. A stale one may not know that a
 * directory has entries, that an xattr exists or that a mode has changed. */
static brick_set judges_of(const struct txn *txn, enum fop op)
{
    const brick_set members = txn->view.members;
    brick_set judges = members;

    for (unsigned i = 0; i < txn->count; i++)
        if (txn->claim[i].inode == txn->victim)
            judges &= claim_burst(&txn->claim[i])->sources;
    if (judges & txn->view.essential)
        judges &= txn->view.essential;
    if (txn->claim[0].kind == MARK_DATA && op != FOP_TRUNCATE)
        return judges;
    for (unsigned i = 0; i < txn->count; i++)
        if (judges & claim_burst(&txn->claim[i])->judges)
            judges &= claim_burst(&txn->claim[i])->judges;
    return judges;
}

/* Stale bricks get the operation only after a judge has accepted it. Those through a descriptor
 * that change data, and syncs, depend on nothing that a stale brick could lack. */
static struct fanout *dispatch(struct txn *txn, brick_set judges, enum fop op, const void *args)
{
    const brick_set members = txn->view.members;

    if ((txn->claim[0].kind == MARK_DATA && op != FOP_TRUNCATE) || op == FOP_FSYNC ||
        op == FOP_FSYNCDIR || op == FOP_XATTROP || op == FOP_FXATTROP)
        judges = members;
    if (op == FOP_WRITEV && judges == members)
        return batch_fanout(claim_burst(&txn->claim[0]), &txn->view, args);
    struct fanout *fan = view_fanout(&txn->view, judges, op, args);
    if (judges != members && (legs_succeeded(fan) & (judges & storing_bricks(txn) ?: judges)))
        view_fanout_more(&txn->view, fan, members & ~judges, op, args);
    return fan;
}

/* Every judge has applied the operation, but the quorum needs a stale brick that refused it. The
 * change cannot be taken back, and that brick is no source anyway: it only has to record that.
 * Not so for a link: a quorum without it would delete the file together with its other name. */
static int excuse_stale(struct txn *txn, const struct fanout *fan, brick_set judges, enum fop op,
                        brick_set *ret_survivors)
{
    const brick_set excused = refusing_of(txn, fan, op) & ~legs_failed_with(fan, -EBADFD);

    if (op == FOP_LINK || (judges & ~txn->applied) || !(judges & txn->view.essential) || !excused ||
        !is_viable(txn, txn->applied | excused))
        return -1;
    const int result = fan->leg[bricks_first(judges)].ret;
    for_each_brick(i, txn->applied & storing_bricks(txn))
        if (may_be_short(op) && fan->leg[i].ret != result)
            return -1;
    if (demote(txn, excused) < 0)
        return -1;
    *ret_survivors = txn->applied | excused;
    return result;
}

/* A brick that stays would undo a removal that it has missed, but not a creation. */
static bool needs_spare(const struct txn *txn, const struct fanout *fan, brick_set judges,
                        enum fop op)
{
    brick_set faulty = legs_failed_with(fan, -ENOTCONN);

    if (creates_name(op))
        faulty |= legs_failed_with(fan, -ENOSPC) | legs_failed_with(fan, -EROFS) |
                  legs_failed_with(fan, -EIO);
    else if (op != FOP_UNLINK && op != FOP_RMDIR && op != FOP_RENAME)
        return false;
    return txn->view.spare && (txn->applied & judges & txn->view.essential) &&
           bricks_within(txn->view.members, txn->applied | faulty);
}

/* A LINK locks only its new name, so the removal of the file's last name can overtake it on some
 * bricks. Those that lack the file because they are behind are blamed for it, and need it first
 * only if the others are no quorum. */
static bool is_contested(const struct txn *txn, const struct fanout *fan, enum fop op,
                         const void *args)
{
    const brick_set lacking = legs_absent(fan);
    struct marks marks;

    if (op != FOP_LINK || !txn->may_retract || !txn->applied || !lacking)
        return false;
    if (!is_viable(txn, txn->applied) && is_viable(txn, txn->applied | lacking))
        return true;
    if ((txn->applied | lacking) != txn->view.members || (lacking & txn->rep->cluster.unfilled))
        return false;
    return marks_add(&claim_burst(&txn->claim[0])->view, txn->applied,
                     ((const struct link_args *)args)->inode, &(struct mark_delta){ 0 },
                     &marks) == 0 &&
           !(marks_blamed(&marks, MARK_METADATA) & lacking);
}

/* After a short write: a brick that wrote more has bytes that the caller will hear were refused. */
static void revoke_surplus(struct txn *txn, const struct fanout *fan, brick_set set, int result)
{
    for_each_brick(i, set)
        txn->to_revoke |= fan->leg[i].ret > result ? BRICK_BIT(i) : 0;
    if (!txn->to_revoke)
        return;
    retire_bursts(txn, true);
    if (!(set & txn->view.essential & ~txn->to_revoke))
        txn->to_revoke = 0;
    txn_revoke(txn);
}

static void compare_replies(struct txn *txn, const struct fanout *fan, enum fop op, unsigned chosen)
{
    struct iatt *(*stat_of)(enum fop, const void *) = txn->claim[0].kind == MARK_ENTRY
                                                          ? fop_reply_stat
                                                          : fop_reply_poststat;
    const struct iatt *stat = stat_of(op, &fan->leg[chosen].reply);
    brick_set data_bricks = txn->rep->cluster.data_bricks;
    bool is_file = stat && S_ISREG(stat->mode);

    txn->sizes_differ = is_file && bricks_count(txn->applied & data_bricks) < 2;
    for_each_brick(i, txn->applied) {
        const union fop_reply *reply = &fan->leg[i].reply;
        int64_t count = 0;
        if (dict_get_int(*fop_reply_xdata(op, reply), "glusterfs.inodelk-count", &count) == 0)
            txn->lock_count = MAX(txn->lock_count, count);
        if (is_file && (data_bricks & BRICK_BIT(i)) && stat_of(op, reply)->size != stat->size)
            txn->sizes_differ = true;
    }
}

static int apply(struct txn *txn, enum fop op, const void *args, void *reply)
{
    AUTO(fanout) fan = TAKE(txn->early.replies);
    const brick_set judges = judges_of(txn, op);
    brick_set survivors = 0;

    assert(judges);
    if (fan)
        claim_burst(&txn->claim[0])->is_ahead = false; /* judged below like any other write */
    else
        fan = dispatch(txn, judges, op, args);
    retry_unchecked(txn, fan, op, args);
    if (links_may_delete(op, args))
        links_complete_removal(&txn->view, fan, op, args);
    if (claim_burst(&txn->created))
        pre_op_adopt(&txn->created, &txn->created_metadata, fan);
    if (!fan)
        return -ENOMEM;
    retry_anonymously(txn, fan, op, args);
    /* A brick that has just been filled can take the place of one that has failed. */
    if (txn->rep->cluster.unfilled && legs_failed_with(fan, -ENOTCONN) &&
        !is_viable(txn, legs_succeeded(fan)))
        cluster_refresh_standings(&txn->rep->cluster);
    txn->applied = legs_succeeded(fan);
    if (txn->reply_key)
        txn->with_key = legs_keep_unanimous(&txn->rep->cluster, fan, txn->reply_key);
    if (op == FOP_MKDIR || op == FOP_MKNOD || op == FOP_RMDIR)
        (void)legs_keep_unanimous(&txn->rep->cluster, fan, COVER_KEY);
    txn->is_contested = is_contested(txn, fan, op, args);
    if (txn->is_contested) {
        claim_burst(&txn->claim[0])->changes++;
        txn->to_revoke = txn->applied;
        return -ESTALE;
    }
    int result = best_result(txn, fan, &survivors);
    if (result < 0)
        result = excuse_stale(txn, fan, judges, op, &survivors);
    txn->needs_spare = result < 0 && needs_spare(txn, fan, judges, op);
    if (txn->needs_spare) {
        retire_bursts(txn, true);
        fanout_take(fan, bricks_first(txn->applied & judges & txn->view.essential), reply);
        return -ENOTCONN;
    }
    if (result < 0)
        return fail(txn, fan, judges, op, reply);

    int ret = txn_settle(txn, survivors);
    if (ret < 0) {
        retire_bursts(txn, true);
        return ret;
    }
    survivors &= txn->applied;
    if (may_be_short(op))
        revoke_surplus(txn, fan, survivors & storing_bricks(txn), result);
    for (unsigned i = 0; i < txn->count && !txn->is_stable; i++)
        claim_burst(&txn->claim[i])->changes++;
    times_note(txn, fan, survivors);
    if (txn->rep->quorum_type != QUORUM_NONE && !txn->rep->thin_arbiter_brick)
        view_await_cache_leases(&txn->view, txn->applied);

    if (survivors & txn->view.essential)
        survivors &= txn->view.essential;
    unsigned chosen = sources_choose(txn->rep, &txn->claim[0].inode->gfid, survivors);
    compare_replies(txn, fan, op, chosen);
    fanout_take(fan, chosen, reply);
    return result;
}

/* How the sets of bricks relate while a transaction has its claims, whatever the bricks reply.
 * Other transactions change a burst meanwhile, so the sets that grow are read before those that
 * shrink. is_settled: nothing has failed in this transaction. */
static void assert_sets(const struct txn *txn, bool is_settled)
{
    const brick_set all = txn->rep->cluster.all;

    assert(bricks_within(txn->to_revoke, txn->applied));
    for (unsigned i = 0; i < txn->count; i++) {
        const struct replica_burst *burst = claim_burst(&txn->claim[i]);
        const brick_set locked = burst->view.members, first_sources = burst->view.essential;
        const brick_set blamed = burst->blamed, demoted = burst->demoted;
        const brick_set active = burst->active, sources = burst->sources;

        /* Nothing is read, marked or changed without the lock. */
        assert(bricks_within(locked, burst->lock.held));
        assert(bricks_within(burst->marked | burst->judges | active | demoted, locked));
        assert(bricks_within(txn->view.members | txn->applied, locked));
        /* No brick becomes a source during a turn, and an arbiter is none for data. */
        assert(bricks_within(sources | txn->view.essential, first_sources));
        assert(bricks_within(first_sources, locked & marks_storing(txn->rep, burst->kind)));
        /* Some source has every change. Directories without one are merged (sources_of). */
        assert(sources & active);
        assert(!(blamed & active));
        assert(!(demoted & sources) || burst->kind == MARK_ENTRY);
        /* Each brick takes part, or is blamed on the disks of a quorum. */
        assert(!is_settled || is_removed(txn, i) || bricks_within(all, txn->view.members | blamed));
    }
}

int txn_run(struct txn *txn, enum fop op, const void *args, void *reply)
{
    struct range_cuts *cuts = &claim_burst(&txn->claim[0])->cuts;

    assert_sets(txn, true);
    const uint64_t era = range_cuts_enter(cuts);
    const int ret = apply(txn, op, args, reply);
    range_cuts_leave(cuts, era);
    assert_sets(txn, ret >= 0);
    if (ret >= 0 && fop_info[op].modifies == MODIFIES_DATA && txn->claim[0].kind == MARK_DATA)
        range_cuts_note_change(claim_burst(&txn->claim[0]), op, args, reply);
    return ret;
}

/* Whether applying it a second time, under a new lock, has the effect of applying it once. */
static bool is_repeatable(enum fop op, const void *args)
{
    const struct writev_args *write = args;

    switch (op) {
    case FOP_WRITEV:
        return !write_appends(write->fd->flags, write->flags);
    case FOP_FALLOCATE:
        return !(((const struct fallocate_args *)args)->flags &
                 (FALLOC_FL_COLLAPSE_RANGE | FALLOC_FL_INSERT_RANGE));
    case FOP_SETXATTR:
        return ((const struct setxattr_args *)args)->flags == 0;
    case FOP_FSETXATTR:
        return ((const struct fsetxattr_args *)args)->flags == 0;
    case FOP_REMOVEXATTR:
    case FOP_FREMOVEXATTR:
        return false;
    default:
        return fop_info[op].replay == REPLAY_AGAIN;
    }
}

/* Another brick's disk has failed, and the sidelined brick can take its place in the quorum. */
static bool is_sideline_lifted(const struct txn *txn, brick_set omitted_before)
{
    return omitted_before && !txn->rep->cluster.sideline.omitted;
}

int txn_transact(struct txn *txn, const struct call *call, txn_body_fn *body, enum fop op,
                 const void *args, void *reply)
{
    struct fd *fd = fop_subject_fd(op, args);

    for (uint64_t until_ns = 0;;) {
        const brick_set omitted = txn->rep->cluster.sideline.omitted;
        int ret = txn_begin(txn, call);
        if (ret == -EIO && is_sideline_lifted(txn, omitted))
            continue;
        if (ret < 0)
            return ret;
        /* An early write has been fenced already, and has run. */
        if (fd && !txn->early.replies && !fence_is_clear(&txn->view, fd))
            ret = fence_check(&txn->rep->cluster, fd);
        bool has_run = ret == 0;
        if (has_run)
            ret = body(txn, op, args, reply);
        txn_end(txn);
        if (ret == -EIO && op == FOP_WRITEV && is_repeatable(op, args) &&
            is_sideline_lifted(txn, omitted)) {
            fop_reply_fini(op, reply);
            continue;
        }
        if (ret != -ENOTCONN || (has_run && !is_repeatable(op, args)) ||
            !cluster_may_retry(&txn->rep->cluster, &until_ns))
            return ret;
    }
}
