/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: the brick holds at least the true ranges, under their own owner. Nothing is answered
 *           here after the term of the cache leases, on a later connection, or once the brick has
 *           asked for the lock to be narrowed.
 * Keeps:    a record and a fiber for each wide lock, until it has been narrowed.
 * Locks:    remote->mutex. While an owner has a record, its requests that are not answered here
 *           wait for that to end, so none of them races with the widening or the narrowing. */
#include "xlators/protocol/client/locks/wide_locks.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fop/lock_keys.h"
#include "fop/wide_lock.h"
#include "xlators/protocol/client/locks/locks.h"

#define IDLE_NS (NS_PER_S / 2)

void wide_lock_end_locked(struct wide_lock *wide)
{
    assert(remote_is_locked(wide->remote));
    wide->is_ending = true;
    fcond_wake_all(&wide->changed);
}

void wide_locks_end_locked(struct remote *remote, const gfid_t *gfid, const struct lkowner *owner)
{
    for_each_wide_lock(wide, remote)
    {
        if (gfid_equal(&wide->inode->gfid, gfid) && (!owner || lkowner_equal(&wide->owner, owner)))
            wide_lock_end_locked(wide);
    }
}

void wide_locks_released_locked(struct remote *remote, const struct remote_fd *rfd)
{
    for_each_wide_lock(wide, remote)
    {
        if (wide->rfd != rfd)
            continue;
        wide->rfd = NULL;
        wide->has_surplus = false;
        wide_lock_end_locked(wide);
    }
}

void wide_locks_save_locked(struct handover *state, struct remote *remote)
{
    assert(remote_is_locked(remote));
    for_each_wide_lock(wide, remote)
    {
        remote_doubt_save(state, &wide->owner, &wide->inode->gfid);
    }
}

void wide_locks_stop(struct remote *remote)
{
    HOLD(&remote->mutex);
    for_each_wide_lock(wide, remote)
    {
        wide_lock_end_locked(wide);
    }
    while (remote->wide.count > 0)
        fcond_wait(&remote->wide.ended, &remote->mutex, "wide locks");
}

void wide_locks_dump(struct remote *remote, struct dump *dump)
{
    HOLD(&remote->mutex);
    dump_value(dump, "wide-locks", "%lu", (unsigned long)remote->wide.granted);
    dump_value(dump, "wide-locks-now", "%lu", (unsigned long)remote->wide.count);
    dump_value(dump, "local-lock-answers", "%lu", (unsigned long)remote->wide.local_answers);
}

/* --- narrowing -------------------------------------------------------------------------------- */

/* A new dictionary with the owner's fcntl locks, in order. NULL: no memory, or too many. */
static struct dict *true_ranges_locked(const struct wide_lock *wide)
{
    const struct lock_row all = { .range = LOCK_RANGE_ALL, .owner = wide->owner };
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = &all });
    AUTO_FREE struct migration_lock *list = calloc(WIDE_RANGES_MAX, sizeof(*list));
    AUTO(dict) dict = list ? dict_new() : NULL;
    size_t count = 0;

    for (struct lock_row lock;
         dict && lock_grants_next(wide->inode, &wide->remote->brick, &walk, &lock); count++) {
        if (count == WIDE_RANGES_MAX)
            return NULL;
        list[count] = (struct migration_lock){ .start = htobe64(lock.range.start),
                                               .end = htobe64(lock.range.end),
                                               .pid = htobe32(lock.pid),
                                               .is_write = lock.type == RANGE_WRITE,
                                               .owner_bytes = (uint8_t)lock.owner.bytes };
        memcpy(list[count].owner, lock.owner.data, lock.owner.bytes);
    }
    if (count > 0 && dict_set_bytes(dict, MIGRATION_LOCKS_KEY, list, count * sizeof(*list)) < 0)
        return NULL;
    return TAKE(dict);
}

/* Returns whether the brick must be told the true ranges, which it puts into xdata if it can. */
static bool await_end(struct wide_lock *wide, struct dict **xdata)
{
    struct remote *remote = wide->remote;

    HOLD(&remote->mutex);
    while (wide->is_requested || (!wide->is_ending && env_now_ns() < wide->used_ns + IDLE_NS)) {
        if (wide->is_requested)
            fcond_wait(&wide->changed, &remote->mutex, "a wide lock");
        else
            (void)fcond_wait_until(&wide->changed, &remote->mutex, "a wide lock",
                                   wide->used_ns + IDLE_NS);
    }
    wide->is_ending = true;
    if (!wide->has_surplus || remote->is_stopping)
        return false;
    *xdata = true_ranges_locked(wide);
    return true;
}

/* Through an anonymous descriptor, because the program may close its own at any time. */
static int narrow(const struct wide_lock *wide, struct dict *xdata)
{
    static const int64_t numbers[2] = { FD_ANONYMOUS, FD_NONE };
    struct remote *remote = wide->remote;
    const uint32_t generation = remote->generation;
    AUTO(fd) fd = fd_anonymous(wide->inode);
    struct call call = { .owner = wide->owner };
    const struct lk_args in = { .fd = fd,
                                .cmd = LK_SETLK,
                                .type = RANGE_UNLOCK,
                                .lock = { .type = RANGE_UNLOCK, .owner = wide->owner },
                                .xdata = xdata };
    struct lk_reply out = { 0 };
    enum fate fate;

    if (!fd || !xdata || dict_set_int(xdata, NARROW_KEY, 1) < 0)
        return -ENOMEM;
    /* A later connection may reach a brick of GlusterFS, which would unlock everything. */
    if (wide->is_in_doubt || generation != wide->term.generation)
        return -ENOTCONN;
    const int ret = remote_exchange(remote, &call, FOP_LK, &in, numbers, generation, &out, &fate);
    lk_reply_fini(&out);
    return ret;
}

static void wide_lock_remove(struct wide_lock *wide, int narrowed)
{
    HOLD(&wide->remote->mutex);
    assert(wide->is_ending);
    assert(!wide->is_requested);
    if (narrowed < 0)
        remote_owner_settle_locked(wide->remote, &wide->owner, &wide->inode->gfid);
    LIST_REMOVE(wide, link);
}

void wide_lock_run(void *arg)
{
    AUTO_FREE struct wide_lock *wide = arg;
    struct remote *remote = wide->remote;
    AUTO(dict) xdata = NULL;
    const int ret = await_end(wide, &xdata) ? narrow(wide, xdata) : 0;

    wide_lock_remove(wide, ret);
    inode_unref(wide->inode);
    HOLD(&remote->mutex);
    assert(remote->wide.count > 0);
    remote->wide.count--;
    fcond_wake_all(&remote->wide.ended);
}
