/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/cache/cache.h"

#include "fop/fop_codec.h"
#include "xlators/protocol/client/cache/cache_parts.h"

int cache_new(struct remote *remote, struct cache **ret_cache)
{
    struct cache *cache = calloc(1, sizeof(*cache));

    if (!cache)
        return -ENOMEM;
    cache->remote = remote;
    fmutex_init(&cache->opening);
    pthread_mutex_init(&cache->mutex, NULL);
    fcond_init(&cache->changed);
    cache_store_init(&cache->store);
    *ret_cache = cache;
    return 0;
}

void cache_free(struct cache *cache)
{
    if (!cache)
        return;
    assert(cache->fibers == 0);
    cache_store_clear(&cache->store);
    cache_callers_clear_locked(cache);
    for (unsigned i = 0; i < cache->key_count; i++)
        free(cache->key[i]);
    pthread_mutex_destroy(&cache->mutex);
    fmutex_fini(&cache->opening);
    free(cache);
}

void cache_dump(struct cache *cache, struct dump *dump)
{
    HOLD(&cache->mutex);
    dump_value(dump, "cache-leases", "%d", cache->is_wanted && (cache->flags & CACHE_GRANTS));
    dump_value(dump, "cache-bytes", "%llu", (unsigned long long)cache->store.bytes);
    dump_value(dump, "cache-limit", "%llu", (unsigned long long)cache->policy.bytes_max);
    dump_value(dump, "cache-inodes", "%u", cache->store.nodes.count);
    dump_value(dump, "cache-hits", "%llu", (unsigned long long)cache->hits);
    dump_value(dump, "cache-misses", "%llu", (unsigned long long)cache->misses);
    dump_value(dump, "cache-recalls", "%llu", (unsigned long long)cache->recalls);
}

struct cache_node *cache_find_locked(const struct cache_request *req, const gfid_t *gfid,
                                     uint64_t age_ns)
{
    struct cache_node *node = cache_may_serve_locked(req)
                                  ? cache_node_find(&req->cache->store, gfid)
                                  : NULL;

    return node && node->has_stat && cache_is_fresh(req, &node->object, age_ns) ? node : NULL;
}

/* A lock is lost only with the connection or through clear-locks, and both reset the cache. So a
 * descriptor with locks has to reach the brick once after each reset. */
bool cache_must_ask_about(const struct cache_request *req, struct fd *fd)
{
    struct remote *remote = req->cache->remote;
    const struct remote_fd *rfd = fd && remote->uses_locks ? slot_get(&fd->slots, remote->xl)
                                                           : NULL;

    if (!rfd)
        return false;
    HOLD(&remote->mutex);
    return rfd->is_bad || ((fd->is_void || rfd->served_at != req->cache->resets) &&
                           remote_fd_has_locks_locked(remote, rfd));
}

void cache_note_served(const struct cache_request *req, struct fd *fd)
{
    struct remote *remote = req->cache->remote;
    struct remote_fd *rfd = fd && remote->uses_locks ? slot_get(&fd->slots, remote->xl) : NULL;

    if (rfd)
        rfd->served_at = req->resets;
}

/* Tells the frontend since when no other client can have changed the file. */
static void note_locked(const struct cache_request *req, struct fd *fd)
{
    struct cache *cache = req->cache;

    cache_note_served(req, fd);
    if (!req->call->cover)
        return;
    HOLD(&cache->mutex);
    const struct cache_node *node = cache_node_find(&cache->store, fd_gfid(fd));
    const bool is_leased = node && node->has_lease && node->has_stat &&
                           cache_may_serve_locked(req) && env_now_ns() < cache->until_ns;
    cache_cover_raise(&req->call->cover->unchanged_since_ns,
                      is_leased ? node->leased_ns : UINT64_MAX);
}

static bool takes_lock(enum fop op, const void *args)
{
    const struct finodelk_args *turn = args;
    const struct lk_args *in = args;

    if (op == FOP_FINODELK)
        return turn->domain && strcmp(turn->domain, WRITE_BACK_DOMAIN) == 0;
    return op == FOP_LK && in->cmd != LK_GETLK && in->lock.type != RANGE_UNLOCK;
}

static int serve(struct cache_request *req, enum fop op, const void *args, void *reply)
{
    switch (op) {
    case FOP_LOOKUP:
    case FOP_STAT:
    case FOP_FSTAT:
        return cache_stat(req, op, args, reply);
    case FOP_GETXATTR:
    case FOP_FGETXATTR:
        return cache_getxattr(req, op, args, reply);
    case FOP_READLINK:
        return cache_readlink(req, args, reply);
    case FOP_READDIRP:
        return cache_readdirp(req, args, reply);
    case FOP_OPEN:
    case FOP_OPENDIR:
        return cache_open(req, op, args, reply);
    case FOP_READV:
        return cache_readv(req, args, reply);
    default:
        return CACHE_MISS;
    }
}

static int probe(struct cache_request *req, enum fop op, const void *args, void *reply)
{
    if (op == FOP_READDIRP)
        return cache_fill_listing(req, args);
    return op == FOP_LOOKUP ? cache_probe_name(req, args, reply) : -EAGAIN;
}

/* The file's data stays: it may have been read ahead for the very program that is reading it. */
static void follow_access_time(const struct cache_request *req, const struct inode *inode)
{
    const struct iatt_time now = { (int64_t)req->call->ctime_sec, req->call->ctime_nsec };

    HOLD(&req->cache->mutex);
    struct cache_node *node = cache_node_find(&req->cache->store, &inode->gfid);
    if (node && node->stat.atime.sec < now.sec)
        node->stat.atime = now;
}

/* Heal and migration have to see what is on the brick. */
static bool is_internal(const struct call *call)
{
    return call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH;
}

static int dispatch(struct cache *cache, struct call *call, enum fop op, const void *args,
                    void *reply, struct content_stamp *stamp)
{
    struct cache_request req;
    struct footprint footprint;
    bool is_leased = cache_begin(cache, call, &req);
    int ret = CACHE_MISS;

    req.stamp = stamp;
    if (footprint_of(op, args, &footprint))
        return cache_change(&req, &footprint, op, args, reply);
    if (op == FOP_FLUSH && remote_fd_is_deferred(cache->remote, fop_subject_fd(op, args)))
        return 0;
    if (dict_get(*fop_args_xdata(op, args), CACHE_PROBE_KEY))
        return is_leased && !is_internal(call) ? probe(&req, op, args, reply) : -EAGAIN;
    if (is_leased && !is_internal(call))
        ret = serve(&req, op, args, reply);
    if (ret != CACHE_MISS)
        return ret;
    ret = cache_forward(&req, op, args, reply);
    if (ret >= 0 && takes_lock(op, args))
        note_locked(&req, fop_subject_fd(op, args));
    if ((call->times & TIMES_ATIME) && fop_subject(op, args))
        cache_forget_inode(cache, &fop_subject(op, args)->gfid);
    if ((call->times & TIMES_RELATIME) && ret >= 0)
        follow_access_time(&req, fop_subject(op, args));
    return ret;
}

int cache_call(struct cache *cache, struct call *call, enum fop op, const void *args, void *reply)
{
    const bool has_stat = op == FOP_STAT || op == FOP_FSTAT || op == FOP_LOOKUP || op == FOP_CREATE;
    struct content_stamps *stamps = has_stat && call->cover ? call->cover->stamps : NULL;
    struct content_stamp stamp = { 0 };
    const int ret = dispatch(cache, call, op, args, reply, stamps ? &stamp : NULL);

    if (stamps && ret >= 0)
        content_stamps_add(stamps, &stamp);
    return ret;
}
