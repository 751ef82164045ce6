/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick gives a lock to somebody else only after the holder's connection has ended. A descriptor
 * therefore needs checking once for each combination of connections. Its slot holds the last. */
#include "cluster/held_locks.h"

#include <stdlib.h>

#include "cluster/burst.h"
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

brick_set held_locks_holders(const struct fanout *lists, const struct migration_lock *lock)
{
    brick_set holders = 0;

    for_each_brick(i, legs_succeeded(lists))
        holders |= migration_locks_covering(held_locks_of(lists, i), lock) > 0 ? BRICK_BIT(i) : 0;
    return holders;
}

/* Any request through the descriptor would do that no cache answers. */
struct lock_survey held_locks_survey(const struct cluster_view *view, struct fd *fd)
{
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR };
    AUTO(fanout) fan = view_fanout(view, view->members, FOP_FGETXATTR, &args);
    const struct cluster_inode *state = slot_get(&fd->inode->slots, view->cluster->xl);
    brick_set silent = legs_failed_with(fan, -ENOTCONN) | legs_failed_with(fan, -ENOMEM) |
                       legs_failed_with(fan, -ERESTART);
    brick_set answered = fan ? view->members & ~silent : 0;
    struct lock_survey survey = { .refusing = legs_failed_with(fan, -EBADFD) };

    survey.serving = answered & ~survey.refusing & ~legs_absent(fan);
    survey.is_complete = answered == view->cluster->all;
    survey.is_locking = state && state->locking;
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

bool held_locks_stand(struct cluster *cluster, struct fd *fd, const struct fanout *lists,
                      const struct lock_survey *survey)
{
    struct migration_lock lock;

    /* That no brick refuses proves nothing: bricks that got their vote without a lock may have
     * given it to somebody else. But a lock that is being taken is on too few for a moment. */
    if (survey->is_complete && !survey->refusing && survey->is_locking)
        return true;
    for_each_brick(i, legs_succeeded(lists))
        for (size_t at = 0; migration_lock_at(held_locks_of(lists, i), at, &lock); at++)
            if (!cluster_is_quorum(cluster, held_locks_holders(lists, &lock) & survey->serving))
                return false;
    return cluster_is_quorum(cluster, survey->serving) &&
           (!legs_failed_with(lists, -EBADFD) || lost_locks_stand(cluster, fd, survey));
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

int fence_check(struct cluster *cluster, struct fd *fd)
{
    const struct cluster_view view = view_internal(cluster, PID_REBALANCE);
    char gfid[UUID_TEXT_SIZE];

    if (fence_is_clear(&view, fd))
        return 0;
    AUTO(fanout) lists = held_locks_list(cluster, fd, &(struct lock){ 0 });
    if (!lists)
        return -ENOMEM;
    const struct lock_survey survey = held_locks_survey(&view, fd);
    if (held_locks_stand(cluster, fd, lists, &survey)) {
        fence_clear(&view, fd);
        return 0;
    }
    if (!survey.refusing && !(survey.is_complete && cluster_is_quorum(cluster, survey.serving)))
        return -ENOTCONN;
    log_error(cluster->xl, -EBADFD,
              "no quorum has the locks on gfid %s any more: changes are refused",
              gfid_format(fd_gfid(fd), gfid));
    return -EBADFD;
}
