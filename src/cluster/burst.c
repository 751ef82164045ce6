/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When bursts begin and end, and the order of the operations in one. */
#include "cluster/burst.h"

#include <stdlib.h>

enum {
    BURSTS_IDLE_MAX = 1024, /* above this the oldest is ended early */
    CLOSING_MAX = 16,       /* post-ops of idle bursts at a time: they compete with applications */
    BURSTS_MAX = BURSTS_IDLE_MAX + 2 * CLOSING_MAX, /* at this a new one waits */
    EVICTION_CHECK_EVERY = 32,                      /* new bursts */
};
/* A contended lock is kept until its holder pauses, or for a time slice. */
#define BUSY_SLICE_NS (50 * NS_PER_MS)
#define PAUSE_NS (2 * NS_PER_MS)
#define SYNC_RETRY_NS (10 * NS_PER_S)
/* Bounds the wait of others if a contention notice is lost. Some bursts poll instead. */
#define AGE_MAX_NS (3 * NS_PER_S)

struct cluster_inode *cluster_inode_of(struct cluster *cluster, struct inode *inode)
{
    struct cluster_inode *state = slot_get(&inode->slots, cluster->xl);

    inode_retain(inode);
    if (state)
        return state;
    struct cluster_inode *fresh = calloc(1, cluster->ops->inode_bytes);
    if (!fresh)
        return NULL;
    fcond_init(&fresh->changed);
    fresh->owner = ++cluster->next_owner;
    state = slot_add(&inode->slots, cluster->xl, fresh);
    if (state != fresh)
        free(fresh);
    return state;
}

/* --- one sync for many ------------------------------------------------------------------------ */

static bool needs_sync_locked(const struct burst *burst)
{
    const struct cluster_ops *ops = burst->cluster->ops;

    return ops->sync_all && burst->is_open && !burst->is_closing && ops->burst_needs_sync(burst);
}

static void sync_run(void *arg)
{
    struct cluster *cluster = arg;
    const int ret = cluster->ops->sync_all(cluster);
    struct burst *burst;

    HOLD(&cluster->mutex);
    if (ret < 0)
        cluster->no_sync_until_ns = env_now_ns() + SYNC_RETRY_NS;
    cluster->syncs_ended++;
    assert(cluster->syncs_ended == cluster->syncs_begun);
    TAILQ_FOREACH(burst, &cluster->bursts, link)
    if (burst->awaited_sync)
        fcond_wake_all(&burst->closer);
    fcond_wake_all(&cluster->burst_ended);
}

static bool is_sync_worthwhile_locked(const struct cluster *cluster)
{
    const struct burst *burst = TAILQ_FIRST(&cluster->bursts);
    const int64_t threshold = cluster->shared_sync_threshold;
    int64_t count = 0;

    for (; burst && count < threshold; burst = TAILQ_NEXT(burst, link))
        count += needs_sync_locked(burst);
    return count > 0 && count == threshold && env_now_ns() >= cluster->no_sync_until_ns;
}

/* Returns whether one is running. */
static bool sync_start_locked(struct cluster *cluster)
{
    if (cluster->syncs_begun == cluster->syncs_ended && is_sync_worthwhile_locked(cluster) &&
        fiber_start("shared sync", sync_run, cluster) == 0)
        cluster->syncs_begun++;
    return cluster->syncs_begun != cluster->syncs_ended;
}

/* For a burst that is due. It stays open meanwhile, so nobody who wants it waits for that sync. */
static bool awaits_sync_locked(struct burst *burst)
{
    struct cluster *cluster = burst->cluster;

    if (burst->is_contended || !needs_sync_locked(burst) ||
        env_now_ns() < burst->used_ns + (uint64_t)cluster->post_op_delay_s * NS_PER_S)
        return false;
    if (!burst->awaited_sync)
        burst->awaited_sync = cluster->syncs_begun + 1;
    return cluster->syncs_ended < burst->awaited_sync && sync_start_locked(cluster);
}

/* --- ending ----------------------------------------------------------------------------------- */

static void retire_locked(struct burst *burst)
{
    burst->is_closing = true;
    fcond_wake_all(&burst->closer);
}

void burst_retire(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    retire_locked(burst);
}

static uint64_t expiry_locked(const struct burst *burst)
{
    uint64_t delay_ns = (uint64_t)burst->cluster->post_op_delay_s * NS_PER_S;
    uint64_t used_ns = TAILQ_EMPTY(&burst->claims) ? burst->used_ns : env_now_ns();

    if (!burst->cluster->eager_lock || delay_ns == 0)
        return 0;
    if (burst->is_contended)
        return MIN(used_ns + PAUSE_NS, burst->opened_ns + BUSY_SLICE_NS);
    if (burst->polls)
        return used_ns + delay_ns;
    return MIN(used_ns + (delay_ns << burst->lingers), burst->opened_ns + AGE_MAX_NS);
}

static void set_deferred_locked(struct burst *burst, bool is_deferred)
{
    burst->cluster->deferred_count += (unsigned)is_deferred - burst->is_deferred;
    burst->is_deferred = is_deferred;
}

static void await_end(struct burst *burst)
{
    struct cluster *cluster = burst->cluster;
    pthread_mutex_t *mutex = &cluster->mutex;

    HOLD(mutex);
    while (!burst->is_closing || !TAILQ_EMPTY(&burst->claims)) {
        const uint64_t expiry_ns = expiry_locked(burst), now_ns = env_now_ns();
        const bool is_due = burst->is_open && now_ns >= expiry_ns;
        if (is_due && now_ns < expiry_ns + AGE_MAX_NS && awaits_sync_locked(burst)) {
            set_deferred_locked(burst, false);
            (void)!fcond_wait_until(&burst->closer, mutex, "a shared sync", expiry_ns + AGE_MAX_NS);
            continue;
        }
        burst->awaited_sync = is_due ? burst->awaited_sync : 0;
        set_deferred_locked(burst, is_due && !burst->is_contended &&
                                       cluster->closing_count >= CLOSING_MAX);
        if (burst->is_closing || !burst->is_open || burst->is_deferred)
            fcond_wait(&burst->closer, mutex, "a burst's operations");
        else if (is_due)
            burst->is_closing = true;
        else
            (void)!fcond_wait_until(&burst->closer, mutex, "delayed post-op", expiry_ns);
    }
    set_deferred_locked(burst, false);
    cluster->closing_count++;
}

/* Wakes deferred bursts up to the first that is still due, which will do the same in its turn. */
static void wake_deferred_locked(struct cluster *cluster)
{
    uint64_t now_ns = env_now_ns();
    struct burst *burst;

    TAILQ_FOREACH(burst, &cluster->bursts, link)
    {
        if (!burst->is_deferred)
            continue;
        set_deferred_locked(burst, false);
        fcond_wake_all(&burst->closer);
        if (now_ns >= expiry_locked(burst)) {
            burst->is_closing = true;
            return;
        }
    }
}

static void detach(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    TAILQ_REMOVE(&burst->cluster->bursts, burst, link);
    burst->state->burst[burst->kind] = NULL;
    fcond_wake_all(&burst->state->changed);
    if (--burst->cluster->closing_count < CLOSING_MAX && burst->cluster->deferred_count)
        wake_deferred_locked(burst->cluster);
}

static void close_when_due(void *arg)
{
    struct burst *burst = arg;
    struct cluster *cluster = burst->cluster;

    await_end(burst);
    cluster->ops->burst_close(burst);
    detach(burst);
    inode_unref(burst->inode);

    free(burst);

    HOLD(&cluster->mutex);
    cluster->burst_count--; /* last, since the graph may be freed once it is 0 */
    fcond_wake_all(&cluster->burst_ended);
}

static void yield_locked(struct burst *burst)
{
    burst->is_contended = true;
    fcond_wake_all(&burst->closer);
}

void burst_yield(struct cluster *cluster, struct inode *inode, unsigned kind)
{
    struct cluster_inode *state = slot_get(&inode->slots, cluster->xl);

    HOLD(&cluster->mutex);
    if (state && state->burst[kind])
        yield_locked(state->burst[kind]);
}

void burst_note_lock_count(struct burst *burst, int64_t count)
{
    HOLD(&burst->cluster->mutex);
    if (count > 1)
        yield_locked(burst);
}

void bursts_yield_all(struct cluster *cluster)
{
    struct burst *burst;

    HOLD(&cluster->mutex);
    TAILQ_FOREACH(burst, &cluster->bursts, link)
    yield_locked(burst);
}

void bursts_drain(struct cluster *cluster)
{
    struct burst *burst;

    HOLD(&cluster->mutex);
    TAILQ_FOREACH(burst, &cluster->bursts, link)
    retire_locked(burst);
    while (cluster->burst_count > 0 || cluster->syncs_begun != cluster->syncs_ended)
        fcond_wait(&cluster->burst_ended, &cluster->mutex, "delayed post-ops");
}

/* --- joining ---------------------------------------------------------------------------------- */

static void retire_oldest_locked(struct cluster *cluster)
{
    struct burst *burst = TAILQ_FIRST(&cluster->bursts);

    while (burst && burst->is_closing)
        burst = TAILQ_NEXT(burst, link);
    if (burst)
        retire_locked(burst);
}

/* Whether the burst that a few hundred more would evict still needs a sync. */
static bool is_near_eviction_unsynced_locked(const struct cluster *cluster)
{
    const struct burst *burst = TAILQ_FIRST(&cluster->bursts);

    if (cluster->burst_count < BURSTS_IDLE_MAX * 3 / 4)
        return false;
    for (unsigned i = BURSTS_IDLE_MAX * 3 / 4; i < cluster->burst_count && burst; i++)
        burst = TAILQ_NEXT(burst, link);
    return burst && needs_sync_locked(burst);
}

static struct burst *burst_new_locked(struct cluster *cluster, struct cluster_inode *state,
                                      const struct claim *claim)
{
    struct burst *burst = calloc(1, cluster->ops->burst_bytes);

    if (!burst)
        return NULL;
    *burst = (struct burst){ .cluster = cluster, .state = state, .kind = claim->kind };
    if (fiber_start("post-op", close_when_due, burst) < 0) {
        free(burst);
        return NULL;
    }
    burst->inode = inode_ref(claim->inode);

    fcond_init(&burst->closer);
    TAILQ_INIT(&burst->claims);
    if (++cluster->burst_count > BURSTS_IDLE_MAX)
        retire_oldest_locked(cluster);
    if (cluster->bursts_opened % EVICTION_CHECK_EVERY == 0 &&
        is_near_eviction_unsynced_locked(cluster))
        (void)sync_start_locked(cluster);
    TAILQ_INSERT_TAIL(&cluster->bursts, burst, link);
    state->burst[claim->kind] = burst;
    count_add(&cluster->bursts_opened, 1);
    return burst;
}

/* Returns an open burst, or a new one for the caller to open. NULL: no memory. */
static struct burst *find_locked(struct cluster *cluster, struct cluster_inode *state,
                                 const struct claim *claim)
{
    for (;;) {
        struct burst *burst = state->burst[claim->kind];
        if (burst && burst->is_open && !burst->is_closing)
            return burst;
        if (burst)
            fcond_wait(&state->changed, &cluster->mutex, "a pre-op or post-op");
        else if (cluster->burst_count >= BURSTS_MAX)
            fcond_wait(&cluster->burst_ended, &cluster->mutex, "room for a burst");
        else
            return burst_new_locked(cluster, state, claim);
    }
}

static bool is_blocked_locked(const struct claim *claim)
{
    const struct claim *earlier = TAILQ_FIRST(&claim->burst->claims);

    for (; earlier != claim; earlier = TAILQ_NEXT(earlier, link))
        if (earlier->start < claim->end && claim->start < earlier->end &&
            !(earlier->is_shared && claim->is_shared))
            return true;
    return false;
}

/* Returns whether the caller must open the burst. claim->burst is NULL without memory. */
static bool enqueue(struct cluster *cluster, struct cluster_inode *state, struct claim *claim)
{
    HOLD(&cluster->mutex);
    claim->burst = find_locked(cluster, state, claim);
    if (!claim->burst)
        return false;
    TAILQ_INSERT_TAIL(&claim->burst->claims, claim, link);
    while (is_blocked_locked(claim))
        fcond_wait(&state->changed, &cluster->mutex, "an overlapping change");
    return !claim->burst->is_open;
}

static void publish(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    burst->is_open = true;
    burst->opened_ns = env_now_ns();

    fcond_wake_all(&burst->state->changed);
    fcond_wake_all(&burst->closer);
}

int burst_join(struct cluster *cluster, struct claim *claim)
{
    struct cluster_inode *state = cluster_inode_of(cluster, claim->inode);

    assert(!claim->burst);
    if (!state || !enqueue(cluster, state, claim))
        return claim->burst ? 0 : -ENOMEM;
    int ret = cluster->ops->burst_open(claim);
    if (ret < 0) {
        burst_retire(claim->burst);
        burst_leave(claim);
        return ret;
    }
    publish(claim->burst);
    return 0;
}

bool burst_reserve(struct cluster *cluster, struct claim *claim)
{
    struct cluster_inode *state = cluster_inode_of(cluster, claim->inode);

    if (state && enqueue(cluster, state, claim))
        return true;
    burst_leave(claim);
    return false;
}

bool bursts_have_room(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    return cluster->burst_count + 1 < BURSTS_MAX;
}

static struct burst *find_open_locked(struct cluster *cluster, const struct claim *claim)
{
    const struct cluster_inode *state = slot_get(&claim->inode->slots, cluster->xl);
    struct burst *burst = state ? state->burst[claim->kind] : NULL;

    assert(!claim->burst && claim->start == claim->end); /* so nothing waits for it */
    return burst && burst->is_open && !burst->is_closing ? burst : NULL;
}

bool burst_join_unsynced(struct cluster *cluster, struct claim *claim)
{
    HOLD(&cluster->mutex);
    struct burst *burst = find_open_locked(cluster, claim);
    if (!burst || !needs_sync_locked(burst))
        return false;
    claim->burst = burst;
    TAILQ_INSERT_TAIL(&burst->claims, claim, link);
    return true;
}

bool burst_seize(struct cluster *cluster, struct claim *claim)
{
    HOLD(&cluster->mutex);
    struct burst *burst = find_open_locked(cluster, claim);
    if (!burst || !TAILQ_EMPTY(&burst->claims) || needs_sync_locked(burst))
        return false;
    burst->is_closing = true;
    claim->burst = burst;
    TAILQ_INSERT_TAIL(&burst->claims, claim, link);
    return true;
}

void burst_adopt(struct claim *claim, bool is_locked)
{
    if (is_locked)
        publish(claim->burst);
    else
        burst_retire(claim->burst);
    burst_leave(claim);
}

void burst_leave(struct claim *claim)
{
    struct burst *burst = TAKE(claim->burst);

    if (!burst)
        return;
    HOLD(&burst->cluster->mutex);
    TAILQ_REMOVE(&burst->claims, claim, link);
    burst->used_ns = env_now_ns();
    if (!TAILQ_EMPTY(&burst->claims))
        fcond_wake_all(&burst->state->changed);
    else if (burst->is_closing)
        fcond_wake_all(&burst->closer);
}

bool burst_is_open(struct cluster *cluster, struct inode *inode, unsigned kind)
{
    const struct cluster_inode *state = slot_get(&inode->slots, cluster->xl);

    HOLD(&cluster->mutex);
    const struct burst *burst = state ? state->burst[kind] : NULL;
    return burst && burst->is_open && !burst->is_closing;
}
