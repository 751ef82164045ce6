/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Listings. Each entry is stored under the cookie that precedes it, so a request of any offset and
 * size can be served. The attributes come from the entries' own nodes. */
#include "fop/migration.h"
#include "xlators/protocol/client/cache/cache_parts.h"

enum {
    FILL_PAGES_MAX = 4
};

/* --- storing ---------------------------------------------------------------------------------- */

/* from NULL: the directory ends here. */
static void store_entry_locked(struct cache *cache, struct cache_node *dir, uint64_t after,
                               const struct dirent_entry *from)
{
    const char *name = from ? from->name : "";
    size_t bytes = strlen(name) + 1;
    struct cache_item *item = cache_item_put(&cache->store, dir, KIND_ENTRY, after,
                                             sizeof(struct cache_entry) + bytes);

    if (!item)
        return;
    struct cache_entry *entry = (struct cache_entry *)item->data;
    *entry = from ? (struct cache_entry){ from->stat->gfid, from->off, from->ino, from->type, 0 }
                  : (struct cache_entry){ 0 };
    entry->listing_version = dir->listing_version;
    memcpy(entry->name, name, bytes);
}

/* A file system may give colliding names the same cookie. Such a chain cannot be followed. */
static bool has_distinct_cookies(uint64_t cookie, const struct dirents *entries)
{
    for (const struct dirent_entry *entry = entries->first; entry; entry = entry->next) {
        if (entry->off == cookie)
            return false;
        cookie = entry->off;
    }
    return true;
}

static void store_names_locked(const struct cache_request *req, struct cache_node *dir,
                               uint64_t offset, const struct readdirp_reply *out)
{
    struct cache *cache = req->cache;
    bool is_end = out->eof || out->entries.count == 0;
    uint64_t cookie = offset;

    if (!has_distinct_cookies(offset, &out->entries))
        return;
    /* Names that vanished behind the brick's back expire with their own items. */
    if (offset == 0 && !(dir->is_complete && req->now_ns < dir->scan_ns + CACHE_TERM_NS)) {
        dir->is_complete = false;
        dir->scan_cookie = 0;
        dir->scan_ns = req->now_ns;
    }
    for (const struct dirent_entry *entry = out->entries.first; entry; entry = entry->next) {
        cache_name_put(&cache->store, dir, entry->name, &entry->stat->gfid);
        if (!req->wants_only_names)
            store_entry_locked(cache, dir, cookie, entry);
        cookie = entry->off;
    }
    if (is_end)
        store_entry_locked(cache, dir, cookie, NULL);
    if (dir->scan_ns && !dir->is_complete && dir->scan_cookie == offset) {
        dir->scan_cookie = cookie;
        dir->is_complete = is_end;
    }
}

/* The kernel gets one timeout for the whole reply. */
static void store_listing(const struct cache_request *req, const struct readdirp_args *in,
                          uint64_t keys, const struct readdirp_reply *out)
{
    struct cache *cache = req->cache;
    struct cache_node *dir = NULL;
    uint32_t index = 0;
    int64_t ago_ms;

    HOLD(&cache->mutex);
    if (dict_get_int(out->xdata, MIGRATED_AGO_KEY, &ago_ms) == 0)
        cache->migrated_ns = env_now_ns() - (uint64_t)ago_ms * NS_PER_MS;
    if (cache_is_granted(out->xdata, index++))
        dir = cache_store_dir_locked(req, &in->fd->inode->gfid, "");
    cache_cover_name_locked(req, dir);
    for (const struct dirent_entry *entry = out->entries.first; entry; entry = entry->next) {
        bool is_granted = cache_is_granted(out->xdata, index++) && !req->wants_only_names;
        struct cache_node *node = is_granted
                                      ? cache_store_stat_locked(req, entry->stat, entry->dict, keys)
                                      : NULL;
        cache_cover_attr_locked(req, node);
        if (node)
            node->is_guessed = req->is_guess;
    }
    if (dir) {
        store_names_locked(req, dir, in->offset, out);
        cache_fetches_add(CACHE_FETCH_LISTING);
    }
    cache_store_trim(&cache->store, cache->policy.bytes_max);
}

/* --- asking the brick ------------------------------------------------------------------------- */

static uint64_t keys_to_fetch(struct cache_request *req, uint64_t wanted)
{
    HOLD(&req->cache->mutex);
    req->began = req->cache->clock.now;
    req->cache->misses++;
    return wanted | req->cache->common_keys;
}

/* Through an anonymous descriptor, because the brick reads ahead in an open directory, and what it
 * has buffered may be older than the lease. */
static int fetch(struct cache_request *req, struct inode *dir, const struct readdirp_args *args,
                 uint64_t wanted, struct readdirp_reply *out)
{
    uint64_t keys = keys_to_fetch(req, wanted);
    AUTO(dict) request = cache_keys_request(req->cache, args->xdata, keys);
    AUTO(fd) fd = fd_anonymous(dir);
    const struct readdirp_args in = { fd, args->offset, args->size, request };

    if (!request || !fd)
        return -ENOMEM;
    int ret = cache_forward(req, FOP_READDIRP, &in, out);
    if (ret < 0)
        return ret;
    store_listing(req, &in, keys, out);
    if (out->xdata)
        dict_remove(out->xdata, CACHE_GRANT_KEY);
    for (struct dirent_entry *entry = out->entries.first; entry; entry = entry->next)
        cache_keys_remove(req->cache, entry->dict, keys & ~wanted);
    return ret;
}

int cache_fetch_page(struct cache_request *req, struct inode *dir, struct readdirp_args *in,
                     uint64_t keys)
{
    struct readdirp_reply out = { 0 };
    const int ret = fetch(req, dir, in, keys, &out);

    in->offset = 0;
    for (const struct dirent_entry *entry = out.entries.first; entry && !out.eof;
         entry = entry->next)
        in->offset = entry->off;
    const int count = (int)out.entries.count;
    readdirp_reply_fini(&out);
    return ret < 0 ? ret : count;
}

/* A directory that this client has made is complete without a listing, but its files' ACLs are not
 * known. */
static bool is_listing_wanted(const struct cache_request *req, const struct readdirp_args *in,
                              uint64_t *ret_keys, uint32_t *ret_bytes)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    struct cache_node *dir = cache_node_find(&cache->store, &in->fd->inode->gfid);
    *ret_bytes = cache->policy.listing_bytes;
    return req->generation && cache->policy.metadata_age_ns &&
           cache_keys_of_locked(cache, in->xdata, ret_keys) &&
           !(dir && dir->has_names_lease && dir->scan_ns &&
             req->now_ns < dir->scan_ns + cache->policy.metadata_age_ns &&
             cache_item_find(&cache->store, dir, KIND_ENTRY, 0));
}

/* Replicas may list in different orders, so only a whole listing confirms a page of another. */
int cache_fill_listing(struct cache_request *req, const struct readdirp_args *args)
{
    struct readdirp_args in = { 0 };
    uint64_t keys = 0;

    if (!is_listing_wanted(req, args, &keys, &in.size))
        return 0;
    for (unsigned pages = 1;; pages++) {
        const int ret = cache_fetch_page(req, args->fd->inode, &in, keys);
        if (ret < 0 || in.offset == 0 || pages == FILL_PAGES_MAX)
            return MIN(ret, 0);
    }
}

/* --- answering -------------------------------------------------------------------------------- */

static const struct cache_entry *entry_after_locked(const struct cache_request *req,
                                                    struct cache_node *dir, uint64_t cookie)
{
    const struct cache_item *item = cache_item_find(&req->cache->store, dir, KIND_ENTRY, cookie);

    if (!item || !cache_is_fresh(req, &item->object, req->cache->policy.metadata_age_ns))
        return NULL;
    const struct cache_entry *entry = (const struct cache_entry *)item->data;
    return entry->listing_version == dir->listing_version ? entry : NULL;
}

static bool add_entry_locked(const struct cache_request *req, const struct cache_entry *entry,
                             uint64_t keys, struct dirents *entries)
{
    struct cache_node *node = cache_find_locked(req, &entry->gfid,
                                                req->cache->policy.metadata_age_ns);
    AUTO(dict) xattrs = NULL;
    struct dirent_entry *added;

    if (!node || (keys & ~node->known_keys) ||
        cache_keys_copy(req->cache, node->xattrs, keys, &xattrs) < 0 ||
        dirents_add(entries, entry->name, entry->ino, entry->cookie, entry->type, &node->stat,
                    &added) < 0)
        return false;
    added->dict = TAKE(xattrs);
    cache_cover_attr_locked(req, node);
    return true;
}

static int add_migration_time_locked(const struct cache *cache, struct readdirp_reply *out)
{
    if (!cache->migrated_ns)
        return 0;
    out->xdata = dict_new();
    return out->xdata ? dict_set_uint(out->xdata, MIGRATED_AGO_KEY,
                                      (env_now_ns() - cache->migrated_ns) / NS_PER_MS)
                      : -ENOMEM;
}

/* Returns the entries up to the first that is not cached. */
static int answer_locked(const struct cache_request *req, const struct readdirp_args *in,
                         uint64_t keys, struct readdirp_reply *out)
{
    struct cache *cache = req->cache;
    struct cache_node *dir = cache_node_find(&cache->store, &in->fd->inode->gfid);
    uint64_t bytes = 0;

    if (!dir || !dir->has_names_lease || !cache_may_serve_locked(req))
        return CACHE_MISS;
    const struct cache_entry *entry = entry_after_locked(req, dir, in->offset);
    for (; entry && entry->name[0]; entry = entry_after_locked(req, dir, entry->cookie)) {
        bytes += CACHE_ENTRY_WIRE_BYTES + strlen(entry->name);
        if ((bytes > in->size && out->entries.count > 0) ||
            !add_entry_locked(req, entry, keys, &out->entries))
            break;
    }
    out->eof = entry && !entry->name[0];
    if (!out->eof && out->entries.count == 0)
        return CACHE_MISS;
    cache_cover_name_locked(req, dir);
    cache->hits++;
    int ret = add_migration_time_locked(cache, out);
    return ret < 0 ? ret : (int)out->entries.count;
}

/* Cuts the reply down to what the caller asked for. The rest is in the cache. */
static int shorten(struct readdirp_reply *out, uint32_t size)
{
    struct dirents *entries = &out->entries;
    struct dirent_entry **at = &entries->first;
    uint64_t bytes = 0;
    uint32_t count = 0;

    for (; *at; at = &(*at)->next, count++) {
        bytes += CACHE_ENTRY_WIRE_BYTES + strlen((*at)->name);
        if (bytes > size && count > 0)
            break;
    }
    if (*at) {
        for (struct dirent_entry *entry = TAKE(*at); entry; entry = entry->next)
            dict_unref(entry->dict);
        entries->last = at;
        entries->count = count;
        entries->bytes = bytes;
        out->eof = false;
    }
    return (int)count;
}

/* rewinddir(3) asks for the directory as it is, which includes changes that bypassed the brick. */
static bool is_rewind(const struct cache *cache, const struct readdirp_args *in)
{
    struct remote_fd *rfd = in->offset == 0 ? slot_get(&in->fd->slots, cache->remote->xl) : NULL;

    return rfd && atomic_exchange(&rfd->was_listed, true);
}

/* Whether the page from here on lacks only the attributes of its first entry. */
static bool lacks_one_inode_locked(const struct cache_request *req, const struct readdirp_args *in,
                                   uint64_t keys, uint32_t page_bytes)
{
    struct cache_node *dir = cache_node_find(&req->cache->store, &in->fd->inode->gfid);
    const struct cache_entry *entry = dir && cache_may_serve_locked(req)
                                          ? entry_after_locked(req, dir, in->offset)
                                          : NULL;

    for (uint64_t bytes = 0; entry && entry->name[0];) {
        entry = entry_after_locked(req, dir, entry->cookie);
        if (!entry)
            break;
        bytes += CACHE_ENTRY_WIRE_BYTES + strlen(entry->name);
        if (!entry->name[0] || bytes >= page_bytes)
            return true;
        const struct cache_node *node = cache_find_locked(req, &entry->gfid,
                                                          req->cache->policy.metadata_age_ns);
        if (!node || (keys & ~node->known_keys))
            break;
    }
    return false;
}

static bool keys_of(struct cache *cache, const struct dict *xdata, uint64_t *ret_keys)
{
    HOLD(&cache->mutex);
    return cache_keys_of_locked(cache, xdata, ret_keys);
}

int cache_readdirp(struct cache_request *req, const struct readdirp_args *in,
                   struct readdirp_reply *out)
{
    struct cache *cache = req->cache;
    struct readdirp_args larger = *in;
    uint64_t keys = 0;
    const bool is_cacheable = !cache_must_ask_about(req, in->fd) &&
                              keys_of(cache, in->xdata, &keys);
    const bool may_answer = is_cacheable && !is_rewind(cache, in);
    int ret = CACHE_MISS;

    if (may_answer && in->offset == 0)
        cache_listing_patch(req, in->fd->inode, keys);
    {
        HOLD(&cache->mutex);
        if (may_answer)
            ret = answer_locked(req, in, keys, out);
        if (cache->policy.metadata_age_ns)
            larger.size = MAX(in->size, cache->policy.listing_bytes);
        if (ret == CACHE_MISS && may_answer && lacks_one_inode_locked(req, in, keys, larger.size))
            larger.size = CACHE_FEW_ENTRIES_BYTES;
    }
    if (ret != CACHE_MISS) {
        if (ret > 0)
            remote_note_names(cache->remote, FOP_READDIRP, in, out);
        return ret;
    }
    ret = is_cacheable ? fetch(req, in->fd->inode, &larger, keys, out) : -ESTALE;
    if (ret != -ESTALE && ret != -ENOENT)
        return ret < 0 ? ret : shorten(out, in->size);
    readdirp_reply_fini(out); /* a directory that was removed is still there while it is open */
    HOLD(&cache->mutex);
    cache_cover_name_locked(req, NULL);
    cache_cover_attr_locked(req, NULL);
    return CACHE_MISS;
}
