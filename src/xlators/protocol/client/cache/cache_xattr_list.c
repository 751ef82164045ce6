/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* All xattrs of an inode, which `cp -a` and `rsync -X` ask for twice. The item has one record for
 * each: the value's size as a uint32_t, the name with its NUL, and the value. */
#include "xlators/protocol/client/cache/cache_parts.h"

enum {
    LIST_BYTES_MAX = 8192
};

static void store_locked(struct cache *cache, struct cache_node *node, const struct dict *xattrs)
{
    const struct dict_value *value;
    const char *name;
    size_t bytes = 0;

    for (uint32_t i = 0; (name = dict_at(xattrs, i, &value)); i++) {
        bytes += sizeof(value->bytes) + strlen(name) + 1 + value->bytes;
        if (value->type != DICT_PTR || bytes > LIST_BYTES_MAX)
            return;
    }
    struct cache_item *item = cache_item_put(&cache->store, node, KIND_XATTRS, 0, bytes);
    if (!item)
        return;
    uint8_t *at = item->data;
    for (uint32_t i = 0; (name = dict_at(xattrs, i, &value)); i++) {
        at = mempcpy(at, &value->bytes, sizeof(value->bytes));
        at = mempcpy(at, name, strlen(name) + 1);
        at = value->bytes ? mempcpy(at, value->data, value->bytes) : at;
    }
    cache_fetches_add(CACHE_FETCH_XATTRS);
}

int cache_answer_from_list_locked(const struct cache_request *req, struct cache_node *node,
                                  const char *name, struct dict **ret_dict)
{
    const struct cache_item *item = cache_item_find(&req->cache->store, node, KIND_XATTRS, 0);

    if (!item || !cache_is_fresh(req, &item->object, req->cache->policy.metadata_age_ns))
        return CACHE_MISS;
    AUTO(dict) xattrs = dict_new();
    uint32_t bytes = 0;
    for (const uint8_t *at = item->data; xattrs && at < item->data + item->bytes; at += bytes) {
        const char *own = (const char *)at + sizeof(bytes);
        memcpy(&bytes, at, sizeof(bytes));
        at += sizeof(bytes) + strlen(own) + 1;
        if ((!name || strcmp(own, name) == 0) && dict_set_bytes(xattrs, own, at, bytes) < 0)
            return CACHE_MISS;
    }
    if (!xattrs)
        return CACHE_MISS;
    req->cache->hits++;
    if (name && dict_count(xattrs) == 0)
        return -ENODATA;
    *ret_dict = TAKE(xattrs);
    return name ? (int)dict_get(*ret_dict, name)->bytes : 0;
}

static int answer(const struct cache_request *req, const struct inode *inode,
                  struct dict **ret_dict)
{
    HOLD(&req->cache->mutex);
    struct cache_node *node = cache_find_locked(req, &inode->gfid,
                                                req->cache->policy.metadata_age_ns);
    return node ? cache_answer_from_list_locked(req, node, NULL, ret_dict) : CACHE_MISS;
}

/* A brick gives every application the same list, but internal callers another. */
int cache_list_xattrs(struct cache_request *req, const struct getxattr_args *in,
                      struct getxattr_reply *out)
{
    struct cache *cache = req->cache;

    if (req->call->pid < 0 || dict_count(in->xdata))
        return CACHE_MISS;
    int ret = answer(req, in->inode, &out->dict);
    if (ret != CACHE_MISS)
        return ret;
    ret = cache_forward(req, FOP_GETXATTR, in, out);
    HOLD(&cache->mutex);
    struct cache_node *node = cache_find_locked(req, &in->inode->gfid,
                                                cache->policy.metadata_age_ns);
    if (ret >= 0 && node && node->leased_ns <= req->now_ns &&
        cache_may_store_locked(req, cache_inode_lease(&in->inode->gfid)))
        store_locked(cache, node, out->dict);
    cache->misses++;
    cache_store_trim(&cache->store, cache->policy.bytes_max);
    return ret;
}
