/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "journal/tree.h"

#include <endian.h>
#include <fcntl.h>

#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/shard_block_name.h"
#include "fop/shard_names.h"
#include "fop/trash.h"
#include "graph/gate.h"

enum {
    LISTING_BYTES = 128 << 10,
    TRIES_MAX = 5,
    RETRY_MS = 20,
};

struct tree_entry tree_entry_of(const gfid_t *parent, const char *name)
{
    struct tree_entry entry = { .parent = *parent };

    snprintf(entry.name, sizeof(entry.name), "%s", name);
    return entry;
}

bool tree_is_private(const gfid_t *parent, const char *name)
{
    if (!gfid_is_root(parent))
        return gfid_is(parent, SHARD_DIR_GFID) || gfid_is(parent, SHARD_MARKERS_GFID) ||
               trash_owns(parent);
    return strcmp(name, SHARD_DIR_NAME) == 0 || strcmp(name, ".glusterfs") == 0 ||
           is_parking_name(name);
}

bool tree_is_hidden(const gfid_t *parent, const char *name, const gfid_t *gfid)
{
    if (gfid_is_root(parent) && strcmp(name, SHARD_DIR_NAME) == 0)
        return gfid_is_null(gfid) || gfid_is(gfid, SHARD_DIR_GFID);
    return tree_is_private(parent, name) || trash_owns(gfid);
}

int tree_call(struct graph *graph, enum fop op, const void *args, void *reply)
{
    union fop_reply own = { 0 };
    int ret = graph_call(graph, &graph->top, &(struct call){ .pid = PID_GSYNCD }, op, args,
                         reply ? reply : memset(&own, 0, sizeof(own)));

    if (!reply)
        fop_reply_fini(op, &own);
    return ret;
}

bool tree_is_sharded(struct graph *graph)
{
    bool is_sharded = false;

    graph_enter(graph);
    for (uint32_t i = 0; i < graph->count; i++)
        is_sharded |= graph->xlators[i]->type->splits_files;
    graph_leave(graph);
    return is_sharded;
}

/* --- recorded names --------------------------------------------------------------------------- */

void tree_names_fini(struct tree_names *names)
{
    free(names->list);
    *names = (struct tree_names){ 0 };
}

static bool names_have(const struct tree_names *names, const gfid_t *parent, const char *name)
{
    for (uint32_t i = 0; i < names->count; i++)
        if (gfid_equal(&names->list[i].parent, parent) && strcmp(names->list[i].name, name) == 0)
            return true;
    return false;
}

static int names_decode(const struct dict *reply, struct tree_names *names)
{
    AUTO_FREE void *copy = NULL;
    struct reader r = reader_of_names(reply, &copy);
    const char *name;
    gfid_t parent;

    while (reader_gfid(&r, &parent) == 0 && reader_name(&r, &name) == 0) {
        if (names_have(names, &parent, name))
            continue;
        struct tree_entry *list = reallocarray(names->list, names->count + 1, sizeof(*list));
        if (!list)
            return -ENOMEM;
        list[names->count++] = tree_entry_of(&parent, name);
        names->list = list;
    }
    return 0;
}

static int names_fetch(struct graph *graph, const gfid_t *gfid, struct tree_names *names)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);
    const struct getxattr_args in = { .inode = inode, .name = NAMES_XATTR };
    struct getxattr_reply out = { 0 };
    int ret = inode ? tree_call(graph, FOP_GETXATTR, &in, &out) : -ENOMEM;

    tree_names_fini(names);
    if (ret >= 0)
        ret = names_decode(out.dict, names);
    getxattr_reply_fini(&out);
    return ret == -ESTALE ? -ENOENT : ret;
}

/* Adds what each brick that responds has recorded. */
static int names_gather(struct graph *graph, const gfid_t *gfid, struct tree_names *names)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);
    const struct getxattr_args in = { .inode = inode, .name = NAMES_XATTR };
    int ret = inode ? 0 : -ENOMEM;

    graph_enter(graph);
    for (uint32_t i = 0; ret == 0 && i < graph->count; i++) {
        struct call call = { .pid = PID_GSYNCD, .fail_fast = true };
        struct getxattr_reply out = { 0 };
        if (graph->xlators[i]->child_count == 0 &&
            fop_getxattr(graph->xlators[i], &call, &in, &out) >= 0)
            ret = names_decode(out.dict, names);
        getxattr_reply_fini(&out);
    }
    graph_leave(graph);
    return ret;
}

/* Whether self-heal has set something aside there, under its gfid: 1, 0 or -errno. */
static int is_parked(struct graph *graph, const gfid_t *parent, const char *name)
{
    TREE_NAMES names = { 0 };
    gfid_t gfid;

    if (gfid_is_root(parent) || gfid_parse(name, &gfid) < 0)
        return 0;
    int ret = names_fetch(graph, parent, &names);
    if (ret == -ENOENT) /* only some replicas may have that directory */
        ret = names_gather(graph, parent, &names);
    return ret
               ?: names.count > 0 && gfid_is_root(&names.list[0].parent) &&
                      is_parking_name(names.list[0].name);
}

/* --- lookups ---------------------------------------------------------------------------------- */

/* No name leads to the trash. */
static int lookup_run(struct graph *graph, const struct lookup_args *in, struct iatt *ret_stat)
{
    struct lookup_reply out = { 0 };
    int ret = in->inode || in->parent ? tree_call(graph, FOP_LOOKUP, in, &out) : -ENOMEM;

    *ret_stat = out.stat;
    lookup_reply_fini(&out);
    return ret >= 0 && in->parent && trash_owns(&ret_stat->gfid) ? -ENOENT : MIN(ret, 0);
}

int tree_stat(struct graph *graph, const gfid_t *gfid, struct iatt *ret_stat)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);
    int ret = lookup_run(graph, &(struct lookup_args){ .inode = inode, .name = "" }, ret_stat);

    if (ret == -ESTALE || (ret == 0 && !S_ISDIR(ret_stat->mode) && ret_stat->nlink == 0))
        ret = -ENOENT;
    return ret == -ENOENT && gfid_is_root(gfid) ? -EIO : ret;
}

/* A lookup would make replicate copy a parked name to the other bricks, where it would stay. */
int tree_lookup(struct graph *graph, const gfid_t *parent, const char *name, struct iatt *ret_stat)
{
    AUTO(inode) dir = inode_get(graph->inodes, parent);
    AUTO(dict) xdata = gfid_request();
    const struct lookup_args in = { .parent = dir, .name = name, .xdata = xdata };
    int ret = is_parked(graph, parent, name);

    if (ret != 0)
        return ret < 0 ? ret : -ENOENT;
    ret = lookup_run(graph, &in, ret_stat);
    if (ret != -ESTALE)
        return ret;
    ret = tree_stat(graph, parent, ret_stat) ?: lookup_run(graph, &in, ret_stat);
    return ret == -ESTALE ? -EAGAIN : ret;
}

int tree_resolve(struct graph *graph, const char *path, struct iatt *ret_stat)
{
    AUTO_FREE char *copy = strdup(path);
    char *rest = copy;
    int ret = copy ? 0 : -ENOMEM;

    *ret_stat = (struct iatt){ .gfid = gfid_root, .mode = S_IFDIR };
    for (const char *name; ret == 0 && (name = strsep(&rest, "/")) != NULL;) {
        const gfid_t parent = ret_stat->gfid;
        if (*name)
            ret = S_ISDIR(ret_stat->mode) ? tree_lookup(graph, &parent, name, ret_stat) : -ENOENT;
    }
    return ret;
}

/* --- names ------------------------------------------------------------------------------------ */

/* The brick that has parked it may be a stale one. Returns 1 if it has asked the others too. */
static int names_collect(struct graph *graph, const gfid_t *gfid, struct tree_names *names)
{
    int ret = names_fetch(graph, gfid, names);

    for (uint32_t i = 0; ret == 0 && i < names->count; i++)
        ret = is_parked(graph, &names->list[i].parent, names->list[i].name);
    return ret > 0 ? names_gather(graph, gfid, names) ?: 1 : ret;
}

int tree_names(struct graph *graph, const struct iatt *stat, struct tree_names *ret_names)
{
    uint32_t confirmed = 0, parked = 0, trashed = 0;
    struct iatt found;
    int ret = names_collect(graph, &stat->gfid, ret_names);
    const bool may_be_parked = ret > 0;

    ret = MIN(ret, 0);
    for (uint32_t i = 0; ret == 0 && i < ret_names->count; i++) {
        const struct tree_entry entry = ret_names->list[i];
        if (!S_ISDIR(stat->mode) && trash_is_inner(&entry.parent) && ++trashed < stat->nlink)
            continue;
        if (tree_is_hidden(&entry.parent, entry.name, &stat->gfid))
            return -ENOENT;
        ret = tree_lookup(graph, &entry.parent, entry.name, &found);
        if (ret == 0 && gfid_equal(&found.gfid, &stat->gfid))
            ret_names->list[confirmed++] = entry;
        parked += may_be_parked && is_parked(graph, &entry.parent, entry.name) > 0;
        ret = ret == -ENOENT ? 0 : ret;
    }
    if (ret == 0 && parked > 0 && parked == ret_names->count)
        return -ENOENT;
    ret_names->count = confirmed;
    ret_names->is_complete = gfid_is_root(&stat->gfid) ||
                             confirmed + trashed >= (S_ISDIR(stat->mode) ? 1 : stat->nlink);
    return ret;
}

int tree_is_trashed(struct graph *graph, const struct iatt *stat)
{
    TREE_NAMES names = { 0 };
    uint32_t trashed = 0;
    const int ret = S_ISDIR(stat->mode) ? 0 : names_fetch(graph, &stat->gfid, &names);

    for (uint32_t i = 0; i < names.count; i++)
        trashed += trash_is_inner(&names.list[i].parent);
    return ret ?: trashed > 0 && trashed == names.count && trashed >= stat->nlink;
}

int tree_place(struct graph *graph, const gfid_t *dir, struct tree_entry *ret_entry)
{
    TREE_NAMES names = { 0 };
    struct iatt stat;

    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        env_sleep(NS_PER_MS * RETRY_MS * tries);
        int ret = tree_stat(graph, dir, &stat) ?: tree_names(graph, &stat, &names);
        if (ret == 0 && names.count > 0)
            *ret_entry = names.list[0];
        if (ret < 0 || names.count > 0)
            return ret;
    }
    return -EAGAIN;
}

char *path_join(const char *dir, const char *name)
{
    char *path;

    return asprintf(&path, "%s%s%s", dir, *dir && *name ? "/" : "", name) < 0 ? NULL : path;
}

char *tree_path(struct graph *graph, const gfid_t *gfid)
{
    AUTO_FREE char *path = strdup("");
    TREE_NAMES names = { 0 };
    gfid_t at = *gfid;

    for (unsigned depth = 0; path && !gfid_is_root(&at); depth++) {
        if (depth == TREE_DEPTH_MAX || names_fetch(graph, &at, &names) < 0 || names.count == 0)
            return NULL;
        AUTO_FREE char *below = TAKE(path);
        path = path_join(names.list[0].name, below);
        at = names.list[0].parent;
    }
    return TAKE(path);
}

/* --- listings --------------------------------------------------------------------------------- */

uint64_t tree_reach_stamp(struct graph *graph)
{
    uint64_t stamp = 1;
    bool is_whole = true;

    graph_enter(graph);
    for (uint32_t i = 0; i < graph->count; i++) {
        struct xlator *xl = graph->xlators[i];
        if (xl->child_count == 0)
            stamp = stamp * 31 + xlator_connection(xl);
        if (strcmp(xl->type->name, "cluster/distribute") != 0)
            continue;
        for (uint32_t j = 0; j < xl->child_count; j++)
            is_whole &= xl->children[j]->told == EVENT_CHILD_UP;
    }
    graph_leave(graph);
    return is_whole ? stamp | (uint64_t)1 << 63 : 0;
}

static int entry_report(const struct tree_listing *listing, const struct dirent_entry *entry,
                        tree_entry_fn *fn, void *arg)
{
    struct graph *graph = listing->graph;
    const gfid_t *dir = &listing->fd->inode->gfid;
    struct iatt stat = *entry->stat;

    if (strcmp(entry->name, ".") == 0 || strcmp(entry->name, "..") == 0 ||
        (!listing->shows_hidden && tree_is_hidden(dir, entry->name, &stat.gfid)))
        return 0;
    int ret = gfid_is_null(&stat.gfid) || !stat.mode ? tree_lookup(graph, dir, entry->name, &stat)
                                                     : 0;
    return ret == -ENOENT ? 0 : ret ?: fn(arg, entry->name, &stat);
}

int tree_listing_open(struct graph *graph, const gfid_t *dir, struct tree_listing *ret_listing)
{
    AUTO(inode) inode = inode_get(graph->inodes, dir);
    struct fd *fd = inode ? fd_new(inode, O_RDONLY | O_DIRECTORY, PID_GSYNCD) : NULL;
    struct iatt stat;

    *ret_listing = (struct tree_listing){ graph, fd, .stamp = tree_reach_stamp(graph) };
    if (!fd)
        return -ENOMEM;
    fd->is_dir = true;
    int ret = ret_listing->stamp ? tree_stat(graph, dir, &stat) : -ENOTCONN;
    if (ret == 0)
        ret = tree_call(graph, FOP_OPENDIR, &(struct opendir_args){ .inode = inode, .fd = fd },
                        NULL);
    return ret == -ESTALE || ret == -ENOENT ? tree_stat(graph, dir, &stat) ?: -EAGAIN : MIN(ret, 0);
}

int tree_listing_next(struct tree_listing *listing, tree_entry_fn *fn, void *arg)
{
    const struct readdirp_args in = { .fd = listing->fd,
                                      .size = LISTING_BYTES,
                                      .offset = listing->offset };
    const gfid_t *dir = &listing->fd->inode->gfid;
    struct readdirp_reply out = { 0 };
    struct iatt stat;
    int ret = tree_call(listing->graph, FOP_READDIRP, &in, &out);
    const bool has_more = out.entries.first;

    for (const struct dirent_entry *entry = out.entries.first; ret >= 0 && entry;
         entry = entry->next) {
        listing->offset = entry->off;
        ret = entry_report(listing, entry, fn, arg);
    }
    readdirp_reply_fini(&out);
    if (ret == -ESTALE || ret == -ENOENT)
        return tree_stat(listing->graph, dir, &stat) ?: -EAGAIN;
    return ret < 0                                              ? ret
           : tree_reach_stamp(listing->graph) == listing->stamp ? has_more
                                                                : -ENOTCONN;
}

void tree_listing_close(struct tree_listing *listing)
{
    if (listing->fd)
        fd_unref(TAKE(listing->fd));
}

int tree_list(struct graph *graph, const gfid_t *dir, tree_entry_fn *fn, void *arg)
{
    struct tree_listing listing;
    int ret = tree_listing_open(graph, dir, &listing) ?: 1;

    while (ret > 0)
        ret = tree_listing_next(&listing, fn, arg);
    tree_listing_close(&listing);
    return ret;
}

struct pending {
    struct pending *next;
    gfid_t gfid;
    char *path;
};

struct walk {
    struct pending *stack;
    const char *path;
    tree_entry_fn *fn;
    void *arg;
};

static int pending_push(struct walk *walk, const gfid_t *gfid, char *path)
{
    struct pending *pending = path ? malloc(sizeof(*pending)) : NULL;

    if (!pending) {
        free(path);
        return -ENOMEM;
    }
    *pending = (struct pending){ walk->stack, *gfid, path };
    walk->stack = pending;
    return 0;
}

static int walk_visit(void *arg, const char *name, const struct iatt *stat)
{
    struct walk *walk = arg;
    AUTO_FREE char *path = path_join(walk->path, name);
    int ret = path ? walk->fn(walk->arg, path, stat) : -ENOMEM;

    return ret < 0 || !S_ISDIR(stat->mode) ? ret : pending_push(walk, &stat->gfid, TAKE(path));
}

int tree_walk(struct graph *graph, const gfid_t *dir, const char *path, tree_entry_fn *fn,
              void *arg)
{
    struct walk walk = { .fn = fn, .arg = arg };
    int ret = pending_push(&walk, dir, strdup(path));

    while (walk.stack) {
        struct pending *pending = walk.stack;
        walk.stack = pending->next;
        walk.path = pending->path;
        if (ret == 0)
            ret = tree_list(graph, &pending->gfid, walk_visit, &walk);
        ret = ret == -ENOENT ? 0 : ret;
        free(pending->path);
        free(pending);
    }
    return ret;
}

/* --- shards ----------------------------------------------------------------------------------- */

bool tree_entry_is_block(const gfid_t *parent, const char *name, gfid_t *ret_file,
                         uint64_t *ret_number)
{
    return gfid_is(parent, SHARD_DIR_GFID) && shard_block_name_parse(name, ret_file, ret_number);
}

int tree_is_block(struct graph *graph, const gfid_t *gfid, gfid_t *ret_file, uint64_t *ret_number)
{
    TREE_NAMES names = { 0 };
    int ret = names_fetch(graph, gfid, &names);

    for (uint32_t i = 0; ret == 0 && i < names.count; i++)
        ret = tree_entry_is_block(&names.list[i].parent, names.list[i].name, ret_file, ret_number);
    return ret == 0 && names.count == 0 ? -ENODATA : ret;
}

int tree_block_size(struct graph *graph, const gfid_t *file, uint64_t *ret_bytes)
{
    AUTO(inode) inode = inode_get(graph->inodes, file);
    const struct lookup_args in = { .inode = inode, .name = "" };
    struct lookup_reply out = { 0 };
    int ret = inode ? tree_call(graph, FOP_LOOKUP, &in, &out) : -ENOMEM;
    const struct dict_value *value = dict_get(out.xdata, SHARD_BLOCK_SIZE_KEY);

    *ret_bytes = 0;
    if (value && value->data && value->bytes == sizeof(*ret_bytes))
        memcpy(ret_bytes, value->data, sizeof(*ret_bytes));
    *ret_bytes = be64toh(*ret_bytes);
    lookup_reply_fini(&out);
    return ret == -ESTALE ? -ENOENT : MIN(ret, 0);
}
