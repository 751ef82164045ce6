/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A SETATTR or FSETATTR that travels with its burst's lock and mark. If only some bricks run it, it
 * is undone while they are still locked, so a race between clients leaves nothing to heal. */
#include "cluster/lock_fence.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/compound.h"

static int32_t valid_of(const struct early_change *early)
{
    return early->op == FOP_SETATTR ? ((const struct setattr_args *)early->args)->valid
                                    : ((const struct fsetattr_args *)early->args)->valid;
}

/* A guess that saves an undo: of an inode that awaits healing, only the stale copies are clean. */
static bool is_probably_clean(const struct replica_burst *burst)
{
    const struct replica_inode *state = burst->state;

    HOLD(&burst->rep->cluster.mutex);
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if ((kind != MARK_METADATA && state->base.burst[kind]) ||
            (state->checked_ns && (burst->rep->cluster.data_bricks & ~state->readable[kind])))
            return false;
    return true;
}

/* A change of owner cannot be undone, because it removes the file's capabilities. */
bool early_setattr_is_possible(const struct replica_burst *burst, const struct early_change *early)
{
    struct fd *fd = fop_subject_fd(early->op, early->args);

    return !(valid_of(early) & (VALID_UID | VALID_GID | VALID_SIZE)) && early->call->pid >= 0 &&
           !early->is_in_doubt && !burst->state->unsynced[MARK_METADATA].holders &&
           !burst->rep->cluster.unfilled && compound_reaches_all(&burst->view) &&
           is_probably_clean(burst) && (!fd || fence_is_clear(&burst->view, fd));
}

static bool undo_on(const struct replica_burst *burst, const struct early_change *early,
                    unsigned brick, const union fop_reply *done)
{
    const struct setattr_args in = {
        .inode = burst->inode,
        .stat = early->op == FOP_SETATTR ? done->setattr.prestat : done->fsetattr.prestat,
        .valid = valid_of(early) & (VALID_MODE | VALID_ATIME | VALID_MTIME),
    };
    struct cluster_view view = burst->view;
    struct setattr_reply out = { 0 };

    assert(burst->lock.held & BRICK_BIT(brick));
    if ((in.valid & VALID_MODE) && S_ISREG(in.stat.mode) && (in.stat.mode & (S_ISUID | S_ISGID)))
        return false; /* a write since then would have removed these bits */
    view.call = view_connected(view.cluster, early->call).call;
    if (view.call.uid != in.stat.uid) /* any writer may set the times to now, but not back */
        view.call.uid = 0;
    const bool is_undone = view_send(&view, brick, FOP_SETATTR, &in, &out) >= 0 &&
                           out.poststat.mode == in.stat.mode;
    setattr_reply_fini(&out);
    return is_undone;
}

/* Returns where the old attributes are on disk again. */
static brick_set undo(const struct replica_burst *burst, const struct early_change *early,
                      const struct fanout *fan)
{
    brick_set undone = 0;
    struct marks synced = { 0 };

    for_each_brick(i, legs_succeeded(fan) & burst->marked)
        undone |= undo_on(burst, early, i, &fan->leg[i].reply) ? BRICK_BIT(i) : 0;
    if (undone)
        (void)marks_add(&burst->view, undone, burst->inode,
                        &(struct mark_delta){ .is_durable = true }, &synced);
    return synced.known;
}

/* A brick that has not marked has not run it, unless its reply is lost. */
static brick_set possibly_changed(const struct replica_burst *burst, const struct fanout *fan)
{
    const brick_set refusing = legs_failed_with(fan, -EAGAIN) | legs_failed_with(fan, -EPERM) |
                               legs_failed_with(fan, -EACCES) | legs_absent(fan);

    return (burst->lock.held & ~refusing) | legs_failed_with(fan, -ENOTCONN);
}

bool early_setattr_run(struct replica_burst *burst, const struct mark_delta *delta,
                       struct early_change *early, struct marks *ret_marks)
{
    AUTO(fanout) fan = compound_send_early(burst, delta, early, ret_marks);
    const bool is_open = burst->marked == burst->view.members;

    if (is_open && !legs_failed_with(fan, -EAGAIN)) {
        burst->is_ahead = true;
        early->replies = TAKE(fan);
        return true;
    }
    const brick_set doubtful = possibly_changed(burst, fan) & ~undo(burst, early, fan);
    burst->marked &= ~doubtful;
    early->is_in_doubt = doubtful != 0;
    return is_open && !doubtful;
}
