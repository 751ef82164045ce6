/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick gives a lock to somebody else only after the holder's connection has ended. A descriptor
 * therefore needs checking once for each combination of connections. Its slot holds the last. */
#include "cluster/held_locks.h"

#include <endian.h>
#include <stdlib.h>

#include "cluster/burst.h"
#include "cluster/sideline.h"
#include "core/guards.h"
#include "fop/lock_keys.h"

struct fence {
    _Atomic uint64_t cleared; /* a digest of the connections */
};

struct fanout *held_locks_list(struct cluster *cluster, struct fd *fd, const struct lock *range)
{
    struct call call = { .pid = PID_REBALANCE, .fail_fast = true };
    AUTO(dict) xdata = range ? dict_new() : NULL;
    const struct fgetxattr_args args = { .fd = fd, .name = KNOWN_LOCKS_XATTR, .xdata = xdata };

    if (range) {
        const uint64_t ends[] = { range->start,
                                  range->len ? range->start + range->len - 1 : UINT64_MAX };
        if (!xdata || dict_set_bytes(xdata, KNOWN_LOCKS_RANGE_KEY, ends, sizeof(ends)) < 0)
            return NULL;
    }
    AUTO(fanout) lists = fanout_new(&call, cluster->count);
    for_each_brick(i, lists ? cluster->all : 0) { /* in place: no call waits */
        struct fanout_leg *leg = &lists->leg[i];
        leg->child = cluster->xl->children[i];
        leg->op = FOP_FGETXATTR;
        leg->ret = fop_fgetxattr(leg->child, &call, &args, &leg->reply.fgetxattr);
    }
    return legs_failed_with(lists, -ENOMEM) ? NULL : TAKE(lists);
}

brick_set held_locks_bricks(const struct fanout *lists)
{
    brick_set locked = 0;

    for_each_brick(i, legs_succeeded(lists))
        locked |= held_locks_of(lists, i) ? BRICK_BIT(i) : 0;
    return locked;
}

brick_set held_locks_holders(const struct fanout *lists, const struct migration_lock *lock)
{
    brick_set holders = 0;

    for_each_brick(i, legs_succeeded(lists))
        holders |= migration_locks_covering(held_locks_of(lists, i), lock) > 0 ? BRICK_BIT(i) : 0;
    return holders;
}

/* --- changes in flight ------------------------------------------------------------------------ */

void lock_change_begin(struct lock_change *change, const struct cluster_view *view,
                       struct inode *inode, const struct lock *range)
{
    *change = (struct lock_change){
        .owner = view->call.owner,
        .start = range->start,
        .end = range->len ? range->start + range->len - 1 : UINT64_MAX,
        .state = cluster_inode_of(view->cluster, inode),
    };
    if (!change->state)
        return;
    HOLD(&view->cluster->mutex);
    LIST_INSERT_HEAD(&change->state->lock_changes, change, link);
}

void lock_change_end(struct lock_change *change, struct cluster *cluster)
{
    if (!change->state)
        return;
    HOLD(&cluster->mutex);
    LIST_REMOVE(change, link);
    change->state->lock_changes_ended++;
}

static struct lock_snapshot *changes_copy(struct cluster *cluster,
                                          const struct cluster_inode *state)
{
    const struct lock_change *change;
    size_t count = 0;

    HOLD(&cluster->mutex);
    LIST_FOREACH(change, &state->lock_changes, link)
    count++;
    struct lock_snapshot *snapshot = calloc(1, sizeof(*snapshot) + count * sizeof(*change));
    if (!snapshot)
        return NULL;
    LIST_FOREACH(change, &state->lock_changes, link)
    snapshot->changes[snapshot->change_count++] = *change;
    return snapshot;
}

struct lock_snapshot *lock_snapshot_new(struct cluster *cluster, struct fd *fd,
                                        const struct lock *range)
{
    const struct cluster_inode *state = cluster_inode_of(cluster, fd->inode);

    while (state) { /* repeats only if another thread ends a change meanwhile */
        const uint64_t ended = state->lock_changes_ended;
        AUTO(fanout) lists = held_locks_list(cluster, fd, range);
        AUTO(lock_snapshot) snapshot = lists ? changes_copy(cluster, state) : NULL;
        if (!snapshot)
            break;
        snapshot->lists = TAKE(lists);
        if (state->lock_changes_ended == ended)
            return TAKE(snapshot);
    }
    return NULL;
}

void lock_snapshot_free(struct lock_snapshot *snapshot)
{
    if (snapshot)
        fanout_free(snapshot->lists);
    free(snapshot);
}

/* Whether the owner's byte at `start` is being changed. Lowers *end to where that stays so. */
static bool is_changing(const struct lock_snapshot *snapshot, const struct lkowner *owner,
                        uint64_t start, uint64_t *end)
{
    for (size_t i = 0; i < snapshot->change_count; i++) {
        const struct lock_change *change = &snapshot->changes[i];
        if (!lkowner_equal(&change->owner, owner) || change->end < start)
            continue;
        *end = MIN(*end, change->start <= start ? change->end : change->start - 1);
        if (change->start <= start)
            return true;
    }
    return false;
}

/* --- the verdict ------------------------------------------------------------------------------ */

/* Any request through the descriptor would do that no cache answers. */
struct lock_survey held_locks_survey(const struct cluster_view *view, struct fd *fd)
{
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR };
    AUTO(fanout) fan = view_fanout(view, view->members, FOP_FGETXATTR, &args);
    brick_set silent = legs_failed_with(fan, -ENOTCONN) | legs_failed_with(fan, -ENOMEM) |
                       legs_failed_with(fan, -ERESTART);
    brick_set answered = fan ? view->members & ~silent : 0;
    struct lock_survey survey = { .refusing = legs_failed_with(fan, -EBADFD) };

    survey.serving = answered & ~survey.refusing & ~legs_absent(fan);
    survey.is_complete = answered == view->cluster->all;
    return survey;
}

/* A lock that one brick has lost may never have reached the others, which then list nothing. */
static bool lost_locks_stand(struct cluster *cluster, struct fd *fd,
                             const struct lock_survey *survey)
{
    AUTO(fanout) lists = held_locks_list(cluster, fd, &(struct lock){ 0 });
    struct migration_lock lock;

    for_each_brick(i, legs_failed_with(lists, -EBADFD))
        if (!migration_lock_at(held_locks_of(lists, i), 0, &lock) ||
            !cluster_is_quorum(cluster, held_locks_holders(lists, &lock) & survey->serving))
            return false;
    return lists != NULL;
}

/* Whether a quorum has every part of the lock that is not being changed. */
static bool lock_stands(const struct cluster *cluster, const struct lock_snapshot *snapshot,
                        struct migration_lock lock, brick_set serving)
{
    const struct lkowner owner = migration_lock_decode(&lock).owner;
    const uint64_t last = be64toh(lock.end);

    for (;;) {
        uint64_t end = last;
        const bool is_exempt = is_changing(snapshot, &owner, be64toh(lock.start), &end);
        lock.end = htobe64(end);
        if (!is_exempt &&
            !cluster_is_quorum(cluster, held_locks_holders(snapshot->lists, &lock) & serving))
            return false;
        if (end == last)
            return true;
        lock.start = htobe64(end + 1);
    }
}

/* That no brick refuses proves nothing: bricks that got their vote without a lock may have given it
 * to somebody else. */
bool held_locks_stand(struct cluster *cluster, struct fd *fd, const struct lock_snapshot *snapshot,
                      const struct lock_survey *survey)
{
    const struct fanout *lists = snapshot->lists;
    struct migration_lock lock;

    for_each_brick(i, legs_succeeded(lists))
        for (size_t at = 0; migration_lock_at(held_locks_of(lists, i), at, &lock); at++)
            if (!lock_stands(cluster, snapshot, lock, survey->serving))
                return false;
    return cluster_is_quorum(cluster, survey->serving) &&
           (!legs_failed_with(lists, -EBADFD) || lost_locks_stand(cluster, fd, survey));
}

bool replaced_locks_stood(const struct cluster *cluster, const struct lock_snapshot *before,
                          const struct lock_change *request, brick_set granted)
{
    struct migration_lock lock;

    for_each_brick(i, legs_succeeded(before->lists))
        for (size_t at = 0; migration_lock_at(held_locks_of(before->lists, i), at, &lock); at++) {
            const struct lkowner owner = migration_lock_decode(&lock).owner;
            if (lock.is_flock || !lkowner_equal(&owner, &request->owner))
                continue;
            lock.start = htobe64(MAX(be64toh(lock.start), request->start));
            lock.end = htobe64(MIN(be64toh(lock.end), request->end));
            if (!lock_stands(cluster, before, lock, granted))
                return false;
        }
    return true;
}

/* --- fencing ---------------------------------------------------------------------------------- */

static uint64_t digest_of(const struct cluster_view *view)
{
    uint64_t digest = 1 + view->cluster->unfilled;

    for_each_brick(i, view->cluster->all)
        digest = digest * 1000003 + view->link[i].connection;
    return digest;
}

static void fence_clear(const struct cluster_view *view, struct fd *fd)
{
    struct fence *fence = slot_get(&fd->slots, view->cluster->xl);

    if (!fence) {
        struct fence *fresh = calloc(1, sizeof(*fresh));
        fence = fresh ? slot_add(&fd->slots, view->cluster->xl, fresh) : NULL;
        if (fence != fresh)
            free(fresh);
    }
    if (fence) /* otherwise the next change checks again */
        fence->cleared = digest_of(view);
}

static bool has_no_locks(const struct fanout *lists)
{
    for_each_brick(i, legs_succeeded(lists))
        if (held_locks_of(lists, i))
            return false;
    return lists && !legs_failed_with(lists, -EBADFD);
}

bool fence_is_clear(const struct cluster_view *view, struct fd *fd)
{
    if (fd->anonymous || fd->is_dir)
        return true;
    const struct fence *fence = slot_get(&fd->slots, view->cluster->xl);
    if (fence && fence->cleared == digest_of(view))
        return true;
    AUTO(fanout) lists = held_locks_list(view->cluster, fd, &(struct lock){ 0 });
    if (!has_no_locks(lists))
        return false;
    fence_clear(view, fd);
    return true;
}

static int fence_examine(const struct cluster_view *view, struct fd *fd, bool *ret_is_refused)
{
    struct cluster *cluster = view->cluster;
    AUTO(lock_snapshot) snapshot = lock_snapshot_new(cluster, fd, &(struct lock){ 0 });

    if (!snapshot)
        return -ENOMEM;
    const struct lock_survey survey = held_locks_survey(view, fd);
    if (held_locks_stand(cluster, fd, snapshot, &survey)) {
        snapshot->change_count = 0; /* a verdict that depends on an exemption is not remembered */
        if (held_locks_stand(cluster, fd, snapshot, &survey))
            fence_clear(view, fd);
        return 0;
    }
    *ret_is_refused = survey.refusing;
    if (!survey.refusing && !(survey.is_complete && cluster_is_quorum(cluster, survey.serving)))
        return -ENOTCONN;
    return -EBADFD;
}

int fence_check(struct cluster *cluster, struct fd *fd)
{
    const struct cluster_view view = view_internal(cluster, PID_REBALANCE);
    char gfid[UUID_TEXT_SIZE];
    bool is_refused = false;

    if (fence_is_clear(&view, fd))
        return 0;
    int ret = fence_examine(&view, fd, &is_refused);
    /* Another thread may have been releasing a descriptor, whose locks go without a request. */
    if (ret == -EBADFD && !is_refused)
        ret = fence_examine(&view, fd, &is_refused);
    if (ret != -EBADFD)
        return ret;
    if (view.spare) {
        sideline_lift(cluster); /* that brick may complete the locks' quorum */
        return -ENOTCONN;
    }
    guards_count(GUARD_LOCK_WITHOUT_QUORUM);
    log_error(cluster->xl, -EBADFD,
              "no quorum has the locks on gfid %s any more: changes are refused",
              gfid_format(fd_gfid(fd), gfid));
    return -EBADFD;
}
