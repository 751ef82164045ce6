/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the mount does without a request, until it ends. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "xlators/mount/fuse/crash/lock_doubts.h"
#include "xlators/mount/fuse/names/bound.h"
#include "xlators/mount/fuse/names/limit.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/sync/bell.h"
#include "xlators/mount/fuse/sync/idle_files.h"
#include "xlators/mount/fuse/sync/timed_sync.h"

#define SYMLINK_KEPT_NS (6 * 3600 * NS_PER_S)

struct chore {
    struct fuse *fuse;
    fuse_chore_fn *fn;
};

/* false: the mount ends. */
static bool chore_pause(struct fuse *fuse, uint64_t pause_ns)
{
    uint64_t until_ns = env_now_ns() + pause_ns;
    int ret = 0;

    HOLD(&fuse->mutex);
    while (!fuse->stopping && ret == 0)
        ret = fcond_wait_until(&fuse->ending, &fuse->mutex, "fuse: chore", until_ns);
    return !fuse->stopping;
}

static void chore_run(void *arg)
{
    AUTO_FREE struct chore *chore = arg;
    struct fuse *fuse = chore->fuse;

    uint64_t pause_ns;

    do
        pause_ns = chore->fn(fuse);
    while (pause_ns && chore_pause(fuse, pause_ns));
    HOLD(&fuse->mutex);
    assert(fuse->chores > 0);
    fuse->chores--;
    fcond_wake_all(&fuse->changed);
}

static int fuse_chore_start(struct fuse *fuse, const char *name, fuse_chore_fn *fn)
{
    struct chore *chore = malloc(sizeof(*chore));
    if (!chore)
        return -ENOMEM;
    *chore = (struct chore){ .fuse = fuse, .fn = fn };
    {
        HOLD(&fuse->mutex);
        fuse->chores++;
    }
    int ret = fiber_start(name, chore_run, chore);
    if (ret == 0)
        return 0;
    free(chore);
    HOLD(&fuse->mutex);
    fuse->chores--;
    return ret;
}

static uint64_t threads_forget(struct fuse *fuse)
{
    thread_cache_empty(&fuse->threads);
    replaced_expire(fuse);
    bound_release(fuse);
    return 2 * NS_PER_S;
}

static uint64_t bars_review(struct fuse *fuse)
{
    pages_review_bars(fuse);
    return 2 * NS_PER_S;
}

static uint64_t locks_review(struct fuse *fuse)
{
    lock_doubts_review(fuse);
    return 2 * NS_PER_S;
}

static void symlink_forget(struct inode *inode, void *fuse)
{
    if (S_ISLNK(inode->type) && inode->lookups)
        kernel_forget_range(fuse, inode, 0, 0);
}

/* Only a READLINK raises a symlink's access time, and the kernel sends none for a cached one. */
static uint64_t symlinks_forget(struct fuse *fuse)
{
    if (chore_pause(fuse, SYMLINK_KEPT_NS))
        inode_table_each(fuse->xl->graph->inodes, symlink_forget, fuse);
    return NS_PER_S;
}

void fuse_chores_start(struct fuse *fuse)
{
    int ret = fuse_chore_start(fuse, "fuse killed readers", requests_of_killed_end);

    if (ret == 0)
        ret = fuse_chore_start(fuse, "fuse open files", pages_poll);
    if (ret == 0)
        ret = fuse_chore_start(fuse, "fuse callers", threads_forget);
    if (ret == 0)
        ret = fuse_chore_start(fuse, "fuse bars", bars_review);
    if (ret == 0)
        ret = fuse_chore_start(fuse, "fuse locks", locks_review);
    if (ret == 0)
        ret = fuse_chore_start(fuse, "fuse idle files", idle_files_sync);
    if (ret == 0)
        ret = fuse_chore_start(fuse, "fuse symlinks", symlinks_forget);
    if (ret == 0 && fuse->bell.state != BELL_OFF)
        ret = fuse_chore_start(fuse, "fuse timed sync", timed_sync_run)
                  ?: fuse_chore_start(fuse, "fuse bell", bell_keep);
    if (ret == 0 && fuse->options.lru_limit)
        ret = fuse_chore_start(fuse, "fuse limit", limit_keep);
    if (ret < 0)
        log_warn(fuse->xl, ret,
                 "killed programs may wait for their bricks, sendfile may return old data, and "
                 "lru-limit is not enforced");
}
