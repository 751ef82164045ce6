/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Blame means that a brick has missed changes. Only a quorum that includes an up-to-date brick may
 * blame, which is why some brick always stays free of it. */
#include "core/guards.h"
#include "fop/changed_names.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/part_lock.h"

bool blame_has_quorum(const struct replica_burst *burst, brick_set survivors)
{
    survivors &= burst->active;
    return (survivors & burst->sources) && cluster_is_quorum(&burst->rep->cluster, survivors);
}

static struct mark_delta blame_of(const struct replica_burst *burst, brick_set bricks,
                                  int32_t count)
{
    struct mark_delta delta = { .is_durable = true };

    delta.names = burst_vouches_for_names(burst) ? NAMES_MARK_BLAME : NAMES_MARK_NONE;
    for_each_brick(i, bricks) {
        delta.pending[i][burst->kind] = count;
        if (burst->kind == MARK_ENTRY && burst->rep->granular_entry_heal)
            delta.pending[i][MARK_DATA] = count; /* entry-changes will lack the names */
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

static int blame_missing(struct replica_burst *burst, brick_set survivors)
{
    brick_set missing = 0;
    int error = -ENOTCONN;

    while (blame_has_quorum(burst, survivors)) {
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

int blame_all_but(struct replica_burst *burst, brick_set survivors)
{
    if ((survivors | burst->blamed) == burst->rep->cluster.all)
        return 0;
    struct blame_lock lock;

    guards_count(GUARD_COPY_BLAMED);
    fmutex_lock(&burst->blaming);
    const int ret = blame_missing(burst, blame_lock_take(&lock, burst, survivors));
    blame_lock_release(&lock);
    fmutex_unlock(&burst->blaming);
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
    burst->sources &= ~losers;
    burst->demoted |= demoted.known;
    const struct mark_delta blame = blame_of(burst, losers & burst->demoted, 1);
    int error = marks_add(&burst->view, burst->active & ~losers, burst->inode, &blame, &blaming);
    *ret_recorded = (burst->demoted & losers) | blaming.known;
    burst->rep->cluster.epoch++;
    count_add(&burst->rep->blames, 1);
    return ret < 0 ? ret : error;
}

int blame_demote(struct replica_burst *burst, brick_set losers)
{
    brick_set recorded = 0;
    struct blame_lock lock;
    int ret = -ENOTCONN;

    fmutex_lock(&burst->blaming);
    const brick_set bricks = blame_lock_take(&lock, burst, burst->active);
    if (burst->sources & bricks & ~losers)
        ret = write_demotion(burst, losers & burst->active, &recorded);
    blame_lock_release(&lock);
    fmutex_unlock(&burst->blaming);
    guards_count(GUARD_COPY_DEMOTED);
    return ret == 0 ? 0 : blame_all_but(burst, recorded);
}
