/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/trash/locks.h"

#include "core/env.h"
#include "fop/lock_commands.h"
#include "xlators/features/trash/sets.h"

enum {
    WAIT_LIMIT_S = 10,
    JOB_WAIT_S = 2, /* for the bricks to notice that an owner has died */
    RENEW_S = 1,
    POLL_MS = 20,
};

/* Always to the first set: cluster/distribute might send the unlock elsewhere. */
static int lock_send(const struct trash_lock *lock)
{
    struct trash_io io = *lock->io;
    AUTO(inode) root = trash_inode(&io, &gfid_root);
    const struct inodelk_args in = { .inode = root,
                                     .cmd = LOCK_CMD_TRY,
                                     .type = lock->range.type,
                                     .lock = lock->range,
                                     .domain = lock->domain };
    struct inodelk_reply out = { 0 };

    io.call.owner = lock->range.owner;
    const int ret = root ? trash_set_call(&io, 0, FOP_INODELK, &in, &out) : -ENOMEM;
    inodelk_reply_fini(&out);
    return ret == -FOP_OUTDATED && io.is_background ? -EAGAIN : ret;
}

/* It polls, because a waiting request would hold up changes of the graph. */
static int lock_take(struct trash_lock lock, unsigned limit_s, struct trash_lock *ret_lock)
{
    const uint64_t until_ns = env_now_ns() + limit_s * NS_PER_S;
    int ret;

    lock.range.owner.bytes = sizeof(uint64_t);
    env_random(lock.range.owner.data, lock.range.owner.bytes);
    while ((ret = lock_send(&lock)) == -EAGAIN && env_now_ns() < until_ns &&
           !trash_is_stopping(lock.io))
        env_sleep(POLL_MS * NS_PER_MS);
    if (ret == 0)
        *ret_lock = lock;
    return ret;
}

void trash_unlock(struct trash_lock *lock)
{
    lock->range.type = RANGE_UNLOCK;
    if (lock->domain)
        (void)lock_send(lock); /* or it has ended with the connection */
    lock->domain = NULL;
}

int trash_lock_restore(const struct trash_io *io, struct trash_lock *held)
{
    const uint64_t now_ns = env_now_ns();
    struct trash_lock lock = { io, TRASH_RESTORE_DOMAIN, { RANGE_WRITE, .len = 1 }, now_ns };

    if (held->domain && now_ns < held->taken_ns + RENEW_S * NS_PER_S)
        return 0;
    TRASH_LOCK former = *held;
    held->domain = NULL;
    env_random(&lock.range.start, sizeof(lock.range.start));
    lock.range.start %= INT32_MAX;
    const int ret = lock_take(lock, WAIT_LIMIT_S, held);
    if (ret == 0 && !former.domain)
        env_sleep(TRASH_RESTORE_CHECK_MS * NS_PER_MS);
    return ret;
}

int trash_restores_check(const struct trash_io *io)
{
    const struct trash_lock lock = { io, TRASH_RESTORE_DOMAIN, .range.type = RANGE_READ };
    TRASH_LOCK held = { 0 };
    const int ret = lock_take(lock, 0, &held);

    return ret == -EAGAIN ? -EBUSY : ret;
}

int trash_lock_reclaim(const struct trash_io *io, struct trash_lock *ret_lock)
{
    const struct trash_lock lock = { io, TRASH_RECLAIM_DOMAIN, .range = { RANGE_WRITE, .len = 1 } };

    return lock_take(lock, WAIT_LIMIT_S, ret_lock);
}

int trash_lock_job(const struct trash_io *io, uint64_t key, struct trash_lock *ret_lock)
{
    const struct trash_lock lock = {
        io, TRASH_RECLAIM_DOMAIN, .range = { RANGE_WRITE, .start = 1 + key % INT32_MAX, .len = 1 }
    };
    const int ret = lock_take(lock, JOB_WAIT_S, ret_lock);

    return ret == -EAGAIN ? -EBUSY : ret;
}
