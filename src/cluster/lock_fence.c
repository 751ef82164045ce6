/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick gives a lock to somebody else only after the holder's connection has ended. A descriptor
 * therefore needs checking once for each combination of connections. Its slot holds the last. */
#include "cluster/lock_fence.h"

#include <stdlib.h>

#include "cluster/sideline.h"
#include "core/guards.h"
#include "fop/keys.h"

struct fence {
    _Atomic uint64_t cleared; /* a digest of the connections */
};

static bool is_quorum(const struct xlator *set, uint32_t seats)
{
    const struct cluster *cluster = set->state;

    return cluster_is_quorum(cluster, seats & cluster->all);
}

/* Bricks that are being filled get their votes back. */
static bool may_be_quorum(const struct xlator *set, uint32_t seats)
{
    const struct cluster *cluster = set->state;

    return is_quorum(set, seats) || cluster_is_enough(cluster, seats & cluster->all);
}

struct lock_voters cluster_voters(const struct cluster *cluster)
{
    assert(cluster->xl->state == cluster);
    return (struct lock_voters){ .children = cluster->xl->children,
                                 .count = cluster->count,
                                 .set = cluster->xl,
                                 .is_quorum = is_quorum };
}

brick_set bricks_refusing(const struct cluster *cluster, struct fd *fd)
{
    brick_set refusing = 0;

    for_each_brick(i, fd->inode->was_locked ? cluster->all : 0)
        refusing |= xlator_refuses(cluster->xl->children[i], fd) ? BRICK_BIT(i) : 0;
    return refusing;
}

brick_set bricks_granting(const struct cluster *cluster, const struct inode *inode,
                          struct lock_filter filter)
{
    brick_set granting = 0;

    for_each_brick(i, cluster->all)
        granting |= lock_grants_have(inode, cluster->xl->children[i], filter) ? BRICK_BIT(i) : 0;
    return granting;
}

/* Any request through the descriptor would do that no cache answers. That no brick refuses proves
 * nothing: bricks that got their vote without a lock may have given it to somebody else. */
int locks_examine(const struct cluster_view *view, struct fd *fd, struct lock_filter filter,
                  struct lock_survey *ret_survey)
{
    const struct cluster *cluster = view->cluster;
    struct lock_voters voters = cluster_voters(cluster);
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR };
    AUTO(fanout) fan = view_fanout(view, view->members, FOP_FGETXATTR, &args);
    const brick_set silent = legs_failed_with(fan, -ENOTCONN) | legs_failed_with(fan, -ENOMEM) |
                             legs_failed_with(fan, -ERESTART);
    const brick_set answered = fan ? view->members & ~silent : 0;
    const brick_set refusing = legs_failed_with(fan, -EBADFD);
    const brick_set serving = answered & ~refusing & ~legs_absent(fan);
    const bool is_served = cluster_is_quorum(cluster, serving);
    char gfid[UUID_TEXT_SIZE];

    *ret_survey = (struct lock_survey){ serving, refusing };
    if (is_served &&
        locks_stand(fd->inode, refusing ? locks_protecting(fd) : filter, &voters, serving))
        return 0;
    if (!refusing && !(answered == cluster->all && is_served))
        return -ENOTCONN;
    voters.is_quorum = may_be_quorum;
    if (locks_lose_fallen(fd->inode, &voters))
        log_error(cluster->xl, -EBADFD,
                  "a lock on gfid %s is lost: descriptors that it may have protected fail until "
                  "they are opened again",
                  gfid_format(fd_gfid(fd), gfid));
    return -EBADFD;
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

bool fence_is_clear(const struct cluster_view *view, struct fd *fd)
{
    if (fd->anonymous || fd->is_dir)
        return true;
    if (fd->is_void)
        return false;
    const struct fence *fence = slot_get(&fd->slots, view->cluster->xl);
    if (fence && fence->cleared == digest_of(view))
        return true;
    if (lock_table_has(fd->inode, locks_protecting(fd)) || bricks_refusing(view->cluster, fd))
        return false;
    fence_clear(view, fd);
    return true;
}

int fence_check(struct cluster *cluster, struct fd *fd)
{
    const struct cluster_view view = view_internal(cluster, PID_REBALANCE);
    char gfid[UUID_TEXT_SIZE];
    struct lock_survey survey;

    if (fence_is_clear(&view, fd))
        return 0;
    const int ret = locks_examine(&view, fd, locks_protecting(fd), &survey);
    if (ret == 0)
        fence_clear(&view, fd);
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
