/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The end of a burst: sync, clear the dirty mark unless the copies may differ, and unlock. */
#include "xlators/cluster/replicate/compound.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/times.h"

bool post_op_needs_sync(const struct burst *base)
{
    const struct replica_burst *burst = (const struct replica_burst *)base;

    assert(burst_has_opened(base));
    return burst->changes != burst->synced && burst->rep->ensure_durability;
}

void post_op_unlock(struct replica_burst *burst, brick_set targets, int32_t dirty)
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

    if (blame_all_but(burst, done) == 0)
        return;
    burst->may_differ = true;
    int error = legs_error(fan, burst->active & ~done);
    if (error == -ENOTCONN || error == -ENOMEM || error == -FOP_OUTDATED)
        unsynced_hand_on(burst, marks_storing(burst->rep, burst->kind) & ~burst->blamed);
    else
        unsynced_report_loss(burst, error);
}

void post_op_sync(struct replica_burst *burst)
{
    times_align(burst);
    if (burst->changes == burst->synced || !burst->rep->ensure_durability)
        return;
    sync_changes(burst);
    burst->synced = burst->changes;
}

static bool can_clear_both(const struct replica_burst *data, const struct replica_burst *metadata)
{
    const brick_set all = data->rep->cluster.all;

    return !metadata->may_differ && (data->marked & data->lock.held) == all &&
           (metadata->marked & metadata->lock.held) == all && view_alive(&data->view) == all &&
           view_alive(&metadata->view) == all && compound_is_supported(&metadata->view);
}

/* Saves a request if the file's metadata is ready for its post-op too. */
static void clear_with_metadata(struct replica_burst *data)
{
    struct claim claim = { .inode = data->inode, .kind = MARK_METADATA };

    if (!burst_seize(&data->rep->cluster, &claim))
        return;
    struct replica_burst *metadata = claim_burst(&claim);
    assert(!post_op_needs_sync(&metadata->base));
    if (can_clear_both(data, metadata)) {
        times_align(metadata);
        compound_clear_both(data, metadata);
    }
    burst_leave(&claim);
}

void post_op_run(struct burst *base)
{
    struct replica_burst *burst = (struct replica_burst *)base;

    if (burst->is_suspended)
        (void)pre_op_resume(base); /* else only the unlock is left */
    post_op_sync(burst);
    /* A brick that is away keeps our mark. Unless it is blamed, it would outrank one clean copy,
     * and self-heal would compare the whole block. It lacks nothing, so a failure is harmless. */
    if (base->was_settled && burst->active && view_alive(&burst->view) != burst->view.members)
        (void)blame_all_but(burst, view_alive(&burst->view));
    if (burst->may_differ || burst->is_ahead) {
        sources_invalidate(burst->rep, burst->inode); /* no recall follows our own mark */
        post_op_unlock(burst, burst->active & ~burst->marked, 1);
    } else {
        if (burst->kind == MARK_DATA)
            clear_with_metadata(burst);
        post_op_unlock(burst, burst->marked, burst->has_lost_mark ? 0 : -1);
    }
    fmutex_fini(&burst->blaming);
}
