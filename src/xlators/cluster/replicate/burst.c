/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When bursts begin and end, and the order of the operations in one. */
#include "xlators/cluster/replicate/burst.h"

#include <stdlib.h>

enum {
    BURSTS_IDLE_MAX = 1024, /* above this the oldest is ended early */
    CLOSING_MAX = 16,       /* post-ops of idle bursts at a time: they compete with applications */
    BURSTS_MAX = BURSTS_IDLE_MAX + 2 * CLOSING_MAX, /* at this a new one waits */
};
/* A contended lock is kept this long, because each handover costs a sync. */
#define TIME_SLICE_NS (10 * NS_PER_MS)
/* Bounds the wait of others if a contention notice is lost. Data bursts poll instead. */
#define AGE_MAX_NS (3 * NS_PER_S)

struct replica_inode *replica_inode_of(struct replicate *rep, struct inode *inode)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->xl);

    inode_retain(inode);
    if (state)
        return state;
    struct replica_inode *fresh = calloc(1, sizeof(*fresh));
    if (!fresh)
        return NULL;
    fcond_init(&fresh->changed);
    fresh->owner = ++rep->next_owner;
    state = slot_add(&inode->slots, rep->xl, fresh);
    if (state != fresh)
        free(fresh);
    return state;
}

/* --- ending ----------------------------------------------------------------------------------- */

static void retire_locked(struct burst *burst)
{
    burst->is_closing = true;
    fcond_wake_all(&burst->closer);
}

void burst_retire(struct burst *burst)
{
    HOLD(&burst->rep->mutex);
    retire_locked(burst);
}

static uint64_t expiry_locked(const struct burst *burst)
{
    uint64_t delay_ns = (uint64_t)burst->rep->post_op_delay_s * NS_PER_S;
    uint64_t used_ns = TAILQ_EMPTY(&burst->claims) ? burst->used_ns : env_now_ns();

    if (!burst->rep->eager_lock || delay_ns == 0)
        return 0;
    if (burst->is_contended)
        return burst->opened_ns + TIME_SLICE_NS;
    if (burst->kind == MARK_DATA)
        return used_ns + delay_ns;
    return MIN(used_ns + delay_ns, burst->opened_ns + AGE_MAX_NS);
}

static void await_end(struct burst *burst)
{
    struct replicate *rep = burst->rep;
    pthread_mutex_t *mutex = &rep->mutex;

    HOLD(mutex);
    while (!burst->is_closing || !TAILQ_EMPTY(&burst->claims)) {
        uint64_t expiry_ns = expiry_locked(burst);
        burst->is_deferred = burst->is_open && env_now_ns() >= expiry_ns && !burst->is_contended &&
                             rep->closing_count >= CLOSING_MAX;
        if (burst->is_closing || !burst->is_open || burst->is_deferred)
            fcond_wait(&burst->closer, mutex, "a burst's operations");
        else if (env_now_ns() >= expiry_ns)
            burst->is_closing = true;
        else
            (void)!fcond_wait_until(&burst->closer, mutex, "delayed post-op", expiry_ns);
    }
    burst->is_deferred = false;
    rep->closing_count++;
}

/* Wakes deferred bursts up to the first that is still due, which will do the same in its turn. */
static void wake_deferred_locked(struct replicate *rep)
{
    uint64_t now_ns = env_now_ns();
    struct burst *burst;

    TAILQ_FOREACH(burst, &rep->bursts, link)
    {
        if (!burst->is_deferred)
            continue;
        burst->is_deferred = false;
        fcond_wake_all(&burst->closer);
        if (now_ns >= expiry_locked(burst)) {
            burst->is_closing = true;
            return;
        }
    }
}

static void detach(struct burst *burst)
{
    HOLD(&burst->rep->mutex);
    TAILQ_REMOVE(&burst->rep->bursts, burst, link);
    burst->state->burst[burst->kind] = NULL;
    fcond_wake_all(&burst->state->changed);
    if (--burst->rep->closing_count < CLOSING_MAX)
        wake_deferred_locked(burst->rep);
}

static void close_when_due(void *arg)
{
    struct burst *burst = arg;
    struct replicate *rep = burst->rep;

    await_end(burst);
    changelog_close(burst);
    detach(burst);
    inode_unref(burst->inode);
    fmutex_fini(&burst->blaming);
    free(burst);

    HOLD(&rep->mutex);
    rep->burst_count--; /* last, since the graph may be freed once it is 0 */
    fcond_wake_all(&rep->burst_ended);
}

static void yield_locked(struct burst *burst)
{
    burst->is_contended = true;
    fcond_wake_all(&burst->closer);
}

void burst_yield(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->xl);

    HOLD(&rep->mutex);
    if (state && state->burst[kind])
        yield_locked(state->burst[kind]);
}

void burst_note_lock_count(struct burst *burst, int64_t count)
{
    HOLD(&burst->rep->mutex);
    if (count > 1)
        yield_locked(burst);
}

void bursts_yield_all(struct replicate *rep)
{
    struct burst *burst;

    HOLD(&rep->mutex);
    TAILQ_FOREACH(burst, &rep->bursts, link)
    yield_locked(burst);
}

void bursts_drain(struct replicate *rep)
{
    struct burst *burst;

    HOLD(&rep->mutex);
    TAILQ_FOREACH(burst, &rep->bursts, link)
    retire_locked(burst);
    while (rep->burst_count > 0)
        fcond_wait(&rep->burst_ended, &rep->mutex, "delayed post-ops");
}

/* --- joining ---------------------------------------------------------------------------------- */

static void retire_oldest_locked(struct replicate *rep)
{
    struct burst *burst = TAILQ_FIRST(&rep->bursts);

    while (burst && burst->is_closing)
        burst = TAILQ_NEXT(burst, link);
    if (burst)
        retire_locked(burst);
}

static struct burst *burst_new_locked(struct replicate *rep, struct replica_inode *state,
                                      const struct claim *claim)
{
    struct burst *burst = malloc(sizeof(*burst));

    if (!burst)
        return NULL;
    *burst = (struct burst){ .rep = rep, .state = state, .kind = claim->kind };
    if (fiber_start("post-op", close_when_due, burst) < 0) {
        free(burst);
        return NULL;
    }
    burst->inode = inode_ref(claim->inode);
    fmutex_init(&burst->blaming);
    fcond_init(&burst->closer);
    TAILQ_INIT(&burst->claims);
    if (++rep->burst_count > BURSTS_IDLE_MAX)
        retire_oldest_locked(rep);
    TAILQ_INSERT_TAIL(&rep->bursts, burst, link);
    state->burst[claim->kind] = burst;
    count_add(&rep->bursts_opened, 1);
    return burst;
}

/* Returns an open burst, or a new one for the caller to open. NULL: no memory. */
static struct burst *find_locked(struct replicate *rep, struct replica_inode *state,
                                 const struct claim *claim)
{
    for (;;) {
        struct burst *burst = state->burst[claim->kind];
        if (burst && burst->is_open && !burst->is_closing)
            return burst;
        if (burst)
            fcond_wait(&state->changed, &rep->mutex, "a pre-op or post-op");
        else if (rep->burst_count >= BURSTS_MAX)
            fcond_wait(&rep->burst_ended, &rep->mutex, "room for a burst");
        else
            return burst_new_locked(rep, state, claim);
    }
}

static bool is_blocked_locked(const struct claim *claim)
{
    const struct claim *earlier = TAILQ_FIRST(&claim->burst->claims);

    for (; earlier != claim; earlier = TAILQ_NEXT(earlier, link))
        if (earlier->start < claim->end && claim->start < earlier->end)
            return true;
    return false;
}

/* Returns whether the caller must open the burst. claim->burst is NULL without memory. */
static bool enqueue(struct replicate *rep, struct replica_inode *state, struct claim *claim)
{
    HOLD(&rep->mutex);
    claim->burst = find_locked(rep, state, claim);
    if (!claim->burst)
        return false;
    TAILQ_INSERT_TAIL(&claim->burst->claims, claim, link);
    while (is_blocked_locked(claim))
        fcond_wait(&state->changed, &rep->mutex, "an overlapping change");
    return !claim->burst->is_open;
}

static void publish(struct burst *burst)
{
    HOLD(&burst->rep->mutex);
    /* GlusterFS bricks do not reliably report contention, and only data bursts poll for it. */
    burst->is_contended |= burst->kind != MARK_DATA && burst->has_glusterfs_brick;
    burst->is_open = true;
    burst->opened_ns = env_now_ns();
    burst->polled_ns = burst->opened_ns;
    fcond_wake_all(&burst->state->changed);
    fcond_wake_all(&burst->closer);
}

int burst_join(struct replicate *rep, struct claim *claim)
{
    struct replica_inode *state = replica_inode_of(rep, claim->inode);

    assert(!claim->burst);
    if (!state || !enqueue(rep, state, claim))
        return claim->burst ? 0 : -ENOMEM;
    int ret = changelog_open(claim->burst, claim->early);
    if (ret < 0) {
        burst_retire(claim->burst);
        burst_leave(claim);
        return ret;
    }
    publish(claim->burst);
    return 0;
}

bool burst_reserve(struct replicate *rep, struct claim *claim)
{
    struct replica_inode *state = replica_inode_of(rep, claim->inode);

    if (state && enqueue(rep, state, claim))
        return true;
    burst_leave(claim);
    return false;
}

void burst_adopt(struct claim *claim, const struct fanout *fan)
{
    if (fan && changelog_open_created(claim->burst, fan))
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
    HOLD(&burst->rep->mutex);
    TAILQ_REMOVE(&burst->claims, claim, link);
    burst->used_ns = env_now_ns();
    if (!TAILQ_EMPTY(&burst->claims))
        fcond_wake_all(&burst->state->changed);
    else if (burst->is_closing)
        fcond_wake_all(&burst->closer);
}

bool burst_has_unsynced(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->xl);

    if (!state)
        return false;
    HOLD(&rep->mutex);
    while (state->burst[kind] && state->burst[kind]->is_closing)
        fcond_wait(&state->changed, &rep->mutex, "a post-op");
    const struct burst *burst = state->burst[kind];
    return state->unsynced[kind].holders || (burst && burst->changes != burst->synced);
}

bool burst_is_open(struct replicate *rep, struct inode *inode, enum mark_kind kind)
{
    const struct replica_inode *state = slot_get(&inode->slots, rep->xl);

    HOLD(&rep->mutex);
    const struct burst *burst = state ? state->burst[kind] : NULL;
    return burst && burst->is_open && !burst->is_closing;
}
