/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LOOKUP, STAT, FSTAT, GETXATTR and READLINK from the cache. */
#include <limits.h>
#include <unistd.h>

#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/migration.h"
#include "xlators/protocol/client/cache/cache_parts.h"

#define LOOKUP_CONTENT_KEY "glusterfs.content"
#define ACCESS_AGE_NS NS_PER_S /* then the inode's lease may be available again */

struct query {
    enum fop op;
    const void *args;
    struct inode *inode; /* with a name: the directory */
    const char *name;    /* or NULL */
    const struct dict *xdata;
    uint64_t keys;       /* that the caller wants */
    uint64_t extra_keys; /* only for the cache */
    bool is_cacheable;
    bool lacks_dir; /* the name is cached, but not what decides about access to it */
};

enum cache_grant cache_grant_of(const struct dict *xdata, uint32_t index)
{
    const struct dict_value *grants = dict_get(xdata, CACHE_GRANT_KEY);

    return grants && grants->data && index < grants->bytes ? ((const uint8_t *)grants->data)[index]
                                                           : CACHE_NOT_GRANTED;
}

void cache_take_stamp_locked(const struct cache_request *req, struct cache_node *node,
                             const struct dict *xdata)
{
    const struct dict_value *grants = dict_get(xdata, CACHE_GRANT_KEY);
    struct content_stamp stamp = { 0 };

    if (grants && grants->data && grants->bytes >= STAMP_WIRE_OFFSET + STAMP_WIRE_BYTES)
        stamp = content_stamp_read((const uint8_t *)grants->data + STAMP_WIRE_OFFSET);
    req->cache->has_stamps |= stamp.origin != 0;
    if (node)
        node->stamp = stamp;
    if (req->stamp)
        *req->stamp = stamp;
}

/* The brick has special rules for the others. */
bool cache_is_plain_name(const struct inode *dir, const char *name)
{
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && !strchr(name, '/') &&
           strlen(name) <= NAME_MAX &&
           !(gfid_is_root(&dir->gfid) && strcmp(name, ".glusterfs") == 0);
}

/* --- storing ---------------------------------------------------------------------------------- */

static bool has_same_data(const struct iatt *a, const struct iatt *b)
{
    return a->size == b->size && a->mtime.sec == b->mtime.sec && a->mtime.nsec == b->mtime.nsec;
}

/* A rollback changes a fragment without a recall. A burst's mark precedes it, and recalls. */
static bool may_roll_back(const struct cache *cache, const struct iatt *stat,
                          const struct dict *xattrs)
{
    uint64_t dirty[2];

    return cache->fragment_keys && S_ISREG(stat->mode) &&
           words_get(xattrs, FRAGMENT_DIRTY_XATTR, dirty, sizeof(dirty)) == 0 &&
           (dirty[0] >= DIRTY_RUNNING || dirty[1] >= DIRTY_RUNNING);
}

struct cache_node *cache_store_stat_locked(const struct cache_request *req, const struct iatt *stat,
                                           const struct dict *xattrs, uint64_t keys)
{
    struct cache_store *store = &req->cache->store;
    AUTO(dict) values = NULL;

    if (gfid_is_null(&stat->gfid) || !cache_may_store_locked(req, cache_inode_lease(&stat->gfid)) ||
        cache_keys_copy(req->cache, xattrs, keys, &values) < 0)
        return NULL;
    struct cache_node *node = cache_node_get(store, &stat->gfid);
    if (!node)
        return NULL;
    if (!has_same_data(&node->stat, stat)) /* it was changed behind the brick's back */
        cache_node_drop_data(store, node);
    cache_node_set_xattrs(store, node, TAKE(values), keys);
    node->stat = *stat;
    if (!node->has_lease) {
        node->leased_ns = env_now_ns();
        node->stamp = (struct content_stamp){ 0 };
    }
    node->has_lease = true;
    node->has_access = false;
    node->has_stat = !may_roll_back(req->cache, stat, node->xattrs);
    node->object.stored_ns = req->now_ns;
    return node;
}

struct cache_node *cache_store_dir_locked(const struct cache_request *req, const gfid_t *dir,
                                          const char *name)
{
    if (!cache_may_store_locked(req, cache_names_lease(dir)) ||
        !cache_may_store_locked(req, cache_name_hash(dir, name)))
        return NULL;
    struct cache_node *node = cache_node_get(&req->cache->store, dir);
    if (node)
        node->has_names_lease = true;
    return node;
}

static void store_access_locked(const struct cache_request *req, const struct iatt *stat,
                                const struct dict *xattrs, uint64_t keys)
{
    struct cache_node *node = S_ISDIR(stat->mode) ? cache_store_stat_locked(req, stat, xattrs, keys)
                                                  : NULL;

    if (!node)
        return;
    node->has_lease = node->has_stat = false;
    node->has_access = true;
}

static void store_reply(const struct cache_request *req, const struct query *query, uint64_t keys,
                        const void *reply, int ret)
{
    struct cache *cache = req->cache;
    const struct dict *xdata = *fop_reply_xdata(query->op, reply);
    const struct iatt *stat = fop_reply_stat(query->op, reply);
    struct cache_node *dir = NULL, *node = NULL;

    HOLD(&cache->mutex);
    if (query->name && cache_is_granted(xdata, 0))
        dir = cache_store_dir_locked(req, &query->inode->gfid, query->name);
    if (dir) {
        cache_name_put(&cache->store, dir, query->name, ret < 0 ? NULL : &stat->gfid);
        dir->was_name_absent = ret < 0;
    }
    if (query->name && cache_grant_of(xdata, 0) == CACHE_WITHHELD)
        cache_prefetch_postpone_locked(cache, &query->inode->gfid);
    if (query->name)
        cache_cover_lookup_locked(req, dir, query->name);
    if (ret >= 0 && cache_is_granted(xdata, 1))
        node = cache_store_stat_locked(req, stat, xdata, keys);
    cache_take_stamp_locked(req, node, xdata);
    if (ret >= 0 && cache_grant_of(xdata, 1) == CACHE_ACCESS)
        store_access_locked(req, stat, xdata, keys);
    if (node && dict_get(xdata, LOOKUP_CONTENT_KEY))
        cache_store_content_locked(req, node, dict_get(xdata, LOOKUP_CONTENT_KEY));
    if (ret >= 0)
        cache_cover_attr_locked(req, node);
    cache_store_trim(&cache->store, cache->policy.bytes_max);
}

/* --- asking the brick ------------------------------------------------------------------------- */

static bool holds_fragments(const struct cache *cache)
{
    const struct xlator *xl = cache->remote->xl;

    return xl->parent_count == 1 && xl->parents[0]->type->children_hold == CHILDREN_HOLD_FRAGMENTS;
}

static uint64_t keys_to_fetch(struct cache_request *req, const struct query *query,
                              uint64_t *ret_content_bytes)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    const struct cache_node *node = query->name
                                        ? NULL
                                        : cache_node_find(&cache->store, &query->inode->gfid);
    req->began = cache->clock.now;
    cache->misses++;
    *ret_content_bytes = query->name ? cache_content_wanted_locked(req) : 0;
    return query->keys | query->extra_keys | cache->common_keys | (node ? node->known_keys : 0);
}

static int fetch(struct cache_request *req, const struct query *query, void *reply)
{
    uint64_t content_bytes, keys = keys_to_fetch(req, query, &content_bytes);
    AUTO(dict) request = cache_keys_request(req->cache, query->xdata, keys);
    union fop_args in;

    if (!request ||
        (content_bytes && dict_set_uint(request, LOOKUP_CONTENT_KEY, content_bytes) < 0))
        return -ENOMEM;
    /* A dispersed set's marks change with each name, and that would recall an access lease. */
    if (!holds_fragments(req->cache))
        (void)dict_set_uint(request, CACHE_GRANT_KEY, CACHE_TAKES_ACCESS); /* else it gets none */
    memcpy(&in, query->args, fop_info[query->op].args_size);
    *fop_args_xdata(query->op, &in) = request;
    int ret = cache_forward(req, query->op, &in, reply);
    if (ret >= 0 || ret == -ENOENT)
        store_reply(req, query, keys, reply, ret);
    struct dict *xdata = *fop_reply_xdata(query->op, reply);
    if (xdata) {
        cache_report_withheld(req->cache, fop_reply_stat(query->op, reply),
                              cache_grant_of(xdata, 1));
        dict_remove(xdata, CACHE_GRANT_KEY);
        dict_remove(xdata, LOOKUP_CONTENT_KEY);
        cache_keys_remove(req->cache, xdata, keys & ~query->keys);
    }
    return ret;
}

void cache_refresh(struct cache_request *req, struct inode *inode, uint64_t keys)
{
    const struct stat_args in = { .inode = inode };
    const struct query query = { .op = FOP_STAT, .args = &in, .inode = inode, .extra_keys = keys };
    struct cache_cover *cover = TAKE(req->call->cover);
    struct stat_reply out = { 0 };

    (void)fetch(req, &query, &out); /* the caller sees a miss, and asks the brick itself */
    req->call->cover = cover;
    stat_reply_fini(&out);
}

static int forward_uncovered(const struct cache_request *req, const struct query *query,
                             void *reply)
{
    int ret = cache_forward(req, query->op, query->args, reply);

    if (ret >= 0)
        cache_note_served(req, fop_subject_fd(query->op, query->args));
    if (!req->call->cover || ret == -ENOTCONN)
        return ret;
    HOLD(&req->cache->mutex);
    cache_cover_attr_locked(req, NULL);
    cache_cover_name_locked(req, NULL);
    return ret;
}

/* For marks of fragments that must come from the brick. Leases still let the kernel keep names and
 * the attributes of directories and open files. */
static int fetch_for_kernel(const struct cache_request *req, const struct query *query, void *reply)
{
    AUTO(dict) request = cache_keys_request(req->cache, query->xdata, 0);
    struct cache_node *dir = NULL, *node = NULL;
    union fop_args in;

    if (!request)
        return -ENOMEM;
    memcpy(&in, query->args, fop_info[query->op].args_size);
    *fop_args_xdata(query->op, &in) = request;
    const int ret = cache_forward(req, query->op, &in, reply);
    if (ret == -ENOTCONN)
        return ret;
    struct dict *xdata = *fop_reply_xdata(query->op, reply);
    const struct iatt *stat = fop_reply_stat(query->op, reply);

    cache_report_withheld(req->cache, stat, cache_grant_of(xdata, 1));
    HOLD(&req->cache->mutex);
    if (query->name && (ret >= 0 || ret == -ENOENT) && cache_is_granted(xdata, 0))
        dir = cache_store_dir_locked(req, &query->inode->gfid, query->name);
    if (ret >= 0 && (S_ISDIR(stat->mode) || query->op == FOP_FSTAT) && cache_is_granted(xdata, 1))
        node = cache_store_stat_locked(req, stat, NULL, 0);
    if (node && !S_ISDIR(stat->mode)) /* a rollback would change it without a recall */
        node->has_stat = false;
    cache_take_stamp_locked(req, node, xdata);
    if (query->name)
        cache_cover_lookup_locked(req, dir, query->name);
    cache_cover_attr_locked(req, node);
    cache_store_trim(&req->cache->store, req->cache->policy.bytes_max);
    if (xdata)
        dict_remove(xdata, CACHE_GRANT_KEY);
    return ret;
}

/* --- answering -------------------------------------------------------------------------------- */

/* Listings have no stamps. A large file's is worth a request. */
static bool lacks_stamp_locked(const struct cache_request *req, const struct cache_node *node)
{
    return req->stamp && req->cache->has_stamps && !node->stamp.origin &&
           S_ISREG(node->stat.mode) && node->stat.size > CACHE_PAGE_BYTES;
}

/* Also finds a directory that has only an access lease. */
static struct cache_node *find_access_locked(const struct cache_request *req, const gfid_t *gfid)
{
    const uint64_t age_ns = req->cache->policy.metadata_age_ns;
    struct cache_node *node = cache_find_locked(req, gfid, age_ns);

    if (node || !cache_may_serve_locked(req))
        return node;
    node = cache_node_find(&req->cache->store, gfid);
    return node && node->has_access &&
                   cache_is_fresh(req, &node->object, MIN(age_ns, (uint64_t)ACCESS_AGE_NS))
               ? node
               : NULL;
}

static struct cache_node *find_stat_locked(const struct cache_request *req, const gfid_t *gfid)
{
    return req->call->cover && req->call->cover->takes_old_times
               ? find_access_locked(req, gfid)
               : cache_find_locked(req, gfid, req->cache->policy.metadata_age_ns);
}

static int answer_stat_locked(const struct cache_request *req, const struct query *query,
                              struct cache_node *node, void *reply)
{
    if (!node || (query->keys & ~node->known_keys) || lacks_stamp_locked(req, node) ||
        cache_keys_copy(req->cache, node->xattrs, query->keys, fop_reply_xdata(query->op, reply)) <
            0)
        return CACHE_MISS;
    *fop_reply_stat(query->op, reply) = node->stat;
    if (req->stamp)
        *req->stamp = node->stamp;
    if (node->has_access)
        req->call->cover->has_old_times = true;
    cache_cover_attr_locked(req, node->has_access ? NULL : node);
    return 0;
}

static bool has_expected_layout_locked(struct cache *cache, const struct query *query,
                                       const struct cache_node *dir)
{
    const struct dict_value *expected = dict_get(query->xdata, PARENT_LAYOUT_KEY);

    if (!expected || !expected->data)
        return true;
    uint64_t key = cache_key_bit_locked(cache, LAYOUT_XATTR);
    cache->common_keys |= key;
    const struct dict_value *stored = dir && (dir->known_keys & key)
                                          ? dict_get(dir->xattrs, LAYOUT_XATTR)
                                          : NULL;
    return stored && stored->data && stored->bytes == expected->bytes &&
           memcmp(stored->data, expected->data, stored->bytes) == 0;
}

/* 0 with the inode, -ENOENT or CACHE_MISS. */
static int resolve_locked(const struct cache_request *req, struct cache_node *dir, const char *name,
                          struct cache_node **ret_node)
{
    const struct cache_policy *policy = &req->cache->policy;
    const struct cache_item *item = cache_name_find(&req->cache->store, dir, name);

    if (!item)
        return dir->is_complete && policy->missing_age_ns &&
                       req->now_ns < dir->scan_ns + policy->missing_age_ns
                   ? -ENOENT
                   : CACHE_MISS;
    const struct cache_name *stored = (const struct cache_name *)item->data;
    if (stored->state == NAME_ABSENT)
        return cache_is_fresh(req, &item->object, policy->missing_age_ns) ? -ENOENT : CACHE_MISS;
    if (stored->state == NAME_PRESENT &&
        cache_is_fresh(req, &item->object, policy->metadata_age_ns))
        *ret_node = find_stat_locked(req, &stored->gfid);
    return *ret_node ? 0 : CACHE_MISS;
}

static int answer_name_locked(const struct cache_request *req, struct query *query,
                              struct lookup_reply *out)
{
    struct cache *cache = req->cache;
    const struct cache_policy *policy = &cache->policy;
    struct cache_node *dir = cache_node_find(&cache->store, &query->inode->gfid), *node = NULL;

    if (!dir || !dir->has_names_lease || !cache_may_serve_locked(req))
        return CACHE_MISS;
    int ret = resolve_locked(req, dir, query->name, &node);
    if (ret == CACHE_MISS)
        return ret;
    uint64_t age_ns = MAX(policy->metadata_age_ns, policy->missing_age_ns);
    const struct cache_node *parent = cache_find_locked(req, &query->inode->gfid, age_ns);
    if (!cache_permits_locked(req, parent, X_OK) ||
        !has_expected_layout_locked(cache, query, parent)) {
        query->lacks_dir = !parent || (cache->common_keys & ~parent->known_keys);
        return CACHE_MISS;
    }
    if (ret == 0)
        ret = answer_stat_locked(req, query, node, out);
    if (ret == 0 && parent)
        out->postparent = parent->stat;
    if (ret == CACHE_MISS)
        return ret;
    cache_cover_lookup_locked(req, dir, query->name);
    cache_prefetch_note_hit_locked(cache, dir, node);
    return ret;
}

static int answer(const struct cache_request *req, struct query *query, void *reply)
{
    struct cache *cache = req->cache;
    int ret;

    HOLD(&cache->mutex);
    query->is_cacheable = cache_keys_of_locked(cache, query->xdata, &query->keys);
    if (!query->is_cacheable)
        return CACHE_MISS;
    if (query->name)
        ret = answer_name_locked(req, query, reply);
    else
        ret = answer_stat_locked(req, query, find_stat_locked(req, &query->inode->gfid), reply);
    cache->hits += ret != CACHE_MISS;
    return ret;
}

int cache_stat(struct cache_request *req, enum fop op, const void *args, void *reply)
{
    const struct lookup_args *lookup = args;
    struct query query = { .op = op, .args = args, .xdata = *fop_args_xdata(op, args) };

    if (op == FOP_LOOKUP && lookup->name && lookup->name[0])
        query.name = lookup->name;
    query.inode = op != FOP_LOOKUP ? fop_subject(op, args)
                  : query.name     ? lookup->parent
                                   : lookup->inode;
    if (!query.inode || (query.name && !cache_is_plain_name(query.inode, query.name)) ||
        cache_must_ask_about(req, fop_subject_fd(op, args)))
        return forward_uncovered(req, &query, reply);
    int ret = answer(req, &query, reply);
    if (!query.is_cacheable && req->call->cover && holds_fragments(req->cache) &&
        (!S_ISREG(query.inode->type) || op == FOP_FSTAT || req->stamp))
        return fetch_for_kernel(req, &query, reply);
    if (!query.is_cacheable)
        return forward_uncovered(req, &query, reply);
    if (ret == CACHE_MISS && query.lacks_dir) {
        cache_refresh(req, query.inode, 0);
        ret = answer(req, &query, reply);
    } else if (ret == CACHE_MISS && query.name && cache_prefetch(req, query.inode, query.name)) {
        ret = answer(req, &query, reply);
    }
    if (ret == CACHE_MISS)
        return fetch(req, &query, reply);
    if (ret == 0 && query.name) /* for the check of a replayed request */
        remote_note_names(req->cache->remote, op, args, reply);
    return ret;
}

int cache_probe_name(struct cache_request *req, const struct lookup_args *in,
                     struct lookup_reply *out)
{
    struct query query = { .op = FOP_LOOKUP, .args = in, .xdata = in->xdata, .name = in->name };

    query.inode = in->name ? in->parent : in->inode;
    assert(query.inode);
    int ret = answer(req, &query, out);
    return ret == CACHE_MISS ? -EAGAIN : ret;
}

/* --- GETXATTR --------------------------------------------------------------------------------- */

/* *ret_missing: the key, if fetching it is likely to make this a hit. */
static int answer_xattr(const struct cache_request *req, const struct inode *inode,
                        const char *name, struct dict **ret_dict, uint64_t *ret_missing)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    uint64_t key = cache->policy.metadata_age_ns ? cache_key_bit_locked(cache, name) : 0;
    struct cache_node *node = find_access_locked(req, &inode->gfid);
    if (!key || !node || (strncmp(name, "user.", 5) == 0 && !cache_permits_locked(req, node, R_OK)))
        return CACHE_MISS;
    const int listed = node->known_keys & key
                           ? CACHE_MISS
                           : cache_answer_from_list_locked(req, node, name, ret_dict);
    if (listed != CACHE_MISS)
        return listed;
    *ret_missing = key & ~node->known_keys;
    if (*ret_missing || cache_keys_copy(cache, node->xattrs, key, ret_dict) < 0)
        return CACHE_MISS;
    cache->hits++;
    return *ret_dict ? (int)dict_get(*ret_dict, name)->bytes : -ENODATA;
}

int cache_getxattr(struct cache_request *req, enum fop op, const void *args, void *reply)
{
    const char *name = op == FOP_GETXATTR ? ((const struct getxattr_args *)args)->name
                                          : ((const struct fgetxattr_args *)args)->name;
    struct dict **dict = op == FOP_GETXATTR ? &((struct getxattr_reply *)reply)->dict
                                            : &((struct fgetxattr_reply *)reply)->dict;
    struct inode *inode = fop_subject(op, args);
    uint64_t missing = 0;

    if (op == FOP_GETXATTR && inode && (!name || !name[0]))
        return cache_list_xattrs(req, args, reply);
    if (!name || !inode || strncmp(name, "trusted.", 8) == 0 || strncmp(name, "mortar.", 7) == 0 ||
        dict_count(*fop_args_xdata(op, args)) ||
        cache_must_ask_about(req, fop_subject_fd(op, args)))
        return CACHE_MISS;
    int ret = answer_xattr(req, inode, name, dict, &missing);
    if (!missing)
        return ret;
    cache_refresh(req, inode, missing);
    return answer_xattr(req, inode, name, dict, &missing);
}

/* --- READLINK --------------------------------------------------------------------------------- */

static int answer_link(const struct cache_request *req, const struct readlink_args *in,
                       struct readlink_reply *out)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    struct cache_node *node = cache_find_locked(req, &in->inode->gfid,
                                                cache->policy.metadata_age_ns);
    const struct cache_item *link = node ? cache_item_find(&cache->store, node, KIND_LINK, 0)
                                         : NULL;
    if (!link || link->bytes > in->size)
        return CACHE_MISS;
    out->path = strdup((const char *)link->data);
    if (!out->path)
        return -ENOMEM;
    out->stat = node->stat;
    cache->hits++;
    return (int)link->bytes - 1;
}

int cache_readlink(struct cache_request *req, const struct readlink_args *in,
                   struct readlink_reply *out)
{
    struct cache *cache = req->cache;

    if (dict_count(in->xdata))
        return CACHE_MISS;
    int ret = answer_link(req, in, out);
    if (ret != CACHE_MISS)
        return ret;
    ret = cache_forward(req, FOP_READLINK, in, out);
    if (ret < 0 || !out->path)
        return ret;
    size_t bytes = strlen(out->path) + 1;
    HOLD(&cache->mutex);
    struct cache_node *node = cache_find_locked(req, &in->inode->gfid,
                                                cache->policy.metadata_age_ns);
    struct cache_item *link = node && node->stat.size + 1 == bytes
                                  ? cache_item_put(&cache->store, node, KIND_LINK, 0, bytes)
                                  : NULL;
    if (link) {
        memcpy(link->data, out->path, bytes);
        cache_fetches_add(CACHE_FETCH_LINK);
    }
    cache_store_trim(&cache->store, cache->policy.bytes_max);
    return ret;
}
