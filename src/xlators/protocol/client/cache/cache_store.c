/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/cache/cache_store.h"

#include <stdlib.h>
#include <string.h>

#include "fop/cache_lease.h"

enum {
    OVERHEAD_BYTES = 32, /* per allocation: malloc's, and a share of the hash table */
    DICT_BYTES = 128 + OVERHEAD_BYTES,
    PAIR_BYTES = 32 + OVERHEAD_BYTES,
    UNREAD_OVERHEAD_BYTES = 700, /* a file's node and items */
    UNREAD_SHRINK_MAX = 16,
    WASTED_NODES_MAX = 1024,
    TABLE_SIZE_MIN = 64,
    CLOCK_MASK = (1 << 24) - 1,
    EXPIRED_AT_ONCE_MAX = 1 << 16, /* bounds the time for which the caller holds its lock */
};

/* --- tables ----------------------------------------------------------------------------------- */

static struct cache_object *chain_of(const struct cache_table *table, uint32_t hash)
{
    return table->size ? table->chains[hash & (table->size - 1)] : NULL;
}

static void table_grow(struct cache_table *table)
{
    uint32_t size = MAX(2 * table->size, (uint32_t)TABLE_SIZE_MIN);
    struct cache_object **chains = calloc(size, sizeof(struct cache_object *));

    if (!chains)
        return;
    for (uint32_t i = 0; i < table->size; i++) {
        for (struct cache_object *object = table->chains[i], *next; object; object = next) {
            next = object->next;
            object->next = chains[object->hash & (size - 1)];
            chains[object->hash & (size - 1)] = object;
        }
    }
    free(table->chains);
    table->chains = chains;
    table->size = size;
}

static void *object_new(struct cache_store *store, enum cache_kind kind, uint32_t hash,
                        size_t bytes)
{
    struct cache_table *table = kind == KIND_NODE ? &store->nodes : &store->items;

    if (table->count >= table->size)
        table_grow(table);
    struct cache_object *object = table->size ? malloc(bytes) : NULL;
    if (!object)
        return NULL;
    struct cache_object **chain = &table->chains[hash & (table->size - 1)];
    *object = (struct cache_object){ .next = *chain, .hash = hash, .kind = kind };
    object->used_s = store->clock_s;
    *chain = object;
    table->count++;
    TAILQ_INSERT_TAIL(&store->lru, object, lru);
    store->bytes += bytes + OVERHEAD_BYTES;
    return object;
}

static void object_free(struct cache_store *store, struct cache_object *object, size_t bytes)
{
    struct cache_table *table = object->kind == KIND_NODE ? &store->nodes : &store->items;
    struct cache_object **at = &table->chains[object->hash & (table->size - 1)];

    while (*at != object)
        at = &(*at)->next;
    *at = object->next;
    table->count--;
    TAILQ_REMOVE(&store->lru, object, lru);
    assert(store->bytes >= bytes + OVERHEAD_BYTES);
    store->bytes -= bytes + OVERHEAD_BYTES;
    free(object);
}

static void touch(struct cache_store *store, struct cache_object *object)
{
    object->used_s = store->clock_s;
    TAILQ_REMOVE(&store->lru, object, lru);
    TAILQ_INSERT_TAIL(&store->lru, object, lru);
}

/* --- items ------------------------------------------------------------------------------------ */

static uint32_t item_hash(const struct cache_node *node, uint64_t index)
{
    return node->object.hash + (uint32_t)(index * 0x9e3779b97f4a7c15ULL >> 32);
}

static struct cache_item *item_find(struct cache_store *store, struct cache_node *node,
                                    enum cache_kind kind, uint64_t index, const char *name)
{
    for (struct cache_object *object = chain_of(&store->items, item_hash(node, index)); object;
         object = object->next) {
        struct cache_item *item = (struct cache_item *)object;
        if (item->node == node && object->kind == kind && item->index == index &&
            (!name || strcmp(((struct cache_name *)item->data)->text, name) == 0)) {
            touch(store, object);
            return item;
        }
    }
    return NULL;
}

/* Many tiny files cost more in items than in data. */
static uint64_t unread_cost(const struct cache_written *written)
{
    return written->bytes + UNREAD_OVERHEAD_BYTES;
}

static void unread_remove(struct cache_store *store, struct cache_written *written)
{
    if (!written->is_unread)
        return;
    written->is_unread = false;
    TAILQ_REMOVE(&store->unread, written, unread);
    assert(store->unread_bytes >= unread_cost(written));
    store->unread_bytes -= unread_cost(written);
}

static void item_free(struct cache_store *store, struct cache_item *item)
{
    if (item->object.kind == KIND_WRITTEN) {
        struct cache_written *written = (struct cache_written *)item->data;
        unread_remove(store, written);
        store->bytes -= written->bytes;
        free(written->content);
    }
    LIST_REMOVE(item, of_node);
    object_free(store, &item->object, sizeof(*item) + item->bytes);
}

static void items_free(struct cache_store *store, struct cache_item *first)
{
    for (struct cache_item *item = first, *next; item; item = next) {
        next = LIST_NEXT(item, of_node);
        item_free(store, item);
    }
}

static struct cache_item *item_new(struct cache_store *store, struct cache_node *node,
                                   enum cache_kind kind, uint64_t index, size_t bytes)
{
    struct cache_item *item = object_new(store, kind, item_hash(node, index),
                                         sizeof(*item) + bytes);

    if (!item)
        return NULL;
    item->object.stored_ns = env_now_ns();
    item->node = node;
    item->index = index;
    item->bytes = (uint32_t)bytes;
    if (kind == KIND_NAME || kind == KIND_ENTRY || kind == KIND_ADDED)
        LIST_INSERT_HEAD(&node->names, item, of_node);
    else
        LIST_INSERT_HEAD(&node->items, item, of_node);
    return item;
}

struct cache_item *cache_item_find(struct cache_store *store, struct cache_node *node,
                                   enum cache_kind kind, uint64_t index)
{
    return item_find(store, node, kind, index, NULL);
}

struct cache_item *cache_item_put(struct cache_store *store, struct cache_node *node,
                                  enum cache_kind kind, uint64_t index, size_t bytes)
{
    struct cache_item *old = cache_item_find(store, node, kind, index);

    if (old)
        item_free(store, old);
    return item_new(store, node, kind, index, bytes);
}

void cache_item_drop(struct cache_store *store, struct cache_node *node, enum cache_kind kind)
{
    struct cache_item *item = LIST_EMPTY(&node->items) ? NULL
                                                       : cache_item_find(store, node, kind, 0);

    if (item)
        item_free(store, item);
}

/* --- written files ---------------------------------------------------------------------------- */

void cache_written_note_read(struct cache_store *store, struct cache_written *written)
{
    if (written->is_unread)
        store->wasted_bytes = store->wasted_files = 0;
    unread_remove(store, written);
}

static void evict(struct cache_store *store, struct cache_object *object);

/* A bulk copy reads nothing back. The more is dropped unread, the less is kept, and in the end not
 * even the files' attributes. */
static void unread_trim(struct cache_store *store, const struct cache_node *spared,
                        uint64_t bytes_max)
{
    const uint64_t limit = MAX(bytes_max - MIN(store->wasted_bytes / 2, bytes_max),
                               bytes_max / UNREAD_SHRINK_MAX);

    while (store->unread_bytes > limit) {
        const struct cache_written *oldest = TAILQ_FIRST(&store->unread);
        struct cache_item *item = oldest->item;
        store->wasted_bytes += unread_cost(oldest);
        const bool keeps_node = ++store->wasted_files <= WASTED_NODES_MAX || item->node == spared;
        evict(store, keeps_node ? &item->object : &item->node->object);
    }
}

struct cache_written *cache_written_find(struct cache_store *store, struct cache_node *node)
{
    struct cache_item *item = cache_item_find(store, node, KIND_WRITTEN, 0);

    return item ? (struct cache_written *)item->data : NULL;
}

void cache_written_put(struct cache_store *store, struct cache_node *node, uint8_t *content,
                       uint32_t bytes, uint64_t unread_bytes_max)
{
    struct cache_item *item = cache_item_put(store, node, KIND_WRITTEN, 0,
                                             sizeof(struct cache_written));

    if (!item) {
        free(content);
        return;
    }
    struct cache_written *written = (struct cache_written *)item->data;
    *written = (struct cache_written){
        .item = item, .content = content, .bytes = bytes, .is_unread = true
    };
    TAILQ_INSERT_TAIL(&store->unread, written, unread);
    store->unread_bytes += unread_cost(written);
    store->bytes += bytes;
    unread_trim(store, node, unread_bytes_max);
}

/* --- names ------------------------------------------------------------------------------------ */

static void scan_reset(struct cache_node *dir)
{
    dir->is_complete = false;
    dir->scan_cookie = dir->scan_ns = 0;
}

struct cache_item *cache_name_find(struct cache_store *store, struct cache_node *dir,
                                   const char *name)
{
    return item_find(store, dir, KIND_NAME, cache_name_hash(&dir->stat.gfid, name), name);
}

static struct cache_name *name_get(struct cache_store *store, struct cache_node *dir,
                                   const char *name)
{
    struct cache_item *item = cache_name_find(store, dir, name);
    size_t bytes = strlen(name) + 1;

    if (item) {
        item->object.stored_ns = env_now_ns();
        return (struct cache_name *)item->data;
    }
    item = item_new(store, dir, KIND_NAME, cache_name_hash(&dir->stat.gfid, name),
                    sizeof(struct cache_name) + bytes);
    if (!item) {
        scan_reset(dir);
        return NULL;
    }
    struct cache_name *stored = (struct cache_name *)item->data;
    memcpy(stored->text, name, bytes);
    return stored;
}

void cache_name_put(struct cache_store *store, struct cache_node *dir, const char *name,
                    const gfid_t *gfid)
{
    struct cache_name *stored = name_get(store, dir, name);

    if (!stored)
        return;
    stored->gfid = gfid ? *gfid : gfid_null;
    stored->state = !gfid ? NAME_ABSENT : gfid_is_null(gfid) ? NAME_UNKNOWN : NAME_PRESENT;
}

void cache_name_forget(struct cache_store *store, struct cache_node *dir, const char *name)
{
    dir->listing_version++;
    if (dir->scan_ns || cache_name_find(store, dir, name))
        cache_name_put(store, dir, name, &gfid_null);
}

/* --- nodes ------------------------------------------------------------------------------------ */

struct cache_node *cache_bucket_next(struct cache_store *store, uint32_t bucket,
                                     const struct cache_node *after)
{
    struct cache_object *object = after ? after->object.next : chain_of(&store->nodes, bucket);

    while (object && object->hash != bucket)
        object = object->next;
    return (struct cache_node *)object;
}

struct cache_node *cache_node_find(struct cache_store *store, const gfid_t *gfid)
{
    uint32_t bucket = cache_bucket(gfid);

    for (struct cache_node *node = NULL; (node = cache_bucket_next(store, bucket, node));) {
        if (gfid_equal(&node->stat.gfid, gfid)) {
            touch(store, &node->object);
            return node;
        }
    }
    return NULL;
}

struct cache_node *cache_node_get(struct cache_store *store, const gfid_t *gfid)
{
    struct cache_node *node = cache_node_find(store, gfid);

    if (node)
        return node;
    node = object_new(store, KIND_NODE, cache_bucket(gfid), sizeof(*node));
    if (node)
        *node = (struct cache_node){ .object = node->object, .stat.gfid = *gfid };
    return node;
}

static bool are_same_xattrs(const struct dict *one, const struct dict *other)
{
    const struct dict_value *a, *b = NULL;
    const char *key;

    if (!other || dict_count(one) != dict_count(other))
        return false;
    for (uint32_t i = 0; (key = dict_at(one, i, &a)); i++)
        if (strcmp(key, dict_at(other, i, &b)) != 0 || a->type != b->type || a->bytes != b->bytes ||
            (a->data ? memcmp(a->data, b->data, a->bytes) != 0 : a->u64 != b->u64))
            return false;
    return true;
}

/* Nearly all files of a replica set have the same marks. */
static struct dict *share_xattrs(struct cache_store *store, struct dict *xattrs)
{
    for (unsigned i = 0; i < CACHE_RECENT_XATTRS; i++) {
        if (are_same_xattrs(xattrs, store->recent_xattrs[i])) {
            dict_unref(xattrs);
            return dict_ref(store->recent_xattrs[i]);
        }
    }
    struct dict **oldest = &store->recent_xattrs[store->recent_count++ % CACHE_RECENT_XATTRS];
    dict_unref(*oldest);
    return *oldest = dict_ref(xattrs);
}

void cache_node_set_xattrs(struct cache_store *store, struct cache_node *node, struct dict *xattrs,
                           uint64_t known_keys)
{
    const struct dict_value *value;
    const char *key;

    store->bytes -= node->xattr_bytes;
    dict_unref(node->xattrs);
    node->xattrs = xattrs = xattrs ? share_xattrs(store, xattrs) : NULL;
    node->known_keys = known_keys;
    node->xattr_bytes = xattrs ? DICT_BYTES : 0;
    for (uint32_t i = 0; (key = dict_at(xattrs, i, &value)); i++)
        node->xattr_bytes += PAIR_BYTES + (uint32_t)strlen(key) + value->bytes;
    store->bytes += node->xattr_bytes;
}

void cache_node_drop_data(struct cache_store *store, struct cache_node *node)
{
    items_free(store, LIST_FIRST(&node->items));
    node->has_unread_data = false;
}

void cache_node_drop_inode(struct cache_store *store, struct cache_node *node)
{
    cache_node_drop_data(store, node);
    cache_node_set_xattrs(store, node, NULL, 0);
    node->has_lease = node->has_stat = node->has_access = false;
    node->listing_version++; /* ".." changes when the directory moves */
}

void cache_node_drop_names(struct cache_store *store, struct cache_node *dir)
{
    items_free(store, LIST_FIRST(&dir->names));
    scan_reset(dir);
    dir->has_names_lease = false;
}

/* --- the store -------------------------------------------------------------------------------- */

static void evict(struct cache_store *store, struct cache_object *object)
{
    if (object->kind != KIND_NODE) {
        struct cache_item *item = (struct cache_item *)object;
        if (object->kind == KIND_NAME && ((struct cache_name *)item->data)->state != NAME_ABSENT)
            scan_reset(item->node);
        item_free(store, item);
        return;
    }
    struct cache_node *node = (struct cache_node *)object;
    uint64_t kernel_ns = MAX(node->kernel_attr_ns, cache_node_names_used_ns(node));
    store->evicted_kernel_ns = MAX(store->evicted_kernel_ns, kernel_ns);
    cache_node_drop_inode(store, node);
    cache_node_drop_names(store, node);
    object_free(store, object, sizeof(*node));
}

void cache_store_trim(struct cache_store *store, uint64_t bytes_max)
{
    while (store->bytes > bytes_max)
        evict(store, TAILQ_FIRST(&store->lru));
}

void cache_store_expire(struct cache_store *store, uint64_t now_ns, uint64_t age_ns)
{
    store->clock_s = (uint32_t)(now_ns / NS_PER_S) & CLOCK_MASK;
    for (unsigned count = 0; count < EXPIRED_AT_ONCE_MAX && !TAILQ_EMPTY(&store->lru); count++) {
        struct cache_object *oldest = TAILQ_FIRST(&store->lru);
        uint32_t idle_s = (store->clock_s - oldest->used_s) & CLOCK_MASK;
        if (idle_s * NS_PER_S <= age_ns)
            return;
        evict(store, oldest);
    }
}

void cache_store_init(struct cache_store *store)
{
    *store = (struct cache_store){ 0 };
    TAILQ_INIT(&store->lru);
    TAILQ_INIT(&store->unread);
}

void cache_store_clear(struct cache_store *store)
{
    cache_store_trim(store, 0);
    assert(store->nodes.count == 0 && store->items.count == 0);
    assert(store->unread_bytes == 0);
    for (unsigned i = 0; i < CACHE_RECENT_XATTRS; i++)
        dict_unref(TAKE(store->recent_xattrs[i]));
    free(store->nodes.chains);
    free(store->items.chains);
    store->nodes = store->items = (struct cache_table){ 0 };
}
