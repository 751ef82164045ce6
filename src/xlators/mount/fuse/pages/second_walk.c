/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/second_walk.h"

#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/state.h"

#define WALK_LIMIT_NS (60 * NS_PER_S) /* a thread that has not come back by then has ended */

static struct second_walker *walker_find_locked(struct pages *pages, uint32_t thread)
{
    for (unsigned i = 0; i < SECOND_WALKERS_MAX; i++)
        if (pages->second_walks.walkers[i].thread == thread)
            return &pages->second_walks.walkers[i];
    return NULL;
}

static struct second_walker *walker_spare_locked(struct pages *pages)
{
    for (unsigned i = 0; i < SECOND_WALKERS_MAX; i++) {
        struct second_walker *walker = &pages->second_walks.walkers[i];
        if (!walker->is_under_way || env_now_ns() > walker->sent_ns + WALK_LIMIT_NS)
            return walker;
    }
    return NULL;
}

/* Ends the thread's second walk. Returns whether it has made one, now or for this change. */
static bool has_walked(const struct request *req, struct pages *pages)
{
    HOLD(&req->fuse->mutex);
    struct second_walker *walker = walker_find_locked(pages, req->in.pid);

    if (!walker)
        return false;
    const bool was_under_way = walker->is_under_way;
    walker->is_under_way = false;
    return was_under_way || walker->permissions_ns == pages->held.permissions_ns;
}

static bool walker_add(const struct request *req, struct pages *pages)
{
    HOLD(&req->fuse->mutex);
    struct second_walker *walker = walker_find_locked(pages, req->in.pid)
                                       ?: walker_spare_locked(pages);

    if (walker)
        *walker = (struct second_walker){ req->in.pid, true, pages->held.permissions_ns,
                                          env_now_ns() };
    return walker != NULL;
}

bool second_walk_is_due(struct request *req, const struct iatt *stat, bool is_repeated)
{
    struct pages *pages = pages_of(req->fuse, request_inode(req));

    return req->in.uid && req->in.pid && held_permissions_are_new(pages, stat) &&
           !has_walked(req, pages) && pages->watch.readers > 0 && !is_repeated &&
           caller_checks_path(req) && walker_add(req, pages);
}

void second_walk_end(const struct request *req)
{
    struct pages *pages = pages_of(req->fuse, request_inode(req));

    if (pages && req->in.pid && pages->held.permissions_ns)
        (void)has_walked(req, pages);
}
