/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The client's side of cache leases. They lapse while the client is idle, but the brick
 * goes on sending recalls, so one renewal brings the whole cache back into force. */
#include <xxhash.h>

#include "core/guards.h"
#include "xlators/protocol/client/cache/cache_parts.h"

#define RENEW_NS (CACHE_TERM_NS / 4)
/* Entries are kept past their timeout, because they also record what the kernel has cached. */
#define EXPIRY_MARGIN_NS (5 * NS_PER_S)

struct recall_job {
    struct cache *cache;
    uint32_t generation;
    bool has_kernel;
    uint64_t weakens_until_ns[CACHE_CHANGES_MAX]; /* the kernel gets no missing names before */
    struct cache_recall recall;
    uint8_t body[]; /* holds the names */
};

/* --- the connection --------------------------------------------------------------------------- */

void cache_clear_locked(struct cache *cache)
{
    cache_store_clear(&cache->store);
    cache_callers_clear_locked(cache);
    change_clock_tick_all(&cache->clock);
    cache->resets++;
}

void cache_connect(struct cache *cache, const struct dict *reply, uint32_t generation)
{
    int64_t flags = 0, grace_ms = 0;
    bool has_leases = dict_get_int(reply, CACHE_FLAGS_KEY, &flags) == 0;

    assert(generation != 0);
    HOLD(&cache->mutex);
    cache_clear_locked(cache);
    bool was_connected = cache->connected_ns != 0;
    cache->connected_ns = env_now_ns();
    /* A restarted brick cannot recall what its predecessor granted to others. */
    if (was_connected && dict_get_int(reply, CACHE_GRACE_KEY, &grace_ms) == 0)
        cache->grace_ns = cache->connected_ns +
                          MIN((uint64_t)grace_ms * NS_PER_MS, CACHE_TERM_NS + CACHE_MARGIN_NS);
    cache->generation = has_leases ? generation : 0;
    cache->flags = (uint32_t)flags;
    cache->epoch = 0;
    cache->has_stamps = false;
    cache->until_ns = MIN(cache->until_ns, 1); /* nonzero: it has had leases */
    cache->renew_ns = 0;
    cache->is_suspended = cache->is_stopping;
}

/* Once it is over, the clock is not read again. */
bool cache_is_in_grace(struct cache *cache)
{
    uint64_t grace_ns = cache ? cache->grace_ns : 0;

    if (!grace_ns || env_now_ns() < grace_ns)
        return grace_ns;
    return !atomic_compare_exchange_strong(&cache->grace_ns, &grace_ns, 0) && grace_ns;
}

static struct rpc_call *lease_call_new(struct cache *cache, uint32_t procedure, uint32_t generation)
{
    static const struct rpc_cred nobody = { .flavor = RPC_AUTH_V3 };
    struct rpc_call *call = rpc_call_new(cache->remote->rpc, CACHE_PROGRAM, CACHE_VERSION,
                                         procedure, &nobody);

    if (call)
        call->generation = generation;
    return call;
}

/* Returns the generation on which leases are in force, or 0. */
static uint32_t suspend(struct cache *cache)
{
    HOLD(&cache->mutex);
    cache->is_stopping = cache->is_suspended = true;
    fcond_wake_all(&cache->changed);
    return env_now_ns() < cache->until_ns ? cache->generation : 0;
}

void cache_return(struct cache *cache)
{
    uint32_t generation = suspend(cache);
    AUTO(rpc_call) call = generation ? lease_call_new(cache, CACHE_RETURN, generation) : NULL;

    if (!call)
        return;
    call->until_ns = env_now_ns() + CACHE_MARGIN_NS;
    (void)rpc_call_run(call); /* otherwise they expire */
}

int cache_fiber_start_locked(struct cache *cache, const char *name, fiber_fn *fn, void *arg)
{
    int ret = cache->is_stopping ? -ECANCELED : fiber_start(name, fn, arg);

    cache->fibers += ret == 0;
    return ret;
}

void cache_fiber_end(struct cache *cache)
{
    HOLD(&cache->mutex);
    assert(cache->fibers > 0);
    if (--cache->fibers == 0 && cache->is_stopping)
        fcond_wake_all(&cache->changed);
}

void cache_drain(struct cache *cache)
{
    HOLD(&cache->mutex);
    while (cache->fibers > 0)
        fcond_wait(&cache->changed, &cache->mutex, "cache recalls");
}

/* --- renewals --------------------------------------------------------------------------------- */

static void read_policy_locked(struct cache *cache)
{
    const struct xlator *xl = cache->remote->xl;
    const struct cache_policy *policy = &cache->policy;

    cache_policy_of(xl, &cache->policy);
    cache->has_kernel = xl->graph->top && strcmp(xl->graph->top->type->name, "mount/fuse") == 0;
    cache->is_wanted = cache->has_kernel || policy->metadata_age_ns || policy->missing_age_ns ||
                       policy->data_age_ns || policy->reads_replicas;
    cache_keys_want_locked(cache, policy->xattrs);
    cache->common_keys |= cache_key_bit_locked(cache, ACL_XATTR); /* for cache_permits_locked */
    cache_store_trim(&cache->store, policy->bytes_max);
}

/* Nobody waits for the confirmation: it arrives before the reply to the caller's own request. */
static void renew_locked(struct cache *cache, uint64_t now_ns)
{
    cache->renew_ns = now_ns + RENEW_NS;
    read_policy_locked(cache);
    const struct cache_policy *policy = &cache->policy;
    uint64_t age_ns = MAX(policy->metadata_age_ns, policy->missing_age_ns);
    cache_store_expire(&cache->store, now_ns, MAX(age_ns, policy->data_age_ns) + EXPIRY_MARGIN_NS);
    struct rpc_call *call = cache->is_wanted ? lease_call_new(cache, CACHE_RENEW, cache->generation)
                                             : NULL;
    if (!call)
        return;
    const struct cache_renewal renewal = { .sent_ns = now_ns, .flags = cache->has_kernel };
    cache_renewal_write(rpc_call_writer(call), &renewal);
    (void)rpc_call_send(call); /* otherwise the leases lapse */
}

static int confirm(struct cache *cache, struct reader *body)
{
    struct cache_renewal renewal;
    int ret = cache_renewal_read(body, &renewal);

    HOLD(&cache->mutex);
    if (ret < 0 || renewal.sent_ns < cache->connected_ns || renewal.sent_ns > env_now_ns())
        return ret;
    if (renewal.epoch != cache->epoch || renewal.flags != cache->flags)
        cache_clear_locked(cache);
    cache->epoch = renewal.epoch;
    cache->flags = renewal.flags;
    if (renewal.flags & CACHE_GRANTS)
        cache->until_ns = renewal.sent_ns + CACHE_TERM_NS;
    return 0;
}

bool cache_begin(struct cache *cache, struct call *call, struct cache_request *ret_req)
{
    uint32_t generation = cache->remote->generation;

    HOLD(&cache->mutex);
    *ret_req = (struct cache_request){ cache, call, cache->clock.now, env_now_ns(),
                                       .resets = cache->resets };
    if (!cache->generation)
        return false;
    bool is_usable = generation == cache->generation && !cache->is_suspended &&
                     (!call->connection || call->connection == generation);
    if (is_usable && ret_req->now_ns >= cache->renew_ns)
        renew_locked(cache, ret_req->now_ns);
    bool is_leased = cache->is_wanted && (cache->flags & CACHE_GRANTS);
    if (is_leased && is_usable)
        ret_req->generation = generation;
    return is_leased;
}

struct cache_term cache_term(struct cache *cache)
{
    HOLD(&cache->mutex);
    const bool is_leased = cache->is_wanted && (cache->flags & CACHE_GRANTS) &&
                           !cache->is_suspended;

    return (struct cache_term){ is_leased ? cache->generation : 0, cache->resets, cache->until_ns };
}

static bool is_same_connection_locked(const struct cache_request *req)
{
    const struct cache *cache = req->cache;

    return req->generation && req->generation == cache->generation &&
           req->generation == cache->remote->generation && !cache->is_suspended;
}

bool cache_may_serve_locked(const struct cache_request *req)
{
    return is_same_connection_locked(req) && req->now_ns < req->cache->until_ns;
}

bool cache_may_store_locked(const struct cache_request *req, uint32_t key)
{
    return is_same_connection_locked(req) &&
           change_clock_is_quiet(&req->cache->clock, key, req->began);
}

static void cover_locked(const struct cache_request *req, _Atomic uint64_t *until_ns,
                         uint64_t *kernel_ns)
{
    const struct cache *cache = req->cache;

    if (!cache->generation || !(cache->flags & CACHE_GRANTS))
        return;
    cache_cover_lower(until_ns, kernel_ns ? cache->until_ns : 0);
    if (kernel_ns)
        *kernel_ns = env_now_ns();
}

void cache_cover_attr_locked(const struct cache_request *req, struct cache_node *node)
{
    if (req->call->cover)
        cover_locked(req, &req->call->cover->attr_until_ns, node ? &node->kernel_attr_ns : NULL);
}

void cache_cover_name_locked(const struct cache_request *req, struct cache_node *dir)
{
    if (req->call->cover)
        cover_locked(req, &req->call->cover->name_until_ns, dir ? &dir->kernel_names_ns : NULL);
}

void cache_cover_lookup_locked(const struct cache_request *req, struct cache_node *dir,
                               const char *name)
{
    if (!req->call->cover)
        return;
    const uint64_t hash = XXH3_64bits(name, strlen(name));
    if (dir && dir->latest_name != hash) {
        dir->kernel_names_ns = cache_node_names_used_ns(dir);
        dir->latest_name_ns = 0;
        dir->latest_name = hash;
    }
    cover_locked(req, &req->call->cover->name_until_ns, dir ? &dir->latest_name_ns : NULL);
}

void cache_uncover_lookup_locked(struct cache_node *dir, const char *name)
{
    if (dir && dir->latest_name == XXH3_64bits(name, strlen(name)))
        dir->latest_name_ns = 0;
}

/* --- recalls ---------------------------------------------------------------------------------- */

static void drop_locked(struct cache *cache, const struct cache_change *change)
{
    struct cache_node *node = cache_node_find(&cache->store, &change->gfid);

    cache_change_tick(&cache->clock, change);
    if (node && change->name)
        cache_name_forget(&cache->store, node, change->name);
    else if (node)
        cache_node_drop_inode(&cache->store, node);
}

void cache_forget_inode(struct cache *cache, const gfid_t *gfid)
{
    HOLD(&cache->mutex);
    drop_locked(cache, &(struct cache_change){ .gfid = *gfid });
}

/* Gives up a whole bucket's lease. While the kernel may rely on it, at most weakens it. */
static void release_locked(struct cache *cache, const struct cache_change *change, bool may_weaken,
                           struct cache_ack *ack)
{
    struct cache_store *store = &cache->store;
    uint32_t bucket = cache_bucket(&change->gfid);
    uint64_t kernel_ns = store->evicted_kernel_ns;
    struct cache_node *node = NULL;

    while ((node = cache_bucket_next(store, bucket, node)))
        kernel_ns = MAX(kernel_ns,
                        change->name ? cache_node_names_used_ns(node) : node->kernel_attr_ns);
    const bool is_used = kernel_ns && env_now_ns() < kernel_ns + CACHE_KERNEL_NS + CACHE_MARGIN_NS;
    if (is_used && !may_weaken)
        return;
    while ((node = cache_bucket_next(store, bucket, node)))
        (change->name ? cache_node_drop_names : cache_node_drop_inode)(store, node);
    const uint32_t lease = cache_lease_of(change);
    change_clock_tick(&cache->clock, lease);
    ack->released[ack->count++] = is_used ? cache_weak_lease(lease) : lease;
}

/* Sent under the mutex, so that no request that begins later can overtake it. */
static void acknowledge(const struct recall_job *job)
{
    struct cache *cache = job->cache;
    struct rpc_call *call = lease_call_new(cache, CACHE_RECALL, job->generation);
    struct cache_ack ack = { .id = job->recall.id };

    if (!call)
        return; /* the brick waits for the term instead */
    HOLD(&cache->mutex);
    for (uint32_t i = 0; i < job->recall.count; i++)
        release_locked(cache, &job->recall.change[i], env_now_ns() < job->weakens_until_ns[i],
                       &ack);
    cache_ack_write(rpc_call_writer(call), &ack);
    (void)rpc_call_send(call);
}

/* Another brick of the replica set may have restarted without our noticing. It has applied the
 * change too, and cannot recall it. */
static void drop_from_other_replicas(const struct xlator *xl, const struct cache_recall *recall)
{
    const struct xlator *set = xl->parent_count == 1 ? xl->parents[0] : NULL;

    if (!set || set->type->children_hold == CHILDREN_HOLD_OTHER)
        return;
    for (uint32_t i = 0; i < set->child_count; i++) {
        const struct xlator *other = set->children[i];
        if (other == xl || other->type != xl->type || !other->started)
            continue;
        struct cache *cache = ((struct remote *)other->state)->cache;
        HOLD(&cache->mutex);
        for (uint32_t j = 0; j < recall->count; j++)
            drop_locked(cache, &recall->change[j]);
    }
}

static void recall_run(void *arg)
{
    AUTO_FREE struct recall_job *job = arg;
    struct fgroup pending;

    drop_from_other_replicas(job->cache->remote->xl, &job->recall);
    fgroup_init(&pending, 0);
    for (uint32_t i = 0; i < job->recall.count; i++) {
        const uint64_t until_ns = env_now_ns() + CACHE_KERNEL_NS;
        struct cache_notice notice = { .change = &job->recall.change[i],
                                       .pending = &pending,
                                       .needs_additions = job->has_kernel };
        xlator_notify(job->cache->remote->xl, EVENT_CACHE_RECALL, &notice);
        job->weakens_until_ns[i] = notice.change->kind == CHANGE_NAME_ADDED &&
                                           !notice.needs_additions
                                       ? until_ns
                                       : 0;
    }
    cache_open_deferred(job->cache, true);
    fgroup_wait(&pending, NULL, NULL);
    fgroup_fini(&pending);
    acknowledge(job);
    cache_fiber_end(job->cache);
}

void cache_report_withheld(const struct cache *cache, const struct iatt *stat,
                           enum cache_grant grant)
{
    const struct cache_change change = { .kind = CHANGE_INODE, .gfid = stat->gfid };
    struct cache_notice notice = { .change = &change, .is_withheld = true };

    if (grant == CACHE_WITHHELD && S_ISREG(stat->mode))
        xlator_notify(cache->remote->xl, EVENT_CACHE_RECALL, &notice);
}

/* The cache is updated here, before a later renewal can bring it back into force. */
static int recall(struct cache *cache, struct reader *body)
{
    size_t bytes = reader_left(body);
    AUTO_FREE struct recall_job *job = malloc(sizeof(*job) + bytes);

    if (!job)
        return -ENOMEM;
    struct reader copy = reader_of(memcpy(job->body, body->pos, bytes), bytes);
    int ret = cache_recall_read(&copy, &job->recall);
    if (ret < 0)
        return ret;
    HOLD(&cache->mutex);
    job->cache = cache;
    job->generation = cache->generation;
    job->has_kernel = cache->has_kernel;
    cache->recalls++;
    for (uint32_t i = 0; i < job->recall.count; i++) {
        const struct cache_change *change = &job->recall.change[i];
        struct cache_node *node = cache_node_find(&cache->store, &change->gfid);
        if (node && !change->name)
            node->kernel_attr_ns = 0; /* the kernel is about to be told */
        drop_locked(cache, change);
    }
    if (cache_fiber_start_locked(cache, "cache recall", recall_run, job) == 0)
        job = NULL;
    return 0;
}

void cache_callback(struct cache *cache, uint32_t procedure, struct reader *body)
{
    int ret = procedure == CACHE_RENEW    ? confirm(cache, body)
              : procedure == CACHE_RECALL ? recall(cache, body)
                                          : 0;

    if (ret == 0)
        return;
    guards_count(GUARD_INVALID_REPLY);
    log_warn(cache->remote->xl, ret, "cannot process a cache lease message: discarding the cache");
    HOLD(&cache->mutex);
    cache_clear_locked(cache);
}
