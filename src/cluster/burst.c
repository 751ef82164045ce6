/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When bursts begin and end, and the order of the operations in one.
 *
 * An idle burst has no fiber. One sweeper for the set ends those that are due, in waves, so that
 * their requests share packets and the bricks' workers. A burst gets a fiber of its own, its
 * closer, once it is contended or ends. */
#include "cluster/burst.h"

#include <stdlib.h>

enum {
    BURSTS_IDLE_MAX = 1024, /* in place of cluster.bursts_idle_max, without a shared sync */
    WAVE = 32,              /* post-ops of idle bursts at a time, which compete with applications */
    WIDE_WAVE = 96,         /* where bricks share the syncs; its requests fit a brick's queue */
    WAVE_TAIL = WAVE / 4,   /* the next wave does not wait for so many */
    SYNC_WEIGHT = 2,        /* a post-op with a sync counts as so many */
    EVICTION_CHECK_EVERY = 256, /* new bursts */
};
#define WAVE_WINDOW_NS (250 * NS_PER_MS) /* of many bursts, one may end so early to join a wave */
#define SWEEP_NS NS_PER_S                /* the shortest delay of a post-op */
/* A contended lock is kept until its holder pauses, or for a time slice. */
#define BUSY_SLICE_NS (50 * NS_PER_MS)
#define PAUSE_NS (2 * NS_PER_MS)
#define WARM_IDLE_NS (60 * NS_PER_S)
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

/* --- phases ----------------------------------------------------------------------------------- */

enum burst_event {
    ON_LOCKED,    /* burst_open or burst_resume has succeeded */
    ON_TURN_OVER, /* another client wants a turn, and ours has paused or used its time slice */
    ON_SUSPENDED, /* burst_suspend has returned */
    ON_CLAIM,     /* an operation needs the turn */
    ON_IDLE,      /* it is due, but warm */
    ON_SETTLED,   /* burst_settle has returned */
    ON_RETIRE,    /* it is due or contended, or something has failed */
    BURST_EVENTS
};

/* What is not listed cannot happen. The closer frees a burst that is closing and has no claims. */
static const enum burst_phase transitions[BURST_PHASES][BURST_EVENTS] = {
    [BURST_OPENING] = { [ON_LOCKED] = BURST_OPEN, [ON_RETIRE] = BURST_CLOSING_UNOPENED },
    [BURST_OPEN] = { [ON_TURN_OVER] = BURST_SUSPENDING,
                     [ON_IDLE] = BURST_SETTLING,
                     [ON_RETIRE] = BURST_CLOSING },
    [BURST_SETTLING] = { [ON_SETTLED] = BURST_OPEN, [ON_RETIRE] = BURST_CLOSING },
    [BURST_SUSPENDING] = { [ON_SUSPENDED] = BURST_SUSPENDED,
                           [ON_RETIRE] = BURST_CLOSING_SUSPENDED },
    [BURST_SUSPENDED] = { [ON_CLAIM] = BURST_RESUMING, [ON_RETIRE] = BURST_CLOSING_SUSPENDED },
    [BURST_RESUMING] = { [ON_LOCKED] = BURST_OPEN, [ON_RETIRE] = BURST_CLOSING_SUSPENDED },
    [BURST_CLOSING] = { [ON_SETTLED] = BURST_CLOSING, [ON_RETIRE] = BURST_CLOSING },
    [BURST_CLOSING_SUSPENDED] = { [ON_LOCKED] = BURST_CLOSING,
                                  [ON_SUSPENDED] = BURST_CLOSING_SUSPENDED,
                                  [ON_RETIRE] = BURST_CLOSING_SUSPENDED },
    [BURST_CLOSING_UNOPENED] = { [ON_LOCKED] = BURST_CLOSING,
                                 [ON_RETIRE] = BURST_CLOSING_UNOPENED },
};

static void move_locked(struct burst *burst, enum burst_event event)
{
    const enum burst_phase next = transitions[burst->phase][event];

    assert(next);
    assert(TAILQ_EMPTY(&burst->claims) || event != ON_SUSPENDED);
    assert(TAILQ_EMPTY(&burst->claims) || (event != ON_IDLE && event != ON_SETTLED));
    burst->phase = next;
}

/* --- one sync for many ------------------------------------------------------------------------ */

static bool needs_sync_locked(const struct burst *burst)
{
    const struct cluster_ops *ops = burst->cluster->ops;

    return ops->sync_all && burst->phase != BURST_OPENING && !burst_is_closing(burst) &&
           ops->burst_needs_sync(burst);
}

static void sync_run(void *arg)
{
    struct cluster *cluster = arg;
    const int ret = cluster->ops->sync_all(cluster);

    HOLD(&cluster->mutex);
    if (ret < 0)
        cluster->no_sync_until_ns = env_now_ns() + SYNC_RETRY_NS;
    cluster->lacks_sync_all = ret == -EOPNOTSUPP;
    cluster->syncs_ended++;
    assert(cluster->syncs_ended == cluster->syncs_begun);
    fcond_wake_all(&cluster->sweep);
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
static bool awaits_sync_locked(struct burst *burst, uint64_t horizon_ns)
{
    struct cluster *cluster = burst->cluster;

    const uint64_t idle_ns = burst->used_ns + (uint64_t)cluster->post_op_delay_s * NS_PER_S;
    if (!needs_sync_locked(burst) || (horizon_ns < idle_ns && !burst->is_outdated))
        return false;
    if (!burst->awaited_sync)
        burst->awaited_sync = cluster->syncs_begun + 1;
    return cluster->syncs_ended < burst->awaited_sync && sync_start_locked(cluster);
}

/* --- ending ----------------------------------------------------------------------------------- */

static bool must_end_locked(const struct burst *burst)
{
    return burst_is_closing(burst) || burst->is_contended || !burst->cluster->eager_lock ||
           burst->cluster->post_op_delay_s == 0;
}

static bool is_urgent_locked(const struct burst *burst)
{
    return must_end_locked(burst) || burst->is_turn_wanted || burst->phase == BURST_SETTLING;
}

static bool admits_claims_locked(const struct burst *burst)
{
    return burst && burst->phase == BURST_OPEN;
}

static uint64_t expiry_locked(const struct burst *burst)
{
    uint64_t delay_ns = (uint64_t)burst->cluster->post_op_delay_s * NS_PER_S;
    uint64_t used_ns = TAILQ_EMPTY(&burst->claims) ? burst->used_ns : env_now_ns();

    if (!burst->cluster->eager_lock || delay_ns == 0)
        return 0;
    if (burst->is_turn_wanted && !burst->is_busy)
        return 0;
    if (burst->is_contended || burst->is_turn_wanted)
        return MIN(used_ns + PAUSE_NS, burst->opened_ns + BUSY_SLICE_NS);
    if (burst->is_warm && burst->is_settled)
        return used_ns + MAX(delay_ns, WARM_IDLE_NS);
    if (burst->polls)
        return used_ns + delay_ns;
    return MIN(used_ns + (delay_ns << burst->lingers), burst->opened_ns + AGE_MAX_NS);
}

/* Waits until the burst is to be suspended, settled or closed, and returns that phase.
 * 0: it is the sweeper's again. */
static enum burst_phase await_step(struct burst *burst)
{
    pthread_mutex_t *mutex = &burst->cluster->mutex;

    HOLD(mutex);
    while (is_urgent_locked(burst)) {
        const uint64_t expiry_ns = expiry_locked(burst);
        if ((burst->phase == BURST_SUSPENDING || burst->phase == BURST_SUSPENDED) &&
            must_end_locked(burst))
            move_locked(burst, ON_RETIRE);
        if (TAILQ_EMPTY(&burst->claims) &&
            (burst_is_closing(burst) || burst->phase == BURST_SUSPENDING ||
             burst->phase == BURST_SETTLING))
            return burst->phase;
        if (!admits_claims_locked(burst))
            fcond_wait(&burst->closer, mutex, "a burst's operations");
        else if (env_now_ns() < expiry_ns)
            (void)fcond_wait_until(&burst->closer, mutex, "a pause", expiry_ns);
        else
            move_locked(burst, burst->is_turn_wanted ? ON_TURN_OVER : ON_RETIRE);
    }
    burst->has_closer = false;
    return 0;
}

static void suspend(struct burst *burst)
{
    const bool is_suspended = burst->cluster->ops->burst_suspend(burst);

    HOLD(&burst->cluster->mutex);
    move_locked(burst, ON_SUSPENDED);
    if (!is_suspended)
        move_locked(burst, ON_RETIRE);
    burst->is_turn_wanted = burst->is_busy = false;
    fcond_wake_all(&burst->state->changed);
}

static void leave_wave_locked(struct cluster *cluster, unsigned weight)
{
    const bool was_wave_running = cluster->wave_weight > WAVE_TAIL;

    cluster->wave_weight -= weight;
    if (was_wave_running && cluster->wave_weight <= WAVE_TAIL)
        fcond_wake_all(&cluster->sweep);
}

/* No claim runs meanwhile: a failed write is reported to one sync only, and an application's must
 * not succeed before that failure has been recorded. */
static void settle(struct burst *burst)
{
    const bool may_stay = burst->cluster->ops->burst_settle(burst);

    HOLD(&burst->cluster->mutex);
    move_locked(burst, ON_SETTLED);
    if (!may_stay || !burst->is_warm)
        move_locked(burst, ON_RETIRE);
    leave_wave_locked(burst->cluster, burst->weight);
    burst->weight = 0;
    fcond_wake_all(&burst->state->changed);
}

static void detach(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    TAILQ_REMOVE(&burst->cluster->bursts, burst, link);
    burst->state->burst[burst->kind] = NULL;
    fcond_wake_all(&burst->state->changed);
}

static void close_when_due(void *arg)
{
    struct burst *burst = arg;
    struct cluster *cluster = burst->cluster;
    enum burst_phase step;

    while ((step = await_step(burst)) == BURST_SUSPENDING || step == BURST_SETTLING)
        (step == BURST_SETTLING ? settle : suspend)(burst);
    if (!step)
        return;
    cluster->ops->burst_close(burst);
    detach(burst);
    inode_unref(burst->inode);
    const unsigned weight = burst->weight;
    free(burst);

    HOLD(&cluster->mutex);
    leave_wave_locked(cluster, weight);
    cluster->burst_count--; /* last, since the graph may be freed once it is 0 */
    if (cluster->burst_count == 0) {
        fcond_wake_all(&cluster->sweep);
        fcond_wake_all(&cluster->keeper.wake);
    }
    fcond_wake_all(&cluster->burst_ended);
}

/* Without memory for a fiber, the sweeper tries again. */
static void wake_closer_locked(struct burst *burst)
{
    if (burst->has_closer)
        fcond_wake_all(&burst->closer);
    else if (is_urgent_locked(burst))
        burst->has_closer = fiber_start("post-op", close_when_due, burst) == 0;
}

static void retire_locked(struct burst *burst)
{
    move_locked(burst, ON_RETIRE);
    wake_closer_locked(burst);
}

void burst_retire(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    retire_locked(burst);
}

static void yield_locked(struct burst *burst)
{
    burst->is_contended = true;
    wake_closer_locked(burst);
}

static void tell_burst(struct cluster *cluster, struct inode *inode, unsigned kind,
                       void (*tell_locked)(struct burst *burst))
{
    struct cluster_inode *state = slot_get(&inode->slots, cluster->xl);

    HOLD(&cluster->mutex);
    if (state && state->burst[kind])
        tell_locked(state->burst[kind]);
}

void burst_yield(struct cluster *cluster, struct inode *inode, unsigned kind)
{
    tell_burst(cluster, inode, kind, yield_locked);
}

static void yield_turn_locked(struct burst *burst)
{
    burst->is_shared = true;
    burst->is_warm = false;
    if (!burst->cluster->ops->burst_suspend || burst->is_settled) {
        yield_locked(burst);
    } else if (burst->phase != BURST_SUSPENDED) {
        burst->is_turn_wanted = true;
        burst->is_busy |= !TAILQ_EMPTY(&burst->claims);
        wake_closer_locked(burst);
    }
}

void burst_yield_turn(struct cluster *cluster, struct inode *inode, unsigned kind)
{
    tell_burst(cluster, inode, kind, yield_turn_locked);
}

void burst_note_lock_count(struct burst *burst, int64_t count)
{
    HOLD(&burst->cluster->mutex);
    if (count > 1)
        yield_turn_locked(burst);
}

/* If there are thousands, the idle ones are left to a shared sync and the sweeper's waves. */
static void end_all_locked(struct cluster *cluster, void (*end)(struct burst *burst))
{
    struct burst *burst;

    TAILQ_FOREACH(burst, &cluster->bursts, link)
    {
        if (cluster->burst_count > 2 * BURSTS_IDLE_MAX && TAILQ_EMPTY(&burst->claims))
            burst->is_outdated = true;
        else
            end(burst);
    }
    fcond_wake_all(&cluster->sweep);
}

void bursts_yield_all(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    end_all_locked(cluster, yield_locked);
}

void bursts_drain(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    end_all_locked(cluster, retire_locked);
    while (cluster->is_sweeping || cluster->keeper.is_running ||
           cluster->syncs_begun != cluster->syncs_ended)
        fcond_wait(&cluster->burst_ended, &cluster->mutex, "delayed post-ops");
    assert(cluster->burst_count == 0);
}

/* --- the sweeper ------------------------------------------------------------------------------ */

/* Where each burst needs a sync of its own, a long backlog would only delay an unmount. */
static unsigned idle_max_locked(const struct cluster *cluster)
{
    return cluster->ops->sync_all && cluster->shared_sync_threshold > 0 && !cluster->lacks_sync_all
               ? cluster->bursts_idle_max
               : BURSTS_IDLE_MAX;
}

static unsigned wave_max(const struct cluster *cluster)
{
    return cluster->ops->sync_all ? WAVE : WIDE_WAVE;
}

bool burst_ends_in_crowd(const struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    return burst->weight && !burst->is_contended && burst->cluster->wave_weight >= WAVE;
}

/* At this a new one waits. */
static unsigned count_max_locked(const struct cluster *cluster)
{
    return idle_max_locked(cluster) + 2 * WAVE;
}

static bool stays_locked(const struct burst *burst)
{
    return burst->is_warm && !burst->is_settled && !burst->is_outdated &&
           burst->phase == BURST_OPEN && TAILQ_EMPTY(&burst->claims) &&
           burst->cluster->burst_count <= idle_max_locked(burst->cluster);
}

static void add_to_wave_locked(struct burst *burst)
{
    const bool may_sync = !burst->cluster->ops->sync_all || needs_sync_locked(burst);

    if (TAILQ_EMPTY(&burst->claims)) /* an operation may take any time */
        burst->weight = may_sync ? SYNC_WEIGHT : 1;
    burst->cluster->wave_weight += burst->weight;
    if (!stays_locked(burst)) {
        retire_locked(burst);
        return;
    }
    move_locked(burst, ON_IDLE);
    burst->is_settled = burst->was_settled = true;
    burst->awaited_sync = 0;
    wake_closer_locked(burst);
}

/* When the sweeper is to end an open burst; 0: now. What expires before the horizon is due. */
static uint64_t due_locked(struct burst *burst, uint64_t horizon_ns)
{
    const uint64_t expiry_ns = expiry_locked(burst);

    if (expiry_ns > horizon_ns && !burst->is_outdated) {
        burst->awaited_sync = 0;
        return expiry_ns;
    }
    return horizon_ns < expiry_ns + AGE_MAX_NS && awaits_sync_locked(burst, horizon_ns)
               ? expiry_ns + AGE_MAX_NS
               : 0;
}

/* Whether another burst of its inode is ending, and will probably end this one too. */
static bool awaits_seizure_locked(const struct burst *burst)
{
    for (unsigned kind = 0; kind < BURST_KINDS && burst->lingers; kind++)
        if (burst->state->burst[kind] && burst->state->burst[kind]->weight)
            return !needs_sync_locked(burst);
    return false;
}

/* Starts a wave, unless one is running. Returns when to look again. */
static uint64_t sweep_locked(struct cluster *cluster)
{
    const uint64_t now_ns = env_now_ns();
    const uint64_t horizon_ns = now_ns + (cluster->burst_count >= WAVE ? WAVE_WINDOW_NS : 0);
    const unsigned weight_max = cluster->wave_weight > WAVE_TAIL ? 0 : wave_max(cluster);
    const bool is_crowded = cluster->burst_count > idle_max_locked(cluster);
    uint64_t next_ns = now_ns + SWEEP_NS;
    struct burst *burst;

    TAILQ_FOREACH(burst, &cluster->bursts, link)
    {
        if (!burst->has_closer)
            wake_closer_locked(burst);
        if (is_urgent_locked(burst) || burst->phase == BURST_OPENING)
            continue;
        if (weight_max && cluster->wave_weight >= weight_max)
            break;
        const uint64_t due_ns = is_crowded ? 0 : due_locked(burst, horizon_ns);
        if (due_ns)
            next_ns = MIN(next_ns, due_ns);
        else if (awaits_seizure_locked(burst))
            next_ns = MIN(next_ns, now_ns + BUSY_SLICE_NS);
        else if (cluster->wave_weight < weight_max)
            add_to_wave_locked(burst);
    }
    return next_ns;
}

static void sweep(void *arg)
{
    struct cluster *cluster = arg;

    HOLD(&cluster->mutex);
    while (cluster->burst_count > 0) {
        const uint64_t next_ns = sweep_locked(cluster);
        (void)fcond_wait_until(&cluster->sweep, &cluster->mutex, "delayed post-op", next_ns);
    }
    cluster->is_sweeping = false;
    fcond_wake_all(&cluster->burst_ended);
}

/* --- joining ---------------------------------------------------------------------------------- */

/* Whether a burst that is halfway to its eviction still needs a sync. */
static bool is_near_eviction_unsynced_locked(const struct cluster *cluster)
{
    const struct burst *burst = TAILQ_FIRST(&cluster->bursts);
    const unsigned half = idle_max_locked(cluster) / 2;

    if (cluster->burst_count < half)
        return false;
    for (unsigned i = half; i < cluster->burst_count && burst; i++)
        burst = TAILQ_NEXT(burst, link);
    for (unsigned i = 0; i < BURST_KINDS && burst; i++, burst = TAILQ_NEXT(burst, link))
        if (needs_sync_locked(burst))
            return true;
    return false;
}

static struct burst *burst_new_locked(struct cluster *cluster, struct cluster_inode *state,
                                      const struct claim *claim)
{
    if (!cluster->is_sweeping)
        cluster->is_sweeping = fiber_start("burst sweeper", sweep, cluster) == 0;
    struct burst *burst = cluster->is_sweeping ? calloc(1, cluster->ops->burst_bytes) : NULL;
    if (!burst)
        return NULL;
    *burst = (struct burst){ .cluster = cluster, .state = state, .kind = claim->kind };
    burst->phase = BURST_OPENING;
    burst->inode = inode_ref(claim->inode);
    fcond_init(&burst->closer);
    TAILQ_INIT(&burst->claims);
    if (++cluster->burst_count > idle_max_locked(cluster) && cluster->wave_weight <= WAVE_TAIL)
        fcond_wake_all(&cluster->sweep);
    if (cluster->bursts_opened % EVICTION_CHECK_EVERY == 0 &&
        is_near_eviction_unsynced_locked(cluster))
        (void)sync_start_locked(cluster);
    TAILQ_INSERT_TAIL(&cluster->bursts, burst, link);
    state->burst[claim->kind] = burst;
    count_add(&cluster->bursts_opened, 1);
    return burst;
}

/* A client that has needed the turn once, as for an fsync, will probably need it again. */
static struct burst *join_suspended_locked(struct burst *burst, struct claim *claim)
{
    claim->is_partial = claim->part && !burst->prefers_turns;
    if (!claim->is_partial) {
        move_locked(burst, ON_CLAIM);
        burst->opened_ns = env_now_ns();
        burst->prefers_turns = false;
    }
    return burst;
}

/* Returns an open burst, or one for the caller to open, resume or lock a part of. NULL: no
 * memory. */
static struct burst *find_locked(struct cluster *cluster, struct cluster_inode *state,
                                 struct claim *claim)
{
    claim->is_partial = false;
    for (;;) {
        struct burst *burst = state->burst[claim->kind];
        if (burst && burst->is_outdated && !burst_is_closing(burst))
            retire_locked(burst);
        if (admits_claims_locked(burst))
            return burst;
        if (burst && burst->phase == BURST_SUSPENDED && !must_end_locked(burst))
            return join_suspended_locked(burst, claim);
        if (burst)
            fcond_wait(&state->changed, &cluster->mutex, "a pre-op or post-op");
        else if (cluster->burst_count >= count_max_locked(cluster))
            fcond_wait(&cluster->burst_ended, &cluster->mutex, "room for a burst");
        else
            return burst_new_locked(cluster, state, claim);
    }
}

static bool is_blocked_locked(const struct claim *claim)
{
    const struct claim *earlier = TAILQ_FIRST(&claim->burst->claims);

    for (; earlier != claim; earlier = TAILQ_NEXT(earlier, link))
        if ((earlier->is_partial && !claim->is_partial) ||
            (earlier->start < claim->end && claim->start < earlier->end &&
             !(earlier->is_shared && claim->is_shared)))
            return true;
    return false;
}

/* Returns whether the caller must get a lock first. No memory: claim->burst is NULL. */
static bool enqueue(struct cluster *cluster, struct cluster_inode *state, struct claim *claim)
{
    HOLD(&cluster->mutex);
    claim->burst = find_locked(cluster, state, claim);
    if (!claim->burst)
        return false;
    const bool is_open = claim->burst->phase == BURST_OPEN;
    claim->burst->prefers_turns |= !claim->part;
    TAILQ_INSERT_TAIL(&claim->burst->claims, claim, link);
    while (is_blocked_locked(claim))
        fcond_wait(&state->changed, &cluster->mutex, "an overlapping change");
    return !is_open;
}

static void publish(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    move_locked(burst, ON_LOCKED);
    burst->opened_ns = env_now_ns();
    fcond_wake_all(&burst->state->changed);
    wake_closer_locked(burst);
}

/* Otherwise it leaves the burst, and will ask for the turn. */
static bool lock_part(struct claim *claim)
{
    struct burst *burst = claim->burst;

    if (!burst->cluster->ops->part_lock(claim)) {
        burst_leave(claim);
        claim->part = NULL;
        return false;
    }
    HOLD(&burst->cluster->mutex);
    burst->opened_ns = env_now_ns();
    return true;
}

/* Clients open their bursts one after another, and no part lock is granted meanwhile. So the first
 * change does not keep the others waiting, but follows under a part lock. */
static bool pass_turn(struct claim *claim)
{
    struct burst *burst = claim->burst;

    HOLD(&burst->cluster->mutex);
    if (!claim->may_pass_turn || !claim->part || burst->phase != BURST_OPEN ||
        !burst->is_turn_wanted || burst->prefers_turns || must_end_locked(burst))
        return false;
    move_locked(burst, ON_TURN_OVER);
    count_add(&burst->cluster->turns_passed, 1);
    return true;
}

int burst_join(struct cluster *cluster, struct claim *claim)
{
    struct cluster_inode *state = cluster_inode_of(cluster, claim->inode);
    bool has_passed = false; /* only once, because suspending may fail */

    assert(!claim->burst);
    while (state && enqueue(cluster, state, claim)) {
        if (claim->is_partial && lock_part(claim))
            return 0;
        if (claim->is_partial)
            continue;
        const bool is_new = !burst_has_opened(claim->burst);
        const int ret = is_new ? cluster->ops->burst_open(claim) : 0;
        if (is_new ? ret >= 0 : cluster->ops->burst_resume(claim->burst)) {
            publish(claim->burst);
            if (!is_new || has_passed || !pass_turn(claim))
                return 0;
            has_passed = true;
            burst_leave(claim);
            continue;
        }
        burst_retire(claim->burst);
        burst_leave(claim);
        if (is_new)
            return ret;
    }
    return claim->burst ? 0 : -ENOMEM;
}

bool burst_reserve(struct cluster *cluster, struct claim *claim)
{
    struct cluster_inode *state = cluster_inode_of(cluster, claim->inode);

    if (state && enqueue(cluster, state, claim)) {
        if (!burst_has_opened(claim->burst))
            return true;
        burst_retire(claim->burst); /* a suspended one */
    }
    burst_leave(claim);
    return false;
}

bool bursts_have_room(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    return cluster->burst_count + 1 < count_max_locked(cluster);
}

static struct burst *find_open_locked(struct cluster *cluster, const struct claim *claim)
{
    const struct cluster_inode *state = slot_get(&claim->inode->slots, cluster->xl);
    struct burst *burst = state ? state->burst[claim->kind] : NULL;

    assert(!claim->burst);
    return admits_claims_locked(burst) ? burst : NULL;
}

bool burst_join_unsynced(struct cluster *cluster, struct claim *claim)
{
    HOLD(&cluster->mutex);
    struct burst *burst = find_open_locked(cluster, claim);
    assert(claim->start == claim->end); /* so it need not wait for other claims */
    if (!burst || !needs_sync_locked(burst))
        return false;
    claim->burst = burst;
    TAILQ_INSERT_TAIL(&burst->claims, claim, link);
    return true;
}

bool burst_join_idle(struct cluster *cluster, struct claim *claim)
{
    HOLD(&cluster->mutex);
    struct burst *burst = find_open_locked(cluster, claim);
    if (!burst || burst->is_outdated || !TAILQ_EMPTY(&burst->claims))
        return false;
    claim->burst = burst;
    TAILQ_INSERT_TAIL(&burst->claims, claim, link);
    return true;
}

bool burst_join_suspended(struct cluster *cluster, struct claim *claim)
{
    const struct cluster_inode *state = slot_get(&claim->inode->slots, cluster->xl);

    assert(!claim->burst && claim->start == claim->end); /* so it need not wait for other claims */
    HOLD(&cluster->mutex);
    struct burst *burst = state ? state->burst[claim->kind] : NULL;
    if (!burst || burst->phase != BURST_SUSPENDED || burst->is_outdated || burst->prefers_turns ||
        must_end_locked(burst))
        return false;
    claim->burst = burst;
    claim->is_partial = true;
    TAILQ_INSERT_TAIL(&burst->claims, claim, link);
    return true;
}

bool burst_seize(struct cluster *cluster, struct claim *claim)
{
    HOLD(&cluster->mutex);
    struct burst *burst = find_open_locked(cluster, claim);
    if (!burst || !TAILQ_EMPTY(&burst->claims) || needs_sync_locked(burst))
        return false;
    move_locked(burst, ON_RETIRE);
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
    burst_warm_touch_locked(burst);
    if (!TAILQ_EMPTY(&burst->claims))
        fcond_wake_all(&burst->state->changed);
    else if (burst_is_closing(burst) || burst->phase == BURST_SUSPENDING)
        wake_closer_locked(burst);
}

void burst_pass_on(struct claim *claim, struct claim *heir)
{
    struct burst *burst = claim->burst;

    *heir = (struct claim){
        .inode = burst->inode, .kind = claim->kind, .is_partial = claim->is_partial, .burst = burst
    };
    {
        HOLD(&burst->cluster->mutex);
        TAILQ_INSERT_AFTER(&burst->claims, claim, heir, link);
    }
    burst_leave(claim);
}

void burst_prefer_turns(struct burst *burst)
{
    HOLD(&burst->cluster->mutex);
    burst->prefers_turns = true;
}

bool burst_is_open(struct cluster *cluster, struct inode *inode, unsigned kind)
{
    const struct cluster_inode *state = slot_get(&inode->slots, cluster->xl);

    HOLD(&cluster->mutex);
    return state && admits_claims_locked(state->burst[kind]);
}

bool burst_is_shared(struct cluster *cluster, struct inode *inode, unsigned kind)
{
    const struct cluster_inode *state = slot_get(&inode->slots, cluster->xl);

    HOLD(&cluster->mutex);
    const struct burst *burst = state ? state->burst[kind] : NULL;
    return burst && (burst->phase == BURST_SUSPENDING || burst->phase == BURST_SUSPENDED ||
                     burst->phase == BURST_RESUMING);
}

struct burst *burst_await_closed_locked(struct cluster *cluster, struct cluster_inode *state,
                                        unsigned kind)
{
    while (state->burst[kind] && burst_is_closing(state->burst[kind]))
        fcond_wait(&state->changed, &cluster->mutex, "a post-op");
    return state->burst[kind];
}
