/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* File data and deferred opens.
 *
 * A read-only open of a cached inode is not sent. The brick recalls an inode before it removes a
 * name of it, and the deferred opens are sent then, so that open files survive their removal. They
 * are also sent after DEFER_NS, because nobody waits for a client whose leases have lapsed. */
#include <unistd.h>

#include "fop/open_flags.h"
#include "xlators/protocol/client/cache/cache_parts.h"

#define DEFER_NS (250 * NS_PER_MS)

enum {
    NOT_DEFERRABLE = O_ACCMODE | O_TRUNC | O_DIRECT | O_NOATIME | O_APPEND | OPEN_EXEC,
    CREDIT_PER_READ = 3, /* a brick of a replica set serves only some of the files looked up */
    CREDIT_MAX = 8,
    REPLICA_CONTENT_BYTES_MAX = 8192, /* every replica would send it */
};

static uint64_t stat_age(const struct cache_policy *policy)
{
    return MAX(policy->metadata_age_ns, policy->data_age_ns);
}

static bool is_small(const struct cache *cache, uint64_t size)
{
    return (cache->flags & CACHE_DATA) && cache->policy.small_file_bytes &&
           size <= cache->policy.small_file_bytes;
}

/* Distribute marks linkto files and files in migration with the sticky bit. */
static bool is_cacheable(const struct cache *cache, const struct iatt *stat)
{
    const struct cache_policy *policy = &cache->policy;
    bool is_in_range = policy->file_bytes_max && stat->size >= policy->file_bytes_min &&
                       stat->size <= policy->file_bytes_max;

    return S_ISREG(stat->mode) && !(stat->mode & S_ISVTX) && (cache->flags & CACHE_DATA) &&
           (is_small(cache, stat->size) || is_in_range);
}

/* --- deferred opens --------------------------------------------------------------------------- */

void cache_open_deferred(struct cache *cache, bool with_dirs)
{
    FLOCK(&cache->opening);
    const uint32_t generation = cache->remote->generation;

    if (!generation)
        return;
    const bool has_dirs = with_dirs && atomic_exchange(&cache->has_deferred[1], false);
    if (atomic_exchange(&cache->has_deferred[0], false) || has_dirs) /* else after a reconnect */
        (void)remote_fds_open_deferred(cache->remote, generation, with_dirs);
}

static bool timer_wait(struct cache *cache)
{
    uint64_t until_ns = env_now_ns() + DEFER_NS;

    HOLD(&cache->mutex);
    while (!cache->is_stopping &&
           fcond_wait_until(&cache->changed, &cache->mutex, "deferred opens", until_ns) == 0)
        ;
    cache->has_timer = false;
    return !cache->is_stopping;
}

static void timer_run(void *arg)
{
    struct cache *cache = arg;

    if (timer_wait(cache))
        cache_open_deferred(cache, true);
    cache_fiber_end(cache);
}

/* An arbiter does not know a file's size, and is never read. */
static bool is_worth_deferring(const struct cache *cache, const struct iatt *stat, bool is_dir)
{
    if (is_dir)
        return S_ISDIR(stat->mode) && (cache->flags & (CACHE_DATA | CACHE_ARBITER));
    if (cache->flags & CACHE_ARBITER)
        return S_ISREG(stat->mode) && !(stat->mode & S_ISVTX) && cache->policy.small_file_bytes;
    return is_cacheable(cache, stat) && is_small(cache, stat->size);
}

static bool may_defer(const struct cache_request *req, const struct inode *inode, bool is_dir,
                      bool commit)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    const struct cache_node *node = cache_find_locked(req, &inode->gfid, stat_age(&cache->policy));
    if (!node || !cache->policy.defers_opens || cache->removals ||
        req->now_ns + 2 * DEFER_NS > cache->until_ns || !cache_permits_locked(req, node, R_OK))
        return false;
    if (!is_worth_deferring(cache, &node->stat, is_dir))
        return false;
    if (!commit)
        return true;
    if (!cache->has_timer)
        cache->has_timer = cache_fiber_start_locked(cache, "deferred opens", timer_run, cache) == 0;
    cache->has_deferred[is_dir] = true;
    cache->hits++;
    return cache->has_timer;
}

static bool is_under_application_lease(const struct call *call)
{
    static const uint8_t none[LEASE_ID_BYTES];

    return memcmp(call->lease_id, none, sizeof(none)) != 0;
}

int cache_open(struct cache_request *req, enum fop op, const void *args, void *reply)
{
    const struct open_args *file = args;
    const struct opendir_args *dir = args;
    bool is_dir = op == FOP_OPENDIR;
    struct inode *inode = is_dir ? dir->inode : file->inode;
    struct fd *fd = is_dir ? dir->fd : file->fd;

    (void)reply;
    if (dict_count(is_dir ? dir->xdata : file->xdata) || req->call->times || !inode || !fd ||
        (!is_dir && (file->flags & (NOT_DEFERRABLE | O_DIRECTORY))) ||
        is_under_application_lease(req->call) || !may_defer(req, inode, is_dir, false))
        return CACHE_MISS;
    int ret = remote_fd_defer(req->cache->remote, req->call, fd, is_dir);
    if (ret < 0)
        return ret;
    /* Again, because a recall before the descriptor was listed has not opened it. */
    if (may_defer(req, inode, is_dir, true))
        return 0;
    remote_fd_undefer(req->cache->remote, fd);
    return CACHE_MISS;
}

/* --- storing ---------------------------------------------------------------------------------- */

static void copy_from_payload(uint8_t *to, const struct payload *from, size_t offset, size_t bytes)
{
    for (uint32_t i = 0; i < from->segs && bytes > 0; i++) {
        size_t skipped = MIN(offset, from->iov[i].iov_len);
        size_t part = MIN(bytes, from->iov[i].iov_len - skipped);
        to = mempcpy(to, (const uint8_t *)from->iov[i].iov_base + skipped, part);
        offset -= skipped;
        bytes -= part;
    }
}

/* copy: the cache must not hold buffers of the arena, which requests wait for. */
static void store_pages_locked(struct cache *cache, struct cache_node *node, uint64_t offset,
                               const struct payload *data)
{
    assert(offset % CACHE_PAGE_BYTES == 0);
    for (size_t done = 0; done < data->bytes; done += CACHE_PAGE_BYTES) {
        size_t bytes = MIN(data->bytes - done, (size_t)CACHE_PAGE_BYTES);
        struct cache_item *page = cache_item_put(&cache->store, node, KIND_PAGE,
                                                 (offset + done) / CACHE_PAGE_BYTES, bytes);
        if (page)
            copy_from_payload(page->data, data, done, bytes);
    }
}

uint64_t cache_content_wanted_locked(const struct cache_request *req)
{
    const struct cache *cache = req->cache;

    if (!cache->content_credit || !(cache->flags & CACHE_DATA))
        return 0;
    return MIN(cache->policy.small_file_bytes,
               (uint64_t)(req->call->fail_fast ? REPLICA_CONTENT_BYTES_MAX : CACHE_PAGE_BYTES));
}

void cache_store_content_locked(const struct cache_request *req, struct cache_node *node,
                                const struct dict_value *content)
{
    struct cache *cache = req->cache;
    struct payload data = { 0 };

    cache->content_credit -= cache->content_credit > 0;
    if (!content->data || content->bytes != node->stat.size || !is_cacheable(cache, &node->stat))
        return;
    payload_add_borrowed(&data, (void *)content->data, content->bytes);
    store_pages_locked(cache, node, 0, &data);
    node->has_unread_data = true;
}

bool cache_keeps_whole(const struct cache *cache, const struct iatt *stat)
{
    return stat->size <= CACHE_PAGE_BYTES && is_small(cache, stat->size) &&
           is_cacheable(cache, stat);
}

/* --- READ ------------------------------------------------------------------------------------- */

static void earn_credit_locked(struct cache *cache)
{
    cache->content_credit = MIN(cache->content_credit + CREDIT_PER_READ, (unsigned)CREDIT_MAX);
}

static bool copy_pages_locked(const struct cache_request *req, struct cache_node *node, uint8_t *to,
                              uint64_t offset, size_t bytes)
{
    struct cache *cache = req->cache;

    if (cache_read_written_locked(req, node, to, offset, bytes))
        return true;
    while (bytes > 0) {
        const struct cache_item *page = cache_item_find(&cache->store, node, KIND_PAGE,
                                                        offset / CACHE_PAGE_BYTES);
        size_t at = offset % CACHE_PAGE_BYTES;
        if (!page || at >= page->bytes ||
            !cache_is_fresh(req, &page->object, cache->policy.data_age_ns))
            return false;
        size_t part = MIN(bytes, page->bytes - at);
        to = mempcpy(to, page->data + at, part);
        offset += part;
        bytes -= part;
    }
    return true;
}

static uint32_t bytes_within(const struct readv_args *in, uint64_t size)
{
    return in->offset >= size ? 0 : (uint32_t)MIN(in->size, size - in->offset);
}

static int answer(const struct cache_request *req, const struct readv_args *in, struct buf *buf,
                  struct readv_reply *out)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    struct cache_node *node = cache_find_locked(req, &in->fd->inode->gfid,
                                                stat_age(&cache->policy));
    uint32_t bytes = node ? bytes_within(in, node->stat.size) : 0;
    if (!node || bytes > buf->capacity ||
        !copy_pages_locked(req, node, buf->data, in->offset, bytes))
        return CACHE_MISS;
    if (node->has_unread_data)
        earn_credit_locked(cache);
    node->has_unread_data = false;
    if (bytes > 0)
        payload_add(&out->payload, buf_ref(buf), 0, bytes);
    out->stat = node->stat;
    out->eof = in->offset + bytes >= node->stat.size;
    cache->hits++;
    return (int)bytes;
}

/* Reading through a deferred descriptor sends its open first. */
static struct fd *fd_to_read(struct cache *cache, struct fd *fd)
{
    bool is_deferred = remote_fd_is_deferred(cache->remote, fd);

    HOLD(&cache->mutex);
    return is_deferred && !cache->policy.opens_before_read ? fd_anonymous(fd->inode) : fd_ref(fd);
}

/* The inode's lease covers its data, so this is a plain READ of the pages around the range. */
static int fetch(struct cache_request *req, const struct readv_args *args, uint64_t size)
{
    struct cache *cache = req->cache;
    uint64_t start = args->offset / CACHE_PAGE_BYTES * CACHE_PAGE_BYTES;
    uint64_t last_page = (args->offset + args->size - 1) / CACHE_PAGE_BYTES;
    uint64_t end = MIN((last_page + 1) * CACHE_PAGE_BYTES, size);
    struct inode *inode = args->fd->inode;
    AUTO(fd) fd = fd_to_read(cache, args->fd);
    const struct readv_args in = { .fd = fd, .offset = start, .size = (uint32_t)(end - start) };
    struct readv_reply out = { 0 };
    struct call call = *req->call;

    call.landing = NULL;
    int ret = fd && start < end ? remote_any(cache->remote->xl, &call, FOP_READV, &in, &out)
                                : -ENOMEM;
    {
        HOLD(&cache->mutex);
        struct cache_node *node = cache_node_find(&cache->store, &inode->gfid);
        if (ret == (int)in.size && node && node->has_lease &&
            cache_may_store_locked(req, cache_inode_lease(&inode->gfid))) {
            store_pages_locked(cache, node, start, &out.payload);
            cache_fetches_add(CACHE_FETCH_DATA);
        }
        if (is_small(cache, size))
            earn_credit_locked(cache);
        cache->misses++;
    }
    readv_reply_fini(&out);
    return ret;
}

enum file_state {
    FILE_UNCACHED,
    FILE_LACKS_STAT,
    FILE_CACHEABLE
};

static enum file_state state_of(const struct cache_request *req, const struct inode *inode,
                                uint64_t *ret_size)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    const struct cache_node *node = cache_node_find(&cache->store, &inode->gfid);
    if (!node || !req->generation || !is_cacheable(cache, &node->stat))
        return FILE_UNCACHED;
    *ret_size = node->stat.size;
    if (cache_find_locked(req, &inode->gfid, stat_age(&cache->policy)))
        return FILE_CACHEABLE;
    return node->has_lease ? FILE_LACKS_STAT : FILE_UNCACHED;
}

int cache_readv(struct cache_request *req, const struct readv_args *in, struct readv_reply *out)
{
    struct cache *cache = req->cache;
    uint64_t size = 0;

    if (dict_count(in->xdata) || req->call->times || in->size == 0 || in->size > BUF_BYTES_MAX ||
        in->offset > INT64_MAX || ((in->flags | in->fd->flags) & O_DIRECT) ||
        (in->fd->flags & O_ACCMODE) == O_WRONLY || cache_must_ask_about(req, in->fd))
        return CACHE_MISS;
    enum file_state state = state_of(req, in->fd->inode, &size);
    if (state == FILE_LACKS_STAT) {
        cache_refresh(req, in->fd->inode, 0);
        state = state_of(req, in->fd->inode, &size);
    }
    if (state != FILE_CACHEABLE)
        return CACHE_MISS;
    AUTO(buf) buf = buf_get(MAX(bytes_within(in, size), 1U));
    int ret = answer(req, in, buf, out);
    if (ret != CACHE_MISS)
        return ret;
    buf_unref(TAKE(buf)); /* nobody waits for the arena while holding a part of it */
    if (fetch(req, in, size) >= 0) {
        buf = buf_get(MAX(bytes_within(in, size), 1U));
        ret = answer(req, in, buf, out);
    }
    HOLD(&cache->mutex);
    cache_store_trim(&cache->store, cache->policy.bytes_max);
    return ret;
}
