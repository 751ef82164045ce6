/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This client's own changes. The brick does not recall them, so the cache follows them here, and
 * keeps what the reply tells unless something else changed the same thing meanwhile. */
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "fop/rename_flags.h"
#include "xlators/protocol/client/cache/cache_parts.h"

enum {
    XATTROP_ADD = 0 /* of 32-bit words */
};

struct change {
    const struct cache_request *req;
    const struct footprint *footprint;
    enum fop op;
    const void *args;
    void *reply;
    int ret;
};

/* --- inodes ----------------------------------------------------------------------------------- */

/* The node, if its lease has been held all along. Otherwise it is dropped. */
static struct cache_node *take_over_locked(const struct change *change, const gfid_t *gfid)
{
    struct cache *cache = change->req->cache;
    struct cache_node *node = cache_node_find(&cache->store, gfid);
    bool is_known = node && node->has_lease && node->leased_ns <= change->req->now_ns &&
                    change->ret >= 0 &&
                    cache_may_store_locked(change->req, cache_inode_lease(gfid));

    change_clock_tick(&cache->clock, cache_inode_lease(gfid));
    if (node && !is_known)
        cache_node_drop_inode(&cache->store, node);
    if (is_known && change->footprint->name_count == 0) /* a commit names no mark that it sets */
        node->known_keys &= ~cache->fragment_keys;
    return is_known ? node : NULL;
}

static void set_stat(struct cache_node *node, const struct iatt *stat)
{
    node->has_stat = stat && gfid_equal(&stat->gfid, &node->stat.gfid) && stat->nlink > 0;
    if (node->has_stat)
        node->stat = *stat;
}

static void forget_keys_locked(struct cache *cache, struct cache_node *node,
                               const struct dict *keys, bool spares_trusted)
{
    const struct dict_pair *pair;

    for (uint32_t i = 0; (pair = dict_pair_at(keys, i)); i++)
        if (!spares_trusted || !dict_pair_begins(pair, "trusted."))
            node->known_keys &= ~cache_key_find_locked(cache, pair->key, pair->id);
}

static bool has_only_marks(const struct dict *dict)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if (strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0 || !value->data)
            return false;
    return true;
}

static void store_marks_locked(struct cache *cache, struct cache_node *node,
                               const struct dict *marks)
{
    AUTO(dict) xattrs = dict_copy(node->xattrs);
    uint64_t known = node->known_keys;
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(marks, i, &value)); i++) {
        if (!xattrs || dict_set(xattrs, key, value->type, value->data, value->bytes) < 0)
            return;
        known |= cache_key_bit_locked(cache, key);
    }
    cache_node_set_xattrs(&cache->store, node, TAKE(xattrs), known);
}

/* An addition returns the sums. Replicate's marks are no change of the file's attributes. */
static void follow_xattrop_locked(const struct change *change, struct cache_node *node)
{
    const union fop_args *in = change->args;
    const union fop_reply *out = change->reply;
    bool has_fd = change->op == FOP_FXATTROP;
    const struct dict *deltas = has_fd ? in->fxattrop.dict : in->xattrop.dict;
    const struct dict *sums = has_fd ? out->fxattrop.dict : out->xattrop.dict;

    forget_keys_locked(change->req->cache, node, deltas, false);
    if ((has_fd ? in->fxattrop.op : in->xattrop.op) == XATTROP_ADD && has_only_marks(deltas) &&
        has_only_marks(sums))
        store_marks_locked(change->req->cache, node, sums);
    else
        node->has_stat = false;
}

static void follow_inode_locked(const struct change *change)
{
    struct cache *cache = change->req->cache;
    struct cache_node *node = take_over_locked(change, &change->footprint->gfid);
    enum fop op = change->op;
    bool is_xattrop = op == FOP_XATTROP || op == FOP_FXATTROP;

    if (change->ret >= 0 && !is_xattrop)
        cache_cover_attr_locked(change->req, node);
    if (!node)
        return;
    cache_item_drop(&cache->store, node, KIND_XATTRS);
    if (is_xattrop) {
        follow_xattrop_locked(change, node);
        return;
    }
    forget_keys_locked(cache, node, *fop_args_xdata(op, change->args), false);
    if (!fop_reply_poststat(op, change->reply))
        node->known_keys = 0;
    else /* the file system updates ACLs and removes capabilities by itself */
        forget_keys_locked(cache, node, node->xattrs, true);
    if (change->req->call->pid < 0 && fop_info[op].modifies != MODIFIES_METADATA)
        node->stamp = (struct content_stamp){ 0 }; /* the brick has counted it */
    if (op == FOP_WRITEV)
        cache_store_written_locked(change->req, node, change->args, change->reply,
                                   (uint32_t)change->ret);
    else if (fop_info[op].modifies != MODIFIES_METADATA)
        cache_node_drop_data(&cache->store, node);
    set_stat(node, fop_reply_poststat(op, change->reply));
}

/* --- names ------------------------------------------------------------------------------------ */

static const struct iatt *parent_stat(const struct change *change, unsigned index)
{
    const union fop_reply *out = change->reply;

    switch (change->op) {
    case FOP_CREATE:
        return &out->create.postparent;
    case FOP_MKDIR:
        return &out->mkdir.postparent;
    case FOP_MKNOD:
        return &out->mknod.postparent;
    case FOP_SYMLINK:
        return &out->symlink.postparent;
    case FOP_LINK:
        return &out->link.postparent;
    case FOP_UNLINK:
        return &out->unlink.postparent;
    case FOP_RMDIR:
        return &out->rmdir.postparent;
    case FOP_RENAME:
        return index == 0 ? &out->rename.postoldparent : &out->rename.postnewparent;
    default:
        return NULL;
    }
}

/* Other xdata may keep a name although the request succeeds. These two keys only make it fail. */
static bool is_plain_removal(const struct change *change)
{
    const struct dict *xdata = *fop_args_xdata(change->op, change->args);
    const uint32_t guards = (dict_get(xdata, UNLESS_NEEDED_KEY) != NULL) +
                            (dict_get(xdata, UNLESS_LINKED_KEY) != NULL);

    return dict_count(xdata) == guards;
}

/* NULL: the name is gone. The null gfid: the reply does not tell. */
static const gfid_t *meaning_of(const struct change *change, unsigned index, const gfid_t *victim)
{
    const struct iatt *stat = fop_reply_stat(change->op, change->reply);

    if (change->footprint->removes && !is_plain_removal(change))
        return &gfid_null;                      /* it may be conditional, or an exchange */
    if (change->op == FOP_RENAME && index == 0) /* two names of one inode both stay */
        return gfid_equal(victim, &stat->gfid) ? &gfid_null : NULL;
    return stat ? &stat->gfid : NULL;
}

/* The kernel drops its entry after that, and keeps none for the missing name. A translator's own
 * removals, as of a linkto file, are not plain. */
static bool is_applications_unlink(const struct change *change)
{
    return change->op == FOP_UNLINK && change->req->call->pid >= 0 && is_plain_removal(change);
}

static void follow_name_locked(const struct change *change, unsigned index, const gfid_t *victim)
{
    struct cache *cache = change->req->cache;
    const struct inode *parent = change->footprint->parent[index];
    const char *name = change->footprint->name[index];
    const enum cache_grant grant = cache_grant_of(*fop_reply_xdata(change->op, change->reply), 0);
    struct cache_node *dir = NULL;

    if (change->ret >= 0 && grant == CACHE_GRANTED)
        dir = cache_store_dir_locked(change->req, &parent->gfid, name);
    cache_change_tick(&cache->clock, &(struct cache_change){ .gfid = parent->gfid, .name = name });
    if (change->ret >= 0 && is_applications_unlink(change))
        cache_uncover_lookup_locked(cache_node_find(&cache->store, &parent->gfid), name);
    else if (change->ret >= 0)
        cache_cover_name_locked(change->req, dir);
    if (dir) {
        dir->listing_version++;
        cache_name_put(&cache->store, dir, name, meaning_of(change, index, victim));
        if (!change->footprint->removes)
            cache_listing_note_added_locked(cache, dir, name);
    } else if ((dir = cache_node_find(&cache->store, &parent->gfid))) {
        cache_name_forget(&cache->store, dir, name);
        if (grant == CACHE_WITHHELD) /* while names are served, the old lease is not given up */
            cache_node_drop_names(&cache->store, dir);
    }
    if (index > 0 && parent == change->footprint->parent[0])
        return;
    if (dir && dir->has_access && change->ret >= 0) {
        change_clock_tick(&cache->clock, cache_inode_lease(&parent->gfid));
        return;
    }
    dir = take_over_locked(change, &parent->gfid);
    if (dir)
        set_stat(dir, parent_stat(change, index));
}

static bool is_new(const struct change *change, const struct iatt *stat)
{
    gfid_t requested;

    return change->op != FOP_RENAME && change->op != FOP_LINK &&
           dict_get_gfid(*fop_args_xdata(change->op, change->args), "gfid-req", &requested) == 0 &&
           gfid_equal(&requested, &stat->gfid);
}

/* A new inode has only the marks and migration xattrs that its request gave it. A compound's reply
 * has the marks. */
static uint64_t keys_of_new_locked(const struct change *change)
{
    struct cache *cache = change->req->cache;
    const struct dict *request = *fop_args_xdata(change->op, change->args);
    uint64_t keys = cache_keys_with_prefix_locked(cache, LINKTO_XATTR) |
                    cache_keys_with_prefix_locked(cache, REPLACE_XATTR) |
                    cache_keys_with_prefix_locked(cache, MIGRATION_XATTR);

    if (!dict_get(request, COMPOUND_LOCK_KEY) ||
        dict_get(*fop_reply_xdata(change->op, change->reply), COMPOUND_DONE_KEY))
        keys |= cache_keys_with_prefix_locked(cache, MARKS_PREFIX);
    for (unsigned i = 0; i < cache->key_count; i++)
        if (dict_get(request, cache->key[i]))
            keys &= ~(1ULL << i);
    return keys;
}

/* Another name changes none of the cached xattrs. */
static struct cache_node *store_named_inode_locked(const struct change *change,
                                                   const struct iatt *stat)
{
    const struct cache_request *req = change->req;
    struct cache_node *old = cache_node_find(&req->cache->store, &stat->gfid);

    if (is_new(change, stat))
        return cache_store_stat_locked(req, stat, *fop_reply_xdata(change->op, change->reply),
                                       keys_of_new_locked(change));
    if (!old || !old->has_stat || (change->op != FOP_LINK && change->op != FOP_RENAME))
        return cache_store_stat_locked(req, stat, NULL, 0);
    uint64_t stored_ns = old->object.stored_ns;
    struct cache_node *node = cache_store_stat_locked(req, stat, old->xattrs, old->known_keys);
    old->object.stored_ns = stored_ns;
    return node;
}

static void follow_named_inode_locked(const struct change *change, const struct iatt *stat)
{
    struct cache *cache = change->req->cache;
    bool is_granted = cache_is_granted(*fop_reply_xdata(change->op, change->reply), 1);
    struct cache_node *node = is_granted ? store_named_inode_locked(change, stat) : NULL;

    change_clock_tick(&cache->clock, cache_inode_lease(&stat->gfid));
    cache_cover_attr_locked(change->req, node);
    cache_take_stamp_locked(change->req, node, *fop_reply_xdata(change->op, change->reply));
    if (node)
        node->listing_version++;
    if (!node && (node = cache_node_find(&cache->store, &stat->gfid)))
        cache_node_drop_inode(&cache->store, node);
    else if (node && change->op == FOP_CREATE)
        cache_node_drop_data(&cache->store, node);
    /* A directory that we made is empty until the brick recalls a name in it. */
    if (change->op == FOP_MKDIR && is_granted && is_new(change, stat) &&
        cache_is_granted(*fop_reply_xdata(change->op, change->reply), 2) &&
        (node = cache_store_dir_locked(change->req, &stat->gfid, ""))) {
        node->is_complete = true;
        node->scan_ns = change->req->now_ns;
    }
}

static void follow_names_locked(const struct change *change)
{
    struct cache *cache = change->req->cache;
    const struct dict *xdata = *fop_reply_xdata(change->op, change->reply);
    const struct iatt *stat = fop_reply_stat(change->op, change->reply);
    gfid_t victim = gfid_null;

    if (change->footprint->removes && change->ret >= 0 &&
        dict_get_gfid(xdata, CACHE_VICTIM_KEY, &victim) < 0)
        cache_clear_locked(cache);
    for (unsigned i = 0; i < change->footprint->name_count; i++)
        follow_name_locked(change, i, &victim);
    if (change->ret >= 0 && stat && !gfid_is_null(&stat->gfid))
        follow_named_inode_locked(change, stat);
    struct cache_node *node = gfid_is_null(&victim) ? NULL : take_over_locked(change, &victim);
    if (node)
        cache_node_drop_inode(&cache->store, node);
}

/* --- the operation ---------------------------------------------------------------------------- */

/* The kernel moves its entry to the new directory with the timeout that it had. */
static void begin_removal(const struct change *change)
{
    struct cache *cache = change->req->cache;

    {
        HOLD(&cache->mutex);
        cache->removals++;
        if (change->op == FOP_RENAME && change->req->generation && cache->has_kernel &&
            change->footprint->parent[0] != change->footprint->parent[1])
            for (unsigned i = 0; i < change->footprint->name_count; i++)
                cache_cover_name_locked(change->req,
                                        cache_node_get(&cache->store,
                                                       &change->footprint->parent[i]->gfid));
    }
    cache_open_deferred(cache, change->op != FOP_UNLINK);
}

/* The brick may still apply a request whose reply we have stopped waiting for. */
static bool may_still_run(int ret)
{
    return ret == -ETIMEDOUT || ret == -EINTR || ret == -ENOTCONN;
}

/* Returns when the reply may be passed on. */
static uint64_t finish(const struct change *change)
{
    struct cache *cache = change->req->cache;

    HOLD(&cache->mutex);
    cache->removals -= change->footprint->removes;
    if (!cache->generation)
        return 0;
    if (may_still_run(change->ret) && change->req->generation == cache->generation)
        cache->is_suspended = true;
    if (change->footprint->name_count > 0)
        follow_names_locked(change);
    else
        follow_inode_locked(change);
    cache_store_trim(&cache->store, cache->policy.bytes_max);
    /* In a replica set the other bricks recall, or cluster/replicate waits. */
    return change->req->call->fail_fast ? 0 : cache->grace_ns;
}

int cache_change(struct cache_request *req, const struct footprint *footprint, enum fop op,
                 const void *args, void *reply)
{
    struct change change = { req, footprint, op, args, reply, 0 };

    if (footprint->removes)
        begin_removal(&change);
    change.ret = cache_forward(req, op, args, reply);
    uint64_t grace_ns = finish(&change);
    struct dict *xdata = footprint->name_count ? *fop_reply_xdata(op, reply) : NULL;
    if (xdata) {
        dict_remove(xdata, CACHE_GRANT_KEY);
        dict_remove(xdata, CACHE_VICTIM_KEY);
    }
    uint64_t now_ns = grace_ns > req->now_ns ? env_now_ns() : grace_ns;
    if (now_ns < grace_ns)
        env_sleep(grace_ns - now_ns);
    return change.ret;
}
