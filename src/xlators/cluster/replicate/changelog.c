/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The marks that a burst leaves on the bricks.
 *
 * Dirty means that the copies may differ in changes that no sync has acknowledged. It is set before
 * the first change and cleared only after a sync, so it covers the death of the client and the
 * power loss of any brick. Blame means that a brick has missed changes. Only a quorum that includes
 * an up-to-date brick may blame, which is why some brick always stays free of it. */
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/compound.h"
#include "xlators/cluster/replicate/operations.h"

#define RECONNECT_GRACE_NS (2 * NS_PER_S)
#define RECONNECT_POLL_NS (50 * NS_PER_MS)
#define SHARED_NS (5 * NS_PER_S)

/* --- blame ------------------------------------------------------------------------------------ */

bool changelog_is_viable(const struct burst *burst, replica_set survivors)
{
    survivors &= burst->active;
    return (survivors & burst->sources) && replica_is_quorum(burst->rep, survivors);
}

/* Returns where the blame is on disk. The thin arbiter stays locked until the brick has it too, so
 * that self-heal cannot find the brick clean and clear the arbiter in between. */
static replica_set write_blame(struct burst *burst, replica_set missing, int *ret_error)
{
    struct replicate *rep = burst->rep;
    struct mark_delta delta = { .is_durable = true };
    struct thin_arbiter arbiter = { 0 };
    struct marks marks = { 0 };

    for_each_replica(i, missing) {
        delta.pending[i][burst->kind] = 1;
        if (burst->kind == MARK_ENTRY && rep->granular_entry_heal)
            delta.pending[i][MARK_DATA] = 1; /* no names are recorded: compare all of them */
    }
    if (rep->thin_arbiter_brick &&
        (thin_arbiter_begin(rep, &arbiter) < 0 || thin_arbiter_add(&arbiter, &delta) < 0))
        *ret_error = -ENOTCONN;
    else
        *ret_error = marks_add(&burst->view, burst->active, burst->inode, &delta, &marks);
    thin_arbiter_end(&arbiter);
    count_add(&rep->blames, 1);
    if (missing & replica_connected(rep))
        rep->epoch++;
    return marks.known;
}

static int blame_all_but(struct burst *burst, replica_set survivors)
{
    replica_set missing = 0;
    int error = -ENOTCONN;

    FLOCK(&burst->blaming);
    while (changelog_is_viable(burst, survivors)) {
        burst->blamed |= missing;
        burst->active &= survivors;
        missing = burst->rep->all & ~burst->active & ~burst->blamed;
        if (!missing)
            return 0;
        survivors = write_blame(burst, missing, &error);
    }
    return error < 0 ? error : -ENOTCONN;
}

int changelog_settle(struct burst *burst, replica_set survivors)
{
    if ((survivors | burst->blamed) == burst->rep->all)
        return 0;
    int ret = blame_all_but(burst, survivors);
    if (ret < 0)
        burst_retire(burst);
    return ret;
}

/* --- changes that outlive their burst unsynced ------------------------------------------------ */

static void report_loss(struct burst *burst, int error)
{
    char gfid[UUID_TEXT_SIZE];

    log_error(burst->rep->xl, error,
              "unsynced changes to gfid %s may be lost: its next fsync fails",
              gfid_format(&burst->inode->gfid, gfid));
    burst->state->sync_error = error;
}

static void set_unsynced(struct burst *burst, replica_set holders)
{
    struct unsynced_changes *unsynced = &burst->state->unsynced[burst->kind];

    HOLD(&burst->rep->mutex);
    unsynced->holders = holders;
    for_each_replica(i, holders)
        unsynced->boot[i] = burst->view.link[i].boot;
}

/* After an outage bricks reconnect one by one, and only a connected one can be vouched for. */
static void await_holders(const struct burst *burst)
{
    replica_set holders = burst->state->unsynced[burst->kind].holders;
    uint64_t until_ns = env_now_ns() + RECONNECT_GRACE_NS;

    while ((holders & ~replica_connected(burst->rep)) && env_now_ns() < until_ns)
        env_sleep(RECONNECT_POLL_NS);
}

/* A holder that is back after a reboot has lost the changes, and self-heal may have copied the loss
 * to the others, even if their dirty marks are still set: an unfinished heal leaves them. For one
 * that is disconnected, blame is enough while another holder has the old dirty mark. */
static int adopt_unsynced(struct burst *burst, replica_set dirty)
{
    const struct unsynced_changes *unsynced = &burst->state->unsynced[burst->kind];
    replica_set suspects = unsynced->holders;

    for_each_replica(i, unsynced->holders & burst->active)
        if (burst->view.link[i].boot == unsynced->boot[i])
            suspects &= ~REPLICA(i);
    replica_set intact = unsynced->holders & ~suspects & burst->sources & dirty;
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

/* --- pre-op ----------------------------------------------------------------------------------- */

static int mark_dirty(struct burst *burst, struct mark_delta delta, struct marks *ret_marks)
{
    const struct replica_view *view = &burst->view;

    /* GlusterFS's heal daemon brings deleted names back if a stale brick's directory is dirty.
     * Where it may run, do as its clients do and leave a healthy directory unmarked. */
    bool is_optimistic = burst->kind == MARK_ENTRY && burst->has_glusterfs_brick &&
                         view->members == burst->rep->all;
    delta.dirty[burst->kind] = !is_optimistic;
    int ret = marks_add(view, view->members, burst->inode, &delta, ret_marks);
    burst->marked = is_optimistic ? 0 : ret_marks->known;
    if (ret == -ENOSPC) /* deleting must work on a brick that has no room for a mark */
        ret = marks_add(view, view->members, burst->inode, &(struct mark_delta){ 0 }, ret_marks);
    if (replica_is_quorum(burst->rep, ret_marks->known))
        return 0;
    return ret < 0 ? ret : -ENOTCONN;
}

static void mark_and_unlock(struct burst *burst, replica_set targets, int32_t dirty)
{
    struct mark_delta delta = { 0 };

    delta.dirty[burst->kind] = dirty;
    /* A mark that cannot be cleared is left to self-heal. */
    if (targets && !(targets & ~burst->lock.held))
        compound_mark_and_unlock(burst, targets, &delta);
    else if (targets)
        fanout_free(marks_fanout(&burst->view, targets, burst->inode, &delta));
    replica_unlock(&burst->view, &burst->lock);
}

/* Removes the marks of an early write now that the burst's own mark covers it. Self-heal may have
 * removed them while the file was unlocked. */
static void drop_early_marks(struct burst *burst, replica_set early, struct marks *marks)
{
    replica_set doubled = 0;

    for_each_replica(i, early & burst->marked)
        if (marks->dirty[i][MARK_DATA] > 1) {
            marks->dirty[i][MARK_DATA]--;
            doubled |= REPLICA(i);
        }
    if (doubled) /* a mark that cannot be cleared is left to self-heal */
        fanout_free(marks_fanout(&burst->view, doubled, burst->inode,
                                 &(struct mark_delta){ .dirty[MARK_DATA] = -1 }));
}

static bool may_write_early(const struct burst *burst, const struct early_write *early)
{
    return early && !burst->state->is_large && !burst->state->unsynced[MARK_DATA].holders &&
           compound_write_is_possible(&burst->view);
}

/* One request if all goes well. Anything else is undone and done again step by step. */
static int lock_and_mark(struct burst *burst, struct early_write *early, struct marks *ret_marks)
{
    struct mark_delta delta = { 0 };
    replica_set early_marks = 0;

    /* Only an overwrite can reach the disk before the mark. Names, attributes and a new file's
     * size go through the file system's journal behind it. */
    if (burst->kind == MARK_DATA &&
        env_now_ns() >= atomic_exchange(&burst->state->empty_until_ns, 0))
        delta.is_durable = burst->rep->ensure_durability;
    delta.dirty[burst->kind] = 1;
    if (compound_is_possible(&burst->view) && env_now_ns() >= burst->state->shared_until_ns) {
        if (may_write_early(burst, early)
                ? compound_lock_mark_and_write(burst, &delta, early, ret_marks)
                : compound_lock_and_mark(burst, &delta, ret_marks))
            return 0;
        burst->state->shared_until_ns = env_now_ns() + SHARED_NS;
        early_marks = burst->is_ahead ? burst->marked : 0; /* they stay while the copies differ */
        mark_and_unlock(burst, burst->marked & ~early_marks, -1);
        burst->marked = 0;
    }
    int ret = replica_lock(&burst->view, &burst->lock);
    if (ret == 0)
        ret = mark_dirty(burst, delta, ret_marks);
    if (ret == 0)
        drop_early_marks(burst, early_marks, ret_marks);
    return ret;
}

static int find_sources(struct burst *burst, struct marks *marks)
{
    struct replicate *rep = burst->rep;

    for_each_replica(i, burst->marked & marks->known)
        marks->dirty[i][burst->kind]--; /* our own */
    replica_set dirty = marks_dirty(marks, burst->kind);
    burst->sources = sources_of(rep, marks, burst->kind);
    if (!burst->sources)
        return sources_missing(rep, &burst->inode->gfid, marks->known);
    burst->view.essential = burst->sources;
    burst->active = marks->known;
    burst->was_dirty = dirty || marks_blamed(marks, burst->kind) == rep->all;
    return burst->state->unsynced[burst->kind].holders ? adopt_unsynced(burst, dirty) : 0;
}

void changelog_prepare(struct burst *burst)
{
    burst->view = replica_view_internal(burst->rep, 0);
    memcpy(burst->view.call.owner.data, &burst->state->owner, sizeof(burst->state->owner));
    for_each_replica(i, burst->view.members)
        burst->has_glusterfs_brick |= !burst->view.link[i].is_mortar;
    burst->lock = replica_lock_of(burst->rep, burst->inode, burst->kind);
}

int changelog_open(struct burst *burst, struct early_write *early)
{
    struct marks marks;

    await_holders(burst);
    changelog_prepare(burst);
    int ret = lock_and_mark(burst, early, &marks);
    return ret < 0 ? ret : find_sources(burst, &marks);
}

bool changelog_open_created(struct burst *burst, const struct fanout *fan)
{
    struct marks marks;

    return compound_create_result(burst, fan, &marks) && find_sources(burst, &marks) == 0;
}

/* --- post-op ---------------------------------------------------------------------------------- */

static struct fanout *sync_active(struct burst *burst)
{
    if (burst->kind != MARK_DATA)
        return marks_fanout(&burst->view, burst->active, burst->inode,
                            &(struct mark_delta){ .is_durable = true });
    AUTO(fd) fd = fd_anonymous(burst->inode);
    const struct fsync_args in = { .fd = fd, .datasync = 1 };
    return fd ? replica_fanout(&burst->view, burst->active, FOP_FSYNC, &in) : NULL;
}

static void sync_changes(struct burst *burst)
{
    const struct replicate *rep = burst->rep;
    AUTO(fanout) fan = sync_active(burst);
    replica_set done = replica_succeeded(fan) | replica_absent(fan); /* absent: deleted since */

    if (changelog_settle(burst, done) == 0)
        return;
    burst->may_differ = true;
    int error = replica_error(fan, burst->active & ~done);
    if (error == -ENOTCONN || error == -ENOMEM)
        set_unsynced(burst,
                     (burst->kind == MARK_DATA ? rep->data_bricks : rep->all) & ~burst->blamed);
    else
        report_loss(burst, error);
}

void changelog_close(struct burst *burst)
{
    if (burst->changes != burst->synced && burst->rep->ensure_durability)
        sync_changes(burst);
    if (burst->may_differ || burst->is_ahead)
        mark_and_unlock(burst, burst->active & ~burst->marked, 1);
    else
        mark_and_unlock(burst, burst->marked, -1);
}
