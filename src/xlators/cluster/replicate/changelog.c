/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The marks that a burst leaves on the bricks.
 *
 * Dirty means that the copies may differ in changes that no sync has acknowledged. It is set before
 * the first change and cleared only after a sync, so it covers the death of the client and the
 * power loss of any brick. Blame means that a brick has missed changes. Only a quorum that includes
 * an up-to-date brick may blame, which is why some brick always stays free of it. */
#include "cluster/held_locks.h"
#include "core/guards.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/compound.h"
#include "xlators/cluster/replicate/early_setattr.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/sizes.h"
#include "xlators/cluster/replicate/times.h"
#include "xlators/cluster/replicate/turn.h"

#define SHARED_NS (5 * NS_PER_S)

/* A copy with marks takes no early write, so it never has two tags. */
enum {
    EARLY_TAG_UNIT = 64,
    EARLY_TAGS = 1 << 16
};
static_assert(EARLY_TAG_UNIT * EARLY_TAGS < DIRTY_INTERRUPTED, "a tag is no flag");

/* --- blame ------------------------------------------------------------------------------------ */

bool changelog_is_viable(const struct replica_burst *burst, brick_set survivors)
{
    survivors &= burst->active;
    return (survivors & burst->sources) && cluster_is_quorum(&burst->rep->cluster, survivors);
}

static struct mark_delta blame_of(const struct replica_burst *burst, brick_set bricks,
                                  int32_t count)
{
    struct mark_delta delta = { .is_durable = true };

    for_each_brick(i, bricks) {
        delta.pending[i][burst->kind] = count;
        if (burst->kind == MARK_ENTRY && burst->rep->granular_entry_heal)
            delta.pending[i][MARK_DATA] = count; /* no names are recorded: compare all of them */
    }
    return delta;
}

/* An arbiter gets blame on data only after a source has. On the arbiter alone, it would leave no
 * source once the brick that did not take it has been replaced. */
static int add_blame(const struct replica_burst *burst, const struct mark_delta *delta,
                     struct marks *ret_marks)
{
    const brick_set arbiter = burst->kind == MARK_DATA
                                  ? burst->active & ~burst->rep->cluster.data_bricks
                                  : 0;
    struct marks later;
    int ret = marks_add(&burst->view, burst->active & ~arbiter, burst->inode, delta, ret_marks);

    if (!arbiter || !(ret_marks->known & burst->sources))
        return ret;
    int error = marks_add(&burst->view, arbiter, burst->inode, delta, &later);
    ret_marks->known |= later.known;
    return ret < 0 ? ret : error;
}

/* Returns where the blame is on disk. The thin arbiter stays locked until the brick has it too, so
 * that self-heal cannot find the brick clean and clear the arbiter in between. */
static brick_set write_blame(struct replica_burst *burst, brick_set missing, int *ret_error)
{
    struct replicate *rep = burst->rep;
    const struct mark_delta delta = blame_of(burst, missing, 1);
    struct thin_arbiter arbiter = { 0 };
    struct marks marks = { 0 };

    if (rep->thin_arbiter_brick &&
        (thin_arbiter_begin(rep, &arbiter) < 0 || thin_arbiter_add(&arbiter, &delta) < 0))
        *ret_error = -ENOTCONN;
    else
        *ret_error = add_blame(burst, &delta, &marks);
    thin_arbiter_end(&arbiter);
    count_add(&rep->blames, 1);
    if (missing & cluster_connected(&rep->cluster))
        rep->cluster.epoch++;
    if (cluster_confirm_voters(&rep->cluster, marks.known) == 0)
        return marks.known;
    /* A brick that is leaving has refused. Without it, this blame could pass for a quorum's. */
    if (*ret_error == -EIO && !rep->thin_arbiter_brick) {
        const struct mark_delta undo = blame_of(burst, missing, -1);
        fanout_free(marks_fanout(&burst->view, marks.known, burst->inode, &undo));
    }
    return 0;
}

static int blame_all_but(struct replica_burst *burst, brick_set survivors)
{
    brick_set missing = 0;
    int error = -ENOTCONN;

    FLOCK(&burst->blaming);
    while (changelog_is_viable(burst, survivors)) {
        if (missing && burst->kind == MARK_DATA)
            sources_note_blame(burst->rep, burst->state, missing);
        burst->blamed |= missing;
        burst->active &= survivors;
        missing = burst->rep->cluster.all & ~burst->active & ~burst->blamed;
        if (!missing)
            return 0;
        survivors = write_blame(burst, missing, &error);
    }
    return error < 0 ? error : -ENOTCONN;
}

int changelog_settle(struct replica_burst *burst, brick_set survivors)
{
    if ((survivors | burst->blamed) == burst->rep->cluster.all)
        return 0;
    guards_count(GUARD_COPY_BLAMED);
    int ret = blame_all_but(burst, survivors);
    if (ret < 0)
        burst_retire(&burst->base);
    return ret;
}

/* The losers go first. Blame alone would be on less than a quorum if a third brick is away. */
static int write_demotion(struct replica_burst *burst, brick_set losers, brick_set *ret_recorded)
{
    struct mark_delta own = { .is_durable = true };
    struct marks demoted, blaming;

    assert(burst->sources & burst->active & ~losers);
    own.dirty[burst->kind] = DIRTY_DEMOTED;
    /* One that is no source may be demoted already, and the counter must not overflow. */
    int ret = marks_add(&burst->view, losers & ~burst->demoted, burst->inode, &own, &demoted);
    burst->demoted |= demoted.known;
    burst->sources &= ~losers;
    const struct mark_delta blame = blame_of(burst, losers & burst->demoted, 1);
    int error = marks_add(&burst->view, burst->active & ~losers, burst->inode, &blame, &blaming);
    *ret_recorded = (burst->demoted & losers) | blaming.known;
    burst->rep->cluster.epoch++;
    count_add(&burst->rep->blames, 1);
    return ret < 0 ? ret : error;
}

int changelog_demote(struct replica_burst *burst, brick_set losers)
{
    brick_set recorded = 0;
    int ret = -ENOTCONN;

    fmutex_lock(&burst->blaming);
    if (burst->sources & burst->active & ~losers)
        ret = write_demotion(burst, losers & burst->active, &recorded);
    fmutex_unlock(&burst->blaming);
    guards_count(GUARD_COPY_DEMOTED);
    return ret == 0 ? 0 : changelog_settle(burst, recorded);
}

/* --- changes that outlive their burst unsynced ------------------------------------------------ */

static void report_loss(struct replica_burst *burst, int error)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_UNSYNCED_LOST);
    log_error(burst->rep->cluster.xl, error,
              "unsynced changes to gfid %s may be lost: its next fsync fails",
              gfid_format(&burst->inode->gfid, gfid));
    burst->state->sync_error = error;
}

static brick_set storing_of(const struct replica_burst *burst)
{
    return burst->kind == MARK_DATA ? burst->rep->cluster.data_bricks : burst->rep->cluster.all;
}

/* A brick that was away when the burst began has none of its changes, and no known boot. */
static void set_unsynced(struct replica_burst *burst, brick_set holders)
{
    struct unsynced_changes *unsynced = &burst->state->unsynced[burst->kind];

    HOLD(&burst->rep->cluster.mutex);
    unsynced->holders = holders;
    for_each_brick(i, holders) {
        unsynced->boot[i] = burst->view.link[i].boot;
        if (!burst->view.link[i].connection)
            unsynced->holders &= ~BRICK_BIT(i);
    }
}

/* A holder that is back after a reboot has lost the changes, and self-heal may have copied the loss
 * to the others, even if their dirty marks are still set: an unfinished heal leaves them. For one
 * that is disconnected, blame is enough while another holder has the old dirty mark. */
static int adopt_unsynced(struct replica_burst *burst, brick_set dirty)
{
    const struct unsynced_changes *unsynced = &burst->state->unsynced[burst->kind];
    brick_set suspects = unsynced->holders;

    for_each_brick(i, unsynced->holders & burst->active)
        if (burst->view.link[i].boot == unsynced->boot[i])
            suspects &= ~BRICK_BIT(i);
    brick_set intact = unsynced->holders & ~suspects & burst->sources & dirty;
    if ((suspects & burst->active) ||
        (suspects && !(intact && changelog_is_viable(burst, ~suspects)))) {
        report_loss(burst, -EIO);
    } else if (suspects) {
        int ret = changelog_settle(burst, burst->active & ~suspects);
        if (ret < 0)
            return ret;
    }
    burst->changes++;
    set_unsynced(burst, 0);
    return 0;
}

bool burst_has_unsynced(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);

    if (!state)
        return false;
    HOLD(&rep->cluster.mutex);
    const struct replica_burst *burst = (void *)burst_await_closed_locked(&rep->cluster,
                                                                          &state->base, kind);
    return state->unsynced[kind].holders || (burst && burst->changes != burst->synced);
}

/* --- pre-op ----------------------------------------------------------------------------------- */

static int mark_dirty(struct replica_burst *burst, struct mark_delta delta, struct marks *ret_marks)
{
    const struct cluster_view *view = &burst->view;

    /* GlusterFS's heal daemon brings deleted names back if a stale brick's directory is dirty.
     * Where it may run, do as its clients do and leave a healthy directory unmarked. */
    bool is_optimistic = burst->kind == MARK_ENTRY && burst->has_glusterfs_brick &&
                         view->members == burst->rep->cluster.all;
    delta.dirty[burst->kind] = !is_optimistic;
    int ret = marks_add(view, view->members, burst->inode, &delta, ret_marks);
    burst->marked = is_optimistic ? 0 : ret_marks->known;
    if (ret == -ENOSPC) /* deleting must work on a brick that has no room for a mark */
        ret = marks_add(view, view->members, burst->inode, &(struct mark_delta){ 0 }, ret_marks);
    if (cluster_is_quorum(&burst->rep->cluster, ret_marks->known))
        return 0;
    return ret < 0 ? ret : -ENOTCONN;
}

static void mark_and_unlock(struct replica_burst *burst, brick_set targets, int32_t dirty)
{
    struct mark_delta delta = { 0 };

    delta.dirty[burst->kind] = dirty;
    /* A mark that cannot be cleared is left to self-heal. */
    if (targets && !(targets & ~burst->lock.held))
        compound_mark_and_unlock(burst, targets, &delta);
    else if (targets)
        fanout_free(marks_fanout(&burst->view, targets, burst->inode, &delta));
    view_unlock(&burst->view, &burst->lock);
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
    return early && !burst->rep->has_checksums && !burst->state->is_large &&
           !burst->state->unsynced[MARK_DATA].holders && compound_write_is_possible(&burst->view) &&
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
    delta.dirty[burst->kind] = 1;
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
        mark_and_unlock(burst, burst->marked & ~early_marks, -1);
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
        if (sizes_differ(burst->rep, *set, size))
            *set = sizes_intact(&burst->view, fd, *set, size) ?: *set;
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
    burst->changes++;
    /* Also those that are blamed already: that burst may have told less than a quorum. */
    const brick_set losers = burst->active & storing_of(burst) & ~preferred & ~burst->demoted;
    /* GlusterFS's clients and bricks do not keep a directory's mark over its changes. */
    if (!losers || (burst->kind == MARK_ENTRY && burst->has_glusterfs_brick))
        return 0;
    return changelog_demote(burst, losers);
}

static int find_sources(struct replica_burst *burst, struct marks *marks)
{
    struct replicate *rep = burst->rep;

    for_each_brick(i, burst->marked & marks->known)
        marks->dirty[i][burst->kind]--; /* our own */
    brick_set dirty = marks_dirty(marks, burst->kind);
    burst->sources = sources_of(rep, marks, burst->kind);
    if (!burst->sources)
        return sources_missing(rep, &burst->inode->gfid, marks->known);
    burst->view.essential = burst->sources;
    burst->active = marks->known;
    burst->demoted = marks_demoted(marks, burst->kind);
    burst->judges = marks_sources(rep, marks, MARK_METADATA);
    if (burst->kind == MARK_DATA && !burst->judges && marks->known == rep->cluster.all)
        return sources_missing(rep, &burst->inode->gfid, marks->known);
    burst->was_dirty = dirty || marks_blamed(marks, burst->kind) == rep->cluster.all;
    burst->needs_metadata = burst->kind != MARK_METADATA && marks_dirty(marks, MARK_METADATA) &&
                            !burst_is_open(&rep->cluster, burst->inode, MARK_METADATA);
    int ret = burst->state->unsynced[burst->kind].holders ? adopt_unsynced(burst, dirty) : 0;
    if (ret == 0 && (dirty & burst->sources) && changelog_is_viable(burst, burst->active))
        ret = adopt_dirty(burst, marks);
    burst->view.essential = burst->sources;
    return ret;
}

void changelog_prepare(struct replica_burst *burst)
{
    burst->rep = replicate_of(burst->base.cluster);
    burst->inode = burst->base.inode;
    burst->state = (struct replica_inode *)burst->base.state;
    burst->kind = (enum mark_kind)burst->base.kind;
    burst->base.polls = burst->kind == MARK_DATA;
    fmutex_init(&burst->blaming);
    burst->epoch = burst->rep->cluster.epoch;
    burst->view = view_internal(&burst->rep->cluster, 0);
    memcpy(burst->view.call.owner.data, &burst->state->base.owner,
           sizeof(burst->state->base.owner));
    for_each_brick(i, burst->view.members)
        burst->has_glusterfs_brick |= !burst->view.link[i].is_mortar;
    burst->lock = replica_lock_of(burst->rep, burst->inode, burst->kind);
}

int changelog_open(struct claim *claim)
{
    struct replica_burst *burst = claim_burst(claim);
    const struct replica_inode *state = (const struct replica_inode *)burst->base.state;
    struct marks marks;

    cluster_await_bricks(burst->base.cluster, state->unsynced[claim->kind].holders);
    changelog_prepare(burst);
    int ret = lock_and_mark(burst, claim->context, &marks);
    if (ret == 0) {
        turn_discount(burst, &marks);
        ret = find_sources(burst, &marks);
    }
    /* GlusterFS bricks do not reliably report contention, and only data bursts poll for it. */
    if (ret == 0 && burst->kind != MARK_DATA && burst->has_glusterfs_brick)
        burst_yield(&burst->rep->cluster, burst->inode, burst->kind);
    burst->polled_ns = env_now_ns();
    return ret;
}

bool changelog_resume(struct burst *base)
{
    struct replica_burst *burst = (struct replica_burst *)base;
    const bool was_synced = !changelog_needs_sync(base);
    struct marks marks;

    burst->epoch = burst->rep->cluster.epoch;
    const int ret = turn_resume(burst, &marks);
    burst->polled_ns = env_now_ns();
    if (ret == 0 && find_sources(burst, &marks) == 0)
        return true;
    if (!was_synced && ret != -ESTALE)
        set_unsynced(burst, storing_of(burst));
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

/* A CREATE with content has changed both bursts. Unless every brick has stored it, the marks stay
 * and no reply acknowledges it, so that the caller sends it again. */
static void count_content(struct replica_burst *data, struct replica_burst *metadata,
                          const struct fanout *fan, bool is_locked)
{
    const struct create_args *in = fan->leg[bricks_first(data->view.members)].args;
    bool is_stored = is_locked;

    if (!in || !dict_get(in->xdata, CONTENT_KEY))
        return;
    for_each_brick(i, data->view.members)
        is_stored &= dict_get(fan->leg[i].reply.create.xdata, CONTENT_KEY) != NULL;
    if (is_stored) {
        data->changes++;
        metadata->changes++;
        return;
    }
    data->may_differ = metadata->may_differ = true;
    for_each_brick(i, data->view.members)
        if (fan->leg[i].reply.create.xdata)
            dict_remove(fan->leg[i].reply.create.xdata, CONTENT_KEY);
}

void changelog_adopt(struct claim *data, struct claim *metadata, const struct fanout *fan)
{
    const struct replica_burst *first = claim_burst(data);
    struct replica_burst *second = claim_burst(metadata);
    struct marks marks;
    const bool is_locked = fan && compound_create_result(claim_burst(data), fan, &marks);

    if (second && fan)
        count_content(claim_burst(data), second, fan, is_locked);
    if (second) {
        second->marked = first->marked;
        second->lock.held = first->lock.held;
        adopt_created(metadata, is_locked, &marks);
    }
    adopt_created(data, is_locked, &marks);
}

/* --- post-op ---------------------------------------------------------------------------------- */

/* A durable XATTROP also syncs the index entry, which only a mark that stays needs. */
static struct fanout *sync_active(struct replica_burst *burst)
{
    const bool is_plain_dir = burst->kind == MARK_ENTRY && !burst->has_glusterfs_brick &&
                              !burst->may_differ && !burst->was_dirty;

    if (burst->kind != MARK_DATA && !is_plain_dir)
        return marks_fanout(&burst->view, burst->active, burst->inode,
                            &(struct mark_delta){ .is_durable = true });
    AUTO(fd) fd = fd_anonymous(burst->inode);
    const struct fsync_args file = { .fd = fd }; /* with its times, which the mark covers too */
    const struct fsyncdir_args dir = { .fd = fd };
    if (!fd)
        return NULL;
    return is_plain_dir ? view_fanout(&burst->view, burst->active, FOP_FSYNCDIR, &dir)
                        : view_fanout(&burst->view, burst->active, FOP_FSYNC, &file);
}

static void sync_changes(struct replica_burst *burst)
{
    AUTO(fanout) fan = sync_active(burst);
    brick_set done = legs_succeeded(fan) | legs_absent(fan); /* absent: deleted since */

    if (changelog_settle(burst, done) == 0)
        return;
    burst->may_differ = true;
    int error = legs_error(fan, burst->active & ~done);
    if (error == -ENOTCONN || error == -ENOMEM || error == -FOP_OUTDATED)
        set_unsynced(burst, storing_of(burst) & ~burst->blamed);
    else
        report_loss(burst, error);
}

static bool can_clear_both(const struct replica_burst *data, const struct replica_burst *metadata)
{
    const brick_set all = data->rep->cluster.all;

    return !metadata->may_differ && (data->marked & data->lock.held) == all &&
           (metadata->marked & metadata->lock.held) == all && view_alive(&data->view) == all &&
           view_alive(&metadata->view) == all && compound_takes_two_locks(&metadata->view);
}

/* Saves a request if the file's metadata is ready for its post-op too. */
static void clear_with_metadata(struct replica_burst *data)
{
    struct claim claim = { .inode = data->inode, .kind = MARK_METADATA };

    if (!burst_seize(&data->rep->cluster, &claim))
        return;
    struct replica_burst *metadata = claim_burst(&claim);
    assert(!changelog_needs_sync(&metadata->base));
    if (can_clear_both(data, metadata)) {
        times_align(metadata);
        compound_clear_both(data, metadata);
    }
    burst_leave(&claim);
}

void changelog_close(struct burst *base)
{
    struct replica_burst *burst = (struct replica_burst *)base;

    if (burst->is_suspended)
        (void)!changelog_resume(base); /* else only the unlock is left */
    times_align(burst);
    if (burst->changes != burst->synced && burst->rep->ensure_durability)
        sync_changes(burst);
    if (burst->may_differ || burst->is_ahead) {
        mark_and_unlock(burst, burst->active & ~burst->marked, 1);
    } else {
        if (burst->kind == MARK_DATA)
            clear_with_metadata(burst);
        mark_and_unlock(burst, burst->marked, -1);
    }
    fmutex_fini(&burst->blaming);
}
