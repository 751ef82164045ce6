/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file's state in memory, and the locks on its blocks. */
#include <errno.h>
#include <stdlib.h>

#include "xlators/features/bitrot/bitrot.h"

void watched_free(struct bitrot *bitrot, struct watched *watched)
{
    assert(TAILQ_EMPTY(&watched->locks));
    tables_close(bitrot, watched);
    late_log_fini(&watched->late);
    pthread_mutex_destroy(&watched->mutex);
    free(watched);
}

static struct watched *watched_of(struct bitrot *bitrot, struct inode *inode)
{
    struct watched *stored = slot_get(&inode->slots, bitrot->xl);
    struct watched *made = stored ? NULL : calloc(1, sizeof(*made));

    if (!made)
        return stored;
    pthread_mutex_init(&made->mutex, NULL);
    fcond_init(&made->unlocked);
    TAILQ_INIT(&made->locks);
    late_log_init(&made->late);
    made->table = made->old.fd = -1;
    stored = slot_add(&inode->slots, bitrot->xl, made);
    if (stored != made)
        watched_free(bitrot, made);
    return stored;
}

static bool is_blocked_locked(const struct watched *state, const struct block_lock *lock)
{
    for (const struct block_lock *older = TAILQ_FIRST(&state->locks); older != lock;
         older = TAILQ_NEXT(older, link))
        if (older->first < lock->end && lock->first < older->end &&
            !(older->is_shared && lock->is_shared))
            return true;
    return false;
}

static void lock_await(struct watched *state, struct block_lock *lock)
{
    HOLD(&state->mutex);

    TAILQ_INSERT_TAIL(&state->locks, lock, link);
    while (is_blocked_locked(state, lock))
        fcond_wait(&state->unlocked, &state->mutex, "blocks with checksums");
}

/* Afterwards the table has the sums of these blocks; for NO_BLOCK, of all finished writes. */
static int file_lock(struct file *file, uint64_t first, uint64_t end, bool is_shared)
{
    struct watched *state = file->state = file->state ?: watched_of(file->bitrot, file->inode);

    assert(!file->is_locked && first < end);
    if (!state)
        return -ENOMEM;
    file->lock = (struct block_lock){ .first = first, .end = end, .is_shared = is_shared };
    lock_await(state, &file->lock);
    file->is_locked = true;
    if (state->late.count > 0 && (!file->leaves_late || end == UINT64_MAX))
        late_store(file->bitrot, state, end == UINT64_MAX ? 0 : first, end);
    return 0;
}

bool file_try_enter(struct file *file)
{
    struct watched *state = file->state = watched_of(file->bitrot, file->inode);

    assert(!file->is_locked);
    if (!state)
        return false;
    file->lock = (struct block_lock){ .end = UINT64_MAX };
    HOLD(&state->mutex);
    file->is_locked = TAILQ_EMPTY(&state->locks) && state->late.count == 0;
    if (file->is_locked)
        TAILQ_INSERT_TAIL(&state->locks, &file->lock, link);
    return file->is_locked;
}

/* may_close: if too many tables are open, and nobody else uses this one. */
static void file_unlock(struct file *file, bool may_close)
{
    struct watched *state = file->state;
    struct sums_home *home = &file->bitrot->home;

    if (!file->is_locked)
        return;
    HOLD(&state->mutex);
    TAILQ_REMOVE(&state->locks, &file->lock, link);
    fcond_wake_all(&state->unlocked);
    file->is_locked = false;
    if (may_close && TAILQ_EMPTY(&state->locks) && (state->table >= 0 || state->old.fd >= 0) &&
        home->open > home->open_max && state->late.count == 0) {
        tables_close(file->bitrot, state);
        state->is_loaded = false;
    }
}

void file_leave(struct file *file)
{
    file_unlock(file, true);
}

struct visit {
    struct file *file;
    bool loads;
    file_fn *fn;
    void *arg;
    int ret;
};

int file_run_on(struct file *file, int fd, bool loads, file_fn *fn, void *arg)
{
    file->fd = fd;
    int ret = env_fstat(fd, &file->st);
    if (ret == 0 && loads)
        ret = state_load(file);
    if (ret == 0 && fn)
        ret = fn(file, arg);
    file->fd = -1;
    return ret;
}

static void visit_hop(void *arg)
{
    struct visit *visit = arg;
    struct file *file = visit->file;
    AUTO_FD fd = handle_open(&file->bitrot->home, &file->inode->gfid, O_RDONLY);

    visit->ret = fd < 0 ? fd : file_run_on(file, fd, visit->loads, visit->fn, visit->arg);
}

static int file_visit(struct file *file, bool loads, file_fn *fn, void *arg)
{
    struct visit visit = { file, loads, fn, arg, 0 };

    assert(file->is_locked);
    hop(file->lock.is_shared ? pool_data() : pool_default(), visit_hop, &visit);
    if (!file->lock.is_shared)
        census_note_change(file->bitrot->census, &file->inode->gfid, file->was_written);
    return visit.ret;
}

int file_run(struct file *file, file_fn *fn, void *arg)
{
    return file_visit(file, false, fn, arg);
}

/* Its next use then needs no worker. One with a table would keep a descriptor. */
void file_retain(const struct file *file)
{
    if (file->state->table < 0 && file->state->old.fd < 0)
        inode_retain(file->inode);
}

int file_work(struct file *file, file_fn *fn, void *arg)
{
    if (file->is_locked && !file_is_all_mine(file))
        file_unlock(file, false);
    const int ret = (file->is_locked ? 0 : file_lock(file, WHOLE_FILE))
                        ?: file_visit(file, true, fn, arg);
    if (ret == 0)
        file_retain(file);
    return ret;
}

int inode_work(struct bitrot *bitrot, struct inode *inode, file_fn *fn, void *arg)
{
    FILE_USE file = { .bitrot = bitrot, .inode = inode };

    return inode ? file_work(&file, fn, arg) : -ENOMEM;
}

int file_enter(struct file *file, uint64_t first, uint64_t end, bool is_shared)
{
    int ret = 0;

    while (ret == 0) {
        file_unlock(file, false);
        ret = file_lock(file, first, end, is_shared);
        if (ret < 0 || file->state->is_loaded)
            return ret;
        ret = file_work(file, NULL, NULL);
    }
    file_unlock(file, false);
    return ret;
}
