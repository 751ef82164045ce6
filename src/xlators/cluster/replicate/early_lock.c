/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: an early lock never waits on a brick. One that no change takes over is released after
 *           HOLD_NS. There is at most one for each name that this client has made or removed.
 * Keeps:    a claim, so that the burst stays suspended while the lock is here. */
#include "xlators/cluster/replicate/early_lock.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "fop/name_hash.h"
#include "xlators/cluster/replicate/part_lock.h"

#define HOLD_NS (10 * NS_PER_MS) /* a client that wants the turn may have to wait so long */

/* Its fiber owns it. Others reach it through replica_inode.early_lock, under cluster.mutex. */
struct early_lock {
    struct claim claim;
    struct cluster_lock lock;
    uint32_t bursts; /* 0: the bricks have not replied yet */
    char name[NAME_MAX + 1];
};

static uint64_t key_of(const char *name)
{
    return (uint64_t)name_hash(name) + 1;
}

void early_lock_expect(const struct replica_burst *burst, const char *name, bool is_removal)
{
    burst->state->has_removed_name = is_removal;
    burst->state->new_name = key_of(name);
}

static void withdraw_locked(struct replica_inode *state)
{
    state->early_lock = NULL;
    fcond_wake_all(&state->base.changed);
}

static void offer(const struct replica_burst *burst, struct early_lock *early, uint32_t bursts)
{
    struct replica_inode *state = burst->state;
    pthread_mutex_t *mutex = &burst->rep->cluster.mutex;
    const uint64_t until_ns = env_now_ns() + HOLD_NS;

    HOLD(mutex);
    early->bursts = bursts;
    fcond_wake_all(&state->base.changed);
    while (bursts > 0 && state->early_lock == early && env_now_ns() < until_ns)
        (void)fcond_wait_until(&state->base.changed, mutex, "a change of the name", until_ns);
    if (state->early_lock == early)
        withdraw_locked(state);
}

static void early_lock_run(void *arg)
{
    AUTO_FREE struct early_lock *early = arg;
    const struct replica_burst *burst = claim_burst(&early->claim);

    offer(burst, early, part_try_lock(burst, &early->lock));
    view_unlock(&burst->view, &early->lock);
    burst_leave(&early->claim);
}

static bool publish(const struct replica_burst *burst, struct early_lock *early)
{
    HOLD(&burst->rep->cluster.mutex);
    if (burst->state->early_lock || fiber_start("early lock", early_lock_run, early) < 0)
        return false;
    burst->state->early_lock = early;
    return true;
}

bool early_lock_start(struct replicate *rep, struct inode *dir, const char *name)
{
    struct replica_inode *state = slot_get(&dir->slots, rep->cluster.xl);

    if (!state || !state->new_name || strlen(name) > NAME_MAX || state->new_name == key_of(name) ||
        !atomic_exchange(&state->new_name, 0) || !burst_is_shared(&rep->cluster, dir, MARK_ENTRY))
        return false;
    struct early_lock *early = calloc(1, sizeof(*early));
    if (!early)
        return false;
    early->claim = (struct claim){ .inode = dir, .kind = MARK_ENTRY };
    if (burst_join_suspended(&rep->cluster, &early->claim)) {
        const struct replica_burst *burst = claim_burst(&early->claim);
        early->lock = (struct cluster_lock){ .inode = burst->inode,
                                             .domain = burst->lock.domain,
                                             .is_entry = true,
                                             .name = memcpy(early->name, name, strlen(name) + 1) };
        if (publish(burst, early))
            return true;
    }
    burst_leave(&early->claim);
    free(early);
    return false;
}

void early_lock_review(struct replicate *rep, struct inode *dir, int lookup_ret)
{
    struct replica_inode *state = slot_get(&dir->slots, rep->cluster.xl);

    if (state->has_removed_name ? lookup_ret >= 0 : lookup_ret == -ENOENT)
        return;
    HOLD(&rep->cluster.mutex);
    withdraw_locked(state);
}

uint32_t early_lock_take(const struct replica_burst *burst, struct cluster_lock *lock)
{
    struct replica_inode *state = burst->state;
    struct early_lock *early;

    if (!lock->is_entry)
        return 0;
    HOLD(&burst->rep->cluster.mutex);
    while ((early = state->early_lock) && strcmp(early->name, lock->name) == 0) {
        if (early->bursts == 0) {
            fcond_wait(&state->base.changed, &burst->rep->cluster.mutex, "an early lock");
            continue;
        }
        assert(claim_burst(&early->claim) == burst && !lock->held);
        lock->held = early->lock.held;
        early->lock.held = 0;
        withdraw_locked(state);
        count_add(&burst->rep->early_locks, 1);
        return early->bursts;
    }
    return 0;
}
