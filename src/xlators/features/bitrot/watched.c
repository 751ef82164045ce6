/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file's lock, and its sums in memory. */
#include <errno.h>
#include <stdlib.h>

#include "xlators/features/bitrot/bitrot.h"

enum {
    DESCRIPTOR_SHARE = 16
};

void watched_free(struct bitrot *bitrot, struct watched *watched)
{
    sums_forget(&bitrot->home, &watched->sums);
    frwlock_fini(&watched->lock);
    fmutex_fini(&watched->syncing);
    free(watched);
}

static struct watched *watched_of(struct bitrot *bitrot, struct inode *inode)
{
    struct watched *stored = slot_get(&inode->slots, bitrot->xl);
    struct watched *made = stored ? NULL : calloc(1, sizeof(*made));

    if (!made)
        return stored;
    frwlock_init(&made->lock);
    fmutex_init(&made->syncing);
    stored = slot_add(&inode->slots, bitrot->xl, made);
    if (stored != made)
        watched_free(bitrot, made);
    return stored;
}

static bool has_too_many_open(const struct bitrot *bitrot)
{
    return bitrot->home.open > 0 && bitrot->home.open > env_files_max() / DESCRIPTOR_SHARE;
}

struct backing_call {
    struct bitrot *bitrot;
    struct watched *watched;
    struct backing backing;
    backing_fn *fn;
    void *arg;
    int ret;
};

/* Until that has succeeded, the slots must not change. */
static void removal_settle(struct backing_call *job)
{
    if (removal_finish(job->bitrot, &job->backing, job->watched->outcome) == 0)
        job->watched->outcome = REMOVAL_INTERRUPTED;
    else
        job->backing.sums->is_read_only = true;
}

static void job_hop(void *arg)
{
    struct backing_call *job = arg;

    job->ret = backing_open(&job->backing);
    if (job->ret == 0 && job->backing.sums->removal.end)
        removal_settle(job);
    if (job->ret == 0 && job->backing.has_foreign)
        job->ret = foreign_adopt(job->bitrot, &job->backing);
    if (job->ret == 0)
        job->ret = size_judge(job->bitrot, &job->backing);
    if (job->ret == 0 && job->fn)
        job->ret = job->fn(job->bitrot, &job->backing, job->arg);
    backing_close(&job->backing);
}

int watched_run_locked(struct bitrot *bitrot, struct inode *inode, struct watched *watched,
                       backing_fn *fn, void *arg)
{
    struct backing_call job = {
        .bitrot = bitrot,
        .watched = watched,
        .backing = { .home = &bitrot->home, .sums = &watched->sums, .gfid = inode->gfid },
        .fn = fn,
        .arg = arg,
    };

    hop(pool_default(), job_hop, &job);
    census_note_change(bitrot->census, &inode->gfid, job.backing.was_written);
    watched->has_foreign = job.backing.has_foreign;
    if (job.backing.needs_sync)
        watched->is_synced = false;
    if (watched->sums.length > SCAN_BLOCKS)
        bitrot->has_large_tables = true;
    if (job.backing.was_reset)
        signer_note(bitrot, &inode->gfid);
    return job.ret;
}

int watched_run(struct bitrot *bitrot, struct inode *inode, backing_fn *fn, void *arg)
{
    struct watched *watched = watched_of(bitrot, inode);

    if (!watched)
        return -ENOMEM;
    frwlock_write(&watched->lock);
    const int ret = watched_run_locked(bitrot, inode, watched, fn, arg);
    frwlock_unlock(&watched->lock);
    return ret;
}

static void sync_hop(void *arg)
{
    struct backing_call *job = arg;
    struct backing *backing = &job->backing;
    const bool is_inline = backing->sums->kind == SUMS_INLINE;

    backing->fd = is_inline ? handle_open(backing->home, &backing->gfid, O_RDONLY) : -1;
    job->ret = is_inline && backing->fd < 0 ? backing->fd : sums_sync(backing);
    backing_close(backing);
}

/* The first write syncs too, because an earlier process may have died before it did. */
int watched_sync(struct bitrot *bitrot, struct inode *inode, struct watched *watched)
{
    if (watched->is_synced || watched->sums.kind == SUMS_NONE)
        return 0;
    struct backing_call job = {
        .backing = { .home = &bitrot->home, .sums = &watched->sums, .gfid = inode->gfid }
    };
    FLOCK(&watched->syncing);
    if (!watched->is_synced)
        hop(pool_default(), sync_hop, &job);
    watched->is_synced = job.ret == 0;
    return job.ret;
}

int watched_enter(struct bitrot *bitrot, struct inode *inode, struct watched **ret_watched)
{
    struct watched *watched = watched_of(bitrot, inode);
    int ret = watched ? 0 : -ENOMEM;

    while (ret == 0) {
        frwlock_read(&watched->lock);
        *ret_watched = watched;
        if (watched->sums.kind != SUMS_UNKNOWN)
            return 0;
        frwlock_unlock(&watched->lock);
        ret = watched_run(bitrot, inode, NULL, NULL);
    }
    return ret;
}

int watched_enter_exclusive(struct bitrot *bitrot, struct inode *inode,
                            struct watched **ret_watched)
{
    struct watched *watched = *ret_watched = watched_of(bitrot, inode);

    if (!watched)
        return -ENOMEM;
    frwlock_write(&watched->lock);
    const int ret = watched->sums.kind == SUMS_UNKNOWN
                        ? watched_run_locked(bitrot, inode, watched, NULL, NULL)
                        : 0;
    if (ret < 0)
        frwlock_unlock(&watched->lock);
    return ret;
}

void watched_leave(struct bitrot *bitrot, struct watched *watched)
{
    const bool closes = watched->sums.kind == SUMS_TABLE && has_too_many_open(bitrot);

    frwlock_unlock(&watched->lock);
    if (!closes)
        return;
    frwlock_write(&watched->lock);
    sums_forget(&bitrot->home, &watched->sums);
    frwlock_unlock(&watched->lock);
}

int watched_slots(struct bitrot *bitrot, struct inode *inode, uint64_t first, unsigned count,
                  uint64_t *slots)
{
    struct watched *watched = NULL;
    int ret = watched_enter(bitrot, inode, &watched);

    if (ret != 0) {
        memset(slots, 0, count * sizeof(*slots));
        return ret == -ENOENT ? 0 : ret;
    }
    ret = sums_get(&watched->sums, first, count, slots);
    watched_leave(bitrot, watched);
    return ret;
}
