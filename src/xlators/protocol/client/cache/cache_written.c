/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The data of small files that this client has written. Any brick of a replica set may be asked for
 * it, so each one's cache keeps a copy under its own cache lease. */
#include <fcntl.h>

#include "xlators/protocol/client/cache/cache_parts.h"

/* The cached start of the file followed by the write. NULL if they do not meet. */
static uint8_t *appended_content(struct cache *cache, struct cache_node *node,
                                 const struct writev_args *in)
{
    const struct cache_written *written = cache_written_find(&cache->store, node);
    const struct cache_item *page = cache_item_find(&cache->store, node, KIND_PAGE, 0);
    const uint32_t kept = page ? page->bytes : written ? written->bytes : 0;
    uint8_t *content = kept == in->offset ? malloc(kept + in->payload.bytes) : NULL;

    if (!content)
        return NULL;
    /* copy: the cache must not hold buffers of the arena, which requests wait for. */
    if (kept)
        memcpy(content, page ? page->data : written->content, kept);
    payload_copy_out(&in->payload, content + kept);
    return content;
}

void cache_store_written_locked(const struct cache_request *req, struct cache_node *node,
                                const struct writev_args *in, const struct writev_reply *out,
                                uint32_t bytes)
{
    struct cache *cache = req->cache;
    uint8_t *content = NULL;

    if (in->offset == out->prestat.size && out->poststat.size == in->offset + bytes &&
        bytes == in->payload.bytes && cache_keeps_whole(cache, &out->poststat) &&
        !((in->flags | in->fd->flags) & O_DIRECT))
        content = appended_content(cache, node, in);
    cache_node_drop_data(&cache->store, node);
    if (content)
        cache_written_put(&cache->store, node, content, (uint32_t)out->poststat.size,
                          cache->policy.unread_bytes_max);
}

bool cache_read_written_locked(const struct cache_request *req, struct cache_node *node,
                               uint8_t *to, uint64_t offset, size_t bytes)
{
    struct cache *cache = req->cache;
    struct cache_written *written = cache_written_find(&cache->store, node);

    if (!written || offset + bytes > written->bytes ||
        !cache_is_fresh(req, &written->item->object, cache->policy.data_age_ns))
        return false;
    memcpy(to, written->content + offset, bytes);
    cache_written_note_read(&cache->store, written);
    return true;
}
