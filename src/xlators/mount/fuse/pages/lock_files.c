/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/lock_files.h"

#include "core/env.h"
#include "core/env_fs.h"
#include "core/env_proc.h"

enum {
    ANCESTORS_MAX = 64,
    OPENERS_MAX = 64, /* beyond that, everybody counts as working under a lock */
};

struct search {
    pid_t thread;
    pid_t openers[OPENERS_MAX];
    unsigned count;
    bool is_found;
};

static bool has_flock(struct handle *handle)
{
    HOLD(&handle->mutex);
    for (const struct handle_owner *at = handle->owners; at; at = at->next)
        if (at->is_flock && at->may_hold)
            return true;
    return false;
}

static void openers_collect(struct fuse *fuse, struct search *search)
{
    HOLD(&fuse->handles_mutex);
    fuse->lacks_lock_files = true; /* first, so that a grant meanwhile clears it again */
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link)) {
        if (at->writes_unseen || at->refs == 0 || !has_flock(at))
            continue;
        fuse->lacks_lock_files = false;
        search->is_found |= search->count == OPENERS_MAX;
        if (search->count < OPENERS_MAX)
            search->openers[search->count++] = at->fd->pid;
    }
}

static void ancestors_search(void *arg)
{
    struct search *search = arg;
    struct env_lineage lineage = { .parent = search->thread };

    for (unsigned depth = 0; depth < ANCESTORS_MAX && lineage.parent && !search->is_found &&
                             env_thread_lineage(lineage.parent, &lineage) == 0;
         depth++)
        for (unsigned i = 0; i < search->count; i++)
            search->is_found |= env_process_has_thread(lineage.process, search->openers[i]);
}

static bool may_have_lock_files(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    return !fuse->lacks_lock_files;
}

bool works_under_lock_file(struct fuse *fuse, pid_t thread)
{
    struct search search = { .thread = thread };

    if (may_have_lock_files(fuse))
        openers_collect(fuse, &search);
    if (search.count > 0 && !search.is_found)
        hop(pool_default(), ancestors_search, &search);
    return search.is_found;
}
