/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a large listing when this client has added one name, as Samba does between any two of its
 * listings. The brick finds the name, and the entries around it are fetched again. The result is
 * that of a listing in pages, of which only that one was read after the change. */
#include <stdio.h>

#include "fop/fragments.h"
#include "xlators/protocol/client/cache/cache_parts.h"

enum {
    PAGES_MIN = 2 /* a patch takes two round trips */
};

struct added_name {
    uint32_t listing_version; /* the first that has it */
    char text[NAME_MAX + 1];
};

void cache_listing_note_added_locked(struct cache *cache, struct cache_node *dir, const char *name)
{
    const bool is_listed = (cache->flags & CACHE_GRANTS) && strlen(name) <= NAME_MAX &&
                           cache_item_find(&cache->store, dir, KIND_ENTRY, 0);
    struct cache_item *item = is_listed ? cache_item_put(&cache->store, dir, KIND_ADDED, 0,
                                                         sizeof(struct added_name))
                                        : NULL;

    if (!item)
        return;
    struct added_name *added = (struct added_name *)item->data;
    added->listing_version = dir->listing_version;
    snprintf(added->text, sizeof(added->text), "%s", name);
}

/* Of the present version, or of the one before. */
static struct cache_entry *entry_after_locked(const struct cache_request *req,
                                              struct cache_node *dir, uint64_t cookie)
{
    struct cache_item *item = cache_item_find(&req->cache->store, dir, KIND_ENTRY, cookie);

    if (!item || !cache_is_fresh(req, &item->object, req->cache->policy.metadata_age_ns))
        return NULL;
    struct cache_entry *entry = (struct cache_entry *)item->data;
    return dir->listing_version - entry->listing_version <= 1 ? entry : NULL;
}

/* Returns the size of the listing in a reply, or 0 if it is incomplete. */
static uint64_t listing_walk_locked(const struct cache_request *req, struct cache_node *dir,
                                    const char *name, bool *ret_has_name)
{
    const struct cache_entry *entry = entry_after_locked(req, dir, 0);
    uint64_t bytes = 0;

    *ret_has_name = false;
    for (uint32_t left = req->cache->store.items.count; entry && left > 0; left--) {
        if (!entry->name[0])
            return bytes;
        *ret_has_name |= strcmp(entry->name, name) == 0;
        bytes += CACHE_ENTRY_WIRE_BYTES + strlen(entry->name);
        entry = entry_after_locked(req, dir, entry->cookie);
    }
    return 0;
}

static bool patch_begin(const struct cache_request *req, const struct inode *inode,
                        struct added_name *ret_added)
{
    struct cache *cache = req->cache;
    bool has_name;

    HOLD(&cache->mutex);
    struct cache_node *dir = cache_node_find(&cache->store, &inode->gfid);
    const struct cache_item *item = dir ? cache_item_find(&cache->store, dir, KIND_ADDED, 0) : NULL;
    if (!item || !req->generation)
        return false;
    memcpy(ret_added, item->data, sizeof(*ret_added));
    cache_item_drop(&cache->store, dir, KIND_ADDED);
    return ret_added->listing_version == dir->listing_version &&
           listing_walk_locked(req, dir, ret_added->text, &has_name) >
               (uint64_t)PAGES_MIN * cache->policy.listing_bytes;
}

static int cookie_find(const struct cache_request *req, struct inode *dir, const char *name,
                       uint64_t *ret_cookie)
{
    char key[sizeof(COOKIE_BEFORE_KEY) + NAME_MAX];
    struct getxattr_reply out = { 0 };

    snprintf(key, sizeof(key), COOKIE_BEFORE_KEY "%s", name);
    int ret = cache_forward(req, FOP_GETXATTR, &(struct getxattr_args){ .inode = dir, .name = key },
                            &out);
    if (ret >= 0)
        ret = words_get(out.dict, key, ret_cookie, sizeof(*ret_cookie));
    getxattr_reply_fini(&out);
    return ret;
}

/* The old entries count again only if they lead through the new name to the end. */
static void patch_end(const struct cache_request *req, const struct inode *inode,
                      const struct added_name *added)
{
    bool has_name;

    HOLD(&req->cache->mutex);
    struct cache_node *dir = cache_node_find(&req->cache->store, &inode->gfid);
    if (!dir || dir->listing_version != added->listing_version ||
        !listing_walk_locked(req, dir, added->text, &has_name) || !has_name)
        return;
    for (struct cache_entry *entry = entry_after_locked(req, dir, 0); entry;
         entry = entry->name[0] ? entry_after_locked(req, dir, entry->cookie) : NULL)
        entry->listing_version = dir->listing_version;
}

void cache_listing_patch(struct cache_request *req, struct inode *dir, uint64_t keys)
{
    struct readdirp_args in = { .size = CACHE_FEW_ENTRIES_BYTES };
    struct added_name added;

    if (!patch_begin(req, dir, &added))
        return;
    struct cache_cover *cover = TAKE(req->call->cover);
    if (cookie_find(req, dir, added.text, &in.offset) == 0 &&
        cache_fetch_page(req, dir, &in, keys) >= 0)
        patch_end(req, dir, &added);
    req->call->cover = cover;
}
