/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The data of small files that this client has written. Any brick of a replica set may be asked for
 * it, so each one's cache has it under its own lease, but equal contents share their memory. */
#include <fcntl.h>
#include <stdatomic.h>

#include "xlators/protocol/client/cache/cache_parts.h"

/* Only tries the mutex, because that cache may be looking at ours. */
static struct cache_content *equal_content_in(struct cache *cache, const gfid_t *gfid,
                                              const struct cache_content *content)
{
    struct cache_content *found = NULL;

    if (!cache || pthread_mutex_trylock(&cache->mutex) != 0)
        return NULL;
    struct cache_node *node = cache_node_find(&cache->store, gfid);
    const struct cache_written *written = node ? cache_written_find(&cache->store, node) : NULL;
    if (written && written->content->bytes == content->bytes &&
        memcmp(written->content->data, content->data, content->bytes) == 0) {
        found = written->content;
        found->refs++;
    }
    pthread_mutex_unlock(&cache->mutex);
    return found;
}

/* Takes over the reference and returns one. */
static struct cache_content *share_content(const struct cache *cache, const gfid_t *gfid,
                                           struct cache_content *content)
{
    const struct xlator *xl = cache->remote->xl;
    const struct xlator *set = xl->parent_count ? xl->parents[0] : NULL;

    if (!set || set->type->children_hold != CHILDREN_HOLD_COPIES)
        return content;
    for (unsigned i = 0; i < set->child_count; i++) {
        if (set->children[i] == xl || set->children[i]->type != xl->type)
            continue;
        const struct remote *sibling = set->children[i]->state;
        struct cache_content *equal = equal_content_in(sibling->cache, gfid, content);
        if (equal) {
            cache_content_unref(content);
            return equal;
        }
    }
    return content;
}

/* The cached start of the file followed by the write. NULL if they do not meet. */
static struct cache_content *appended_content(struct cache *cache, struct cache_node *node,
                                              const struct writev_args *in)
{
    const struct cache_written *written = cache_written_find(&cache->store, node);
    const struct cache_item *page = cache_item_find(&cache->store, node, KIND_PAGE, 0);
    const uint32_t kept = page ? page->bytes : written ? written->content->bytes : 0;
    struct cache_content *content = kept == in->offset
                                        ? malloc(sizeof(*content) + kept + in->payload.bytes)
                                        : NULL;

    if (!content)
        return NULL;
    atomic_init(&content->refs, 1);
    content->bytes = kept + in->payload.bytes;
    /* copy: the cache must not hold buffers of the arena, which requests wait for. */
    uint8_t *end = content->data;
    if (kept)
        end = mempcpy(end, page ? page->data : written->content->data, kept);
    for (uint32_t i = 0; i < in->payload.segs; i++)
        end = mempcpy(end, in->payload.iov[i].iov_base, in->payload.iov[i].iov_len);
    assert(end == content->data + content->bytes);
    return content;
}

void cache_store_written_locked(const struct cache_request *req, struct cache_node *node,
                                const struct writev_args *in, const struct writev_reply *out,
                                uint32_t bytes)
{
    struct cache *cache = req->cache;
    struct cache_content *content = NULL;

    if (in->offset == out->prestat.size && out->poststat.size == in->offset + bytes &&
        bytes == in->payload.bytes && cache_keeps_whole(cache, &out->poststat) &&
        !((in->flags | in->fd->flags) & O_DIRECT))
        content = appended_content(cache, node, in);
    cache_node_drop_data(&cache->store, node);
    if (content)
        cache_written_put(&cache->store, node, share_content(cache, &node->stat.gfid, content),
                          cache->policy.unread_bytes_max);
}

bool cache_read_written_locked(const struct cache_request *req, struct cache_node *node,
                               uint8_t *to, uint64_t offset, size_t bytes)
{
    struct cache *cache = req->cache;
    struct cache_written *written = cache_written_find(&cache->store, node);

    if (!written || offset + bytes > written->content->bytes ||
        !cache_is_fresh(req, &written->item->object, cache->policy.data_age_ns))
        return false;
    memcpy(to, written->content->data + offset, bytes);
    cache_written_note_read(&cache->store, written);
    return true;
}
