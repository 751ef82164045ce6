/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/sync_all.h"

#include <errno.h>

#include "core/env_clone.h"
#include "core/env_fs.h"
#include "xlators/storage/posix/mdata.h"

struct syncing {
    struct posix *posix;
    bool is_best_effort;
    int ret;
};

/* Without a journal, ext4 writes its last blocks after it has flushed the disk's cache. */
static void sync_hop(void *arg)
{
    struct syncing *syncing = arg;
    const int root = syncing->posix->root_fd;

    if (!syncing->is_best_effort && !env_syncfs_is_reliable(root)) {
        syncing->ret = -EOPNOTSUPP;
        return;
    }
    mdata_store_all(syncing->posix);
    syncing->ret = env_syncfs(root) ?: env_fsync(root, false);
}

/* The kernel reports a failed write once, and it may be another client's. So a failure is final. */
int brick_sync_all(struct posix *posix, bool is_best_effort)
{
    struct sync_all *state = &posix->sync_all;
    const uint64_t earlier = state->started;
    struct syncing syncing = { .posix = posix, .is_best_effort = is_best_effort };

    FLOCK(&state->running);
    if (is_best_effort) {
        hop(pool_data(), sync_hop, &syncing);
        state->has_failed |= syncing.ret < 0;
        return syncing.ret;
    }
    if (state->has_failed)
        return -EOPNOTSUPP;
    if (state->started != earlier) /* one has begun and ended since this request came */
        return 0;
    state->started++;
    hop(pool_data(), sync_hop, &syncing);
    state->has_failed = syncing.ret < 0;
    return syncing.ret;
}
