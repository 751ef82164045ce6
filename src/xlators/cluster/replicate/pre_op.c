/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The start of a burst or of its next turn: lock, mark dirty, and find the sources.
 *
 * Dirty means that the copies may differ in changes that no sync has acknowledged. It is set before
 * the first change and cleared only after a sync, so it covers the death of the client and the
 * power loss of any brick. */
#include "cluster/lock_fence.h"
#include "fop/changed_names.h"
#include "fop/fop_codec.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/compound.h"
#include "xlators/cluster/replicate/operations.h"

#define SHARED_NS (5 * NS_PER_S)

/* A copy with marks takes no early write, so it never has two tags. */
enum {
    EARLY_TAG_UNIT = 64,
    EARLY_TAGS = 1 << 16
};
static_assert(EARLY_TAG_UNIT * EARLY_TAGS < DIRTY_INTERRUPTED, "a tag is no flag");

static int mark_dirty(struct replica_burst *burst, struct mark_delta delta, struct marks *ret_marks)
{
    const struct cluster_view *view = &burst->view;

    /* GlusterFS's heal daemon brings deleted names back if a stale brick's directory is dirty.
     * Where it may run, do as its clients do and leave a healthy directory unmarked. */
    bool is_optimistic = burst->kind == MARK_ENTRY && burst->has_glusterfs_brick &&
                         view->members == burst->rep->cluster.all;
    delta.dirty[burst->kind] = !is_optimistic;
    int ret = burst->kind == MARK_ENTRY && !burst->has_glusterfs_brick
                  ? turn_mark_directory(burst, delta, ret_marks)
                  : marks_add(view, view->members, burst->inode, &delta, ret_marks);
    burst->marked = is_optimistic ? 0 : ret_marks->known;
    /* Deleting must work on a brick that has no room for a mark. The marks then no longer show
     * which bricks an interrupted change may have reached. */
    const struct mark_delta none = { .names = NAMES_MARK_UNRECORDED,
                                     .ranges = burst->kind == MARK_DATA ? RANGES_BLOCK : 0 };
    if (ret == -ENOSPC)
        ret = marks_add(view, view->members, burst->inode, &none, ret_marks);
    if (cluster_is_quorum(&burst->rep->cluster, ret_marks->known))
        return 0;
    return ret < 0 ? ret : -ENOTCONN;
}

/* What a partial early write adds to its marks before it unlocks, to recognize them afterwards. */
static int32_t early_tag(void)
{
    uint32_t random;

    env_random(&random, sizeof(random));
    return (int32_t)(EARLY_TAG_UNIT * (1 + random % EARLY_TAGS));
}

/* Removes the marks of an early write now that the burst's own mark covers it. While the file was
 * unlocked, self-heal may have removed them and another client may have left its own. */
static void drop_early_marks(struct replica_burst *burst, brick_set early, int32_t tag,
                             struct marks *marks)
{
    brick_set ours = 0;

    for_each_brick(i, early & burst->marked)
        if (marks->dirty[i][MARK_DATA] == (uint32_t)tag + 2) {
            marks->dirty[i][MARK_DATA] = 1;
            ours |= BRICK_BIT(i);
        }
    if (ours) /* a mark that cannot be cleared is left to self-heal */
        fanout_free(marks_fanout(&burst->view, ours, burst->inode,
                                 &(struct mark_delta){ .dirty[MARK_DATA] = -1 - tag }));
}

static bool may_write_early(const struct replica_burst *burst, const struct early_change *early)
{
    return early && !burst->state->is_large && !burst->state->unsynced[MARK_DATA].holders &&
           compound_reaches_all(&burst->view) &&
           fence_is_clear(&burst->view, fop_subject_fd(early->op, early->args));
}

/* Returns whether every member is now locked and marked. */
static bool try_compound(struct replica_burst *burst, const struct mark_delta *delta,
                         struct early_change *early, struct marks *ret_marks)
{
    if (burst->kind == MARK_DATA && may_write_early(burst, early))
        return compound_lock_mark_and_write(burst, delta, early, ret_marks);
    if (burst->kind == MARK_METADATA && early && early_setattr_is_possible(burst, early))
        return early_setattr_run(burst, delta, early, ret_marks);
    return compound_lock_and_mark(burst, delta, ret_marks);
}

/* One request if all goes well. Anything else is undone and done again step by step. */
static int lock_and_mark(struct replica_burst *burst, struct early_change *early,
                         struct marks *ret_marks)
{
    struct mark_delta delta = { 0 };
    brick_set early_marks = 0;
    int32_t tag = 0;

    /* Only an overwrite can reach the disk before the mark. Names, attributes and a new file's
     * size go through the file system's journal behind it. */
    if (burst->kind == MARK_DATA &&
        env_now_ns() >= atomic_exchange(&burst->state->empty_until_ns, 0))
        delta.is_durable = burst->rep->ensure_durability;
    burst->has_durable_mark = delta.is_durable;
    range_cuts_open(burst);
    delta.dirty[burst->kind] = 1;
    delta.names = burst_vouches_for_names(burst) ? NAMES_MARK_BURST : NAMES_MARK_NONE;
    delta.ranges = burst->kind == MARK_DATA ? RANGES_BEGIN : 0;
    if (compound_is_possible(&burst->view) && env_now_ns() >= burst->state->shared_until_ns) {
        if (try_compound(burst, &delta, early, ret_marks))
            return 0;
        burst->state->shared_until_ns = env_now_ns() + SHARED_NS;
        early_marks = burst->is_ahead ? burst->marked & ~early->refused : 0;
        if (early_marks) { /* they stay while the copies differ */
            tag = early_tag();
            compound_mark_and_unlock(burst, early_marks,
                                     &(struct mark_delta){ .dirty[MARK_DATA] = tag });
        }
        post_op_unlock(burst, burst->marked & ~early_marks, -1);
        burst->marked = 0;
    }
    int ret = turn_lock(burst);
    if (ret == 0)
        ret = mark_dirty(burst, delta, ret_marks);
    if (ret == 0)
        drop_early_marks(burst, early_marks, tag, ret_marks);
    return ret;
}

/* A brick that does not tell its size is left out. */
static int narrow(const struct replica_burst *burst, const struct marks *marks, brick_set *set)
{
    uint64_t size[REPLICAS_MAX] = { 0 };

    if (burst->kind == MARK_DATA && bricks_count(*set) > 1) {
        AUTO(fd) fd = fd_anonymous(burst->inode);
        const struct fstat_args in = { .fd = fd };
        AUTO(fanout) fan = fd ? view_fanout(&burst->view, *set, FOP_FSTAT, &in) : NULL;
        if (!legs_succeeded(fan))
            return legs_error(fan, *set);
        *set = legs_succeeded(fan);
        for_each_brick(i, *set)
            size[i] = fan->leg[i].reply.fstat.stat.size;
    }
    *set = marks_narrow(marks, burst->kind, *set, size);
    return 0;
}

/* An earlier burst did not finish, so the sources may differ. Readers have been using the preferred
 * ones. That choice is made permanent before anything is built on it or synced. */
static int adopt_dirty(struct replica_burst *burst, const struct marks *marks)
{
    const brick_set sources = burst->sources & burst->active;
    brick_set preferred = marks_preferred(burst->rep, marks, burst->kind, sources);

    int ret = narrow(burst, marks, &preferred);
    if (ret < 0)
        return ret;
    if (burst->kind == MARK_DATA && (preferred & marks_interrupted(marks, MARK_DATA)))
        ret = outvote_winner(burst, bricks_first(preferred), sources);
    if (ret < 0)
        return ret;
    burst->changes++;
    /* Also those that are blamed already: that burst may have told less than a quorum. */
    const brick_set losers = burst->active & marks_storing(burst->rep, burst->kind) & ~preferred &
                             ~burst->demoted;
    /* GlusterFS's clients and bricks do not keep a directory's mark over its changes. */
    if (!losers || (burst->kind == MARK_ENTRY && burst->has_glusterfs_brick))
        return 0;
    return blame_demote(burst, losers);
}

static int find_sources(struct replica_burst *burst, struct marks *marks)
{
    struct replicate *rep = burst->rep;

    for_each_brick(i, burst->marked & marks->known)
        marks->dirty[i][burst->kind]--; /* our own */
    brick_set dirty = marks_dirty(marks, burst->kind);
    burst->sources = sources_of(rep, marks, burst->kind) & ~burst->blamed;
    if (!burst->sources)
        return sources_missing(rep, &burst->inode->gfid, marks->known);
    burst->view.essential = burst->sources;
    burst->active = marks->known & ~burst->blamed; /* by a partial claim */
    burst->demoted = marks_demoted(marks, burst->kind);
    burst->judges = marks_sources(rep, marks, MARK_METADATA);
    if (burst->kind == MARK_DATA && !burst->judges && marks->known == rep->cluster.all)
        return sources_missing(rep, &burst->inode->gfid, marks->known);
    burst->was_dirty = dirty || marks_blamed(marks, burst->kind) == rep->cluster.all;
    burst->needs_metadata = burst->kind != MARK_METADATA && marks_dirty(marks, MARK_METADATA) &&
                            !burst_is_open(&rep->cluster, burst->inode, MARK_METADATA);
    int ret = burst->state->unsynced[burst->kind].holders ? unsynced_adopt(burst, dirty) : 0;
    if (ret == 0 && (dirty & burst->sources) && blame_has_quorum(burst, burst->active))
        ret = adopt_dirty(burst, marks);
    burst->view.essential = burst->sources;
    return ret;
}

void pre_op_prepare(struct replica_burst *burst)
{
    burst->rep = replicate_of(burst->base.cluster);
    burst->inode = burst->base.inode;
    burst->state = (struct replica_inode *)burst->base.state;
    burst->kind = (enum mark_kind)burst->base.kind;
    burst->base.polls = burst->kind == MARK_DATA;
    /* An image's mtime is stored once a second. */
    burst->base.lingers = burst->kind == MARK_METADATA && burst->inode->warm_weight;
    fmutex_init(&burst->blaming);
    burst->epoch = burst->rep->cluster.epoch;
    burst->view = view_internal(&burst->rep->cluster, 0);
    memcpy(burst->view.call.owner.data, &burst->state->base.owner,
           sizeof(burst->state->base.owner));
    for_each_brick(i, burst->view.members)
        burst->has_glusterfs_brick |= !burst->view.link[i].is_mortar;
    burst->lock = replica_lock_of(burst->rep, burst->inode, burst->kind);
}

int pre_op_run(struct claim *claim)
{
    struct replica_burst *burst = claim_burst(claim);
    const struct replica_inode *state = (const struct replica_inode *)burst->base.state;
    struct marks marks;

    cluster_await_bricks(burst->base.cluster, state->unsynced[claim->kind].holders);
    pre_op_prepare(burst);
    int ret = claim->is_advance ? warm_lock_and_mark(burst, &marks)
                                : lock_and_mark(burst, claim->context, &marks);
    if (ret == 0) {
        turn_discount(burst, &marks);
        ret = find_sources(burst, &marks);
    }
    /* GlusterFS bricks do not reliably report contention, and only data bursts poll for it. */
    if (ret == 0 && burst->kind != MARK_DATA && burst->has_glusterfs_brick)
        burst_yield(&burst->rep->cluster, burst->inode, burst->kind);
    /* A write may have run with its pre-op. */
    claim->may_pass_turn = ret == 0 && burst->kind == MARK_ENTRY && turn_is_intact(burst);
    burst->polled_ns = env_now_ns();
    return ret;
}

bool pre_op_resume(struct burst *base)
{
    struct replica_burst *burst = (struct replica_burst *)base;
    const bool was_synced = !post_op_needs_sync(base);
    struct marks marks;

    burst->epoch = burst->rep->cluster.epoch;
    const int ret = turn_resume(burst, &marks);
    burst->polled_ns = env_now_ns();
    if (ret == 0 && find_sources(burst, &marks) == 0)
        return true;
    if (!was_synced && ret != -ESTALE)
        unsynced_hand_on(burst, marks_storing(burst->rep, burst->kind));
    burst->synced = burst->changes;
    burst->marked = 0;
    burst->active = 0;
    return false;
}

/* Each burst takes its own mark off `marks`. */
static void adopt_created(struct claim *claim, bool is_locked, struct marks *marks)
{
    struct replica_burst *burst = claim_burst(claim);

    burst->polled_ns = env_now_ns();
    burst->base.lingers = burst->kind == MARK_METADATA;
    burst_adopt(claim, is_locked && find_sources(burst, marks) == 0);
}

/* An MKNOD with a length has changed the data. Unless every brick confirms it, the marks stay. */
static void count_length(struct replica_burst *data, const struct fanout *fan, bool is_locked)
{
    const struct fanout_leg *first = &fan->leg[bricks_first(data->view.members)];
    bool is_extended = is_locked;

    if (first->op != FOP_MKNOD || !first->args ||
        !dict_get(*fop_args_xdata(FOP_MKNOD, first->args), NEW_LENGTH_KEY))
        return;
    for_each_brick(i, data->view.members)
        is_extended &= dict_get(fan->leg[i].reply.mknod.xdata, NEW_LENGTH_KEY) != NULL;
    if (!is_extended) {
        data->may_differ = true;
        return;
    }
    data->changes++;
    data->state->is_large = true;
    range_cuts_open(data);
    data->covering_commit = data->rep->commits_begun + 1;
}

void pre_op_adopt(struct claim *data, struct claim *metadata, const struct fanout *fan)
{
    const struct replica_burst *first = claim_burst(data);
    struct replica_burst *second = claim_burst(metadata);
    struct marks marks;
    const bool is_locked = fan && compound_take_pre_op(claim_burst(data), fan, &marks);

    if (fan)
        count_length(claim_burst(data), fan, is_locked);
    if (second) {
        second->marked = first->marked;
        second->lock.held = first->lock.held;
        adopt_created(metadata, is_locked, &marks);
    }
    adopt_created(data, is_locked, &marks);
}
