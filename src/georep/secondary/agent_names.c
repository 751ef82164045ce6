/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The secondary's names. Locks: moving, then directories by address, then a name,
 * then an inode, then staging. */
#include "georep/secondary/agent.h"

#include <sys/sysmacros.h>
#include <xxhash.h>

#include "fop/shard_names.h"
#include "georep/files.h"

enum {
    LISTINGS_MAX = 256,
    NAME_TRIES_MAX = 512,
    PAGE_BYTES = 32 << 10,
};

static struct fmutex *inode_lock(struct agent *agent, const gfid_t *gfid)
{
    return &agent->inodes[XXH3_64bits(gfid, sizeof(*gfid)) % AGENT_STRIPES];
}

static struct fmutex *name_lock(struct agent *agent, const struct geo_message *in)
{
    return &agent->names[XXH3_64bits_withSeed(in->name, strlen(in->name), gfid_key(&in->parent)) %
                         AGENT_STRIPES];
}

/* --- looking ---------------------------------------------------------------------------------- */

/* A file that has just been created has no times yet. */
static int partial_note(struct agent *agent, struct geo_message *out)
{
    AUTO(dict) xattrs = NULL;
    int ret = S_ISREG(out->stat.mode) && (out->stat.size > 0 || out->stat.ctime.sec)
                  ? geo_file_xattrs(agent->graph, &out->stat.gfid, PARTIAL_XATTR, &xattrs)
                  : 0;

    out->flags |= dict_get(xattrs, PARTIAL_XATTR) ? GEO_IS_PARTIAL : 0;
    return ret;
}

static int name_stat(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    const int ret = tree_lookup(agent->graph, &in->parent, in->name, &out->stat);

    out->flags = in->flags & GEO_SUMS_XATTRS;
    if (ret < 0 || !out->flags)
        return ret;
    return geo_file_xattrs_sum(agent->graph, &out->stat.gfid, in->flags, &out->count);
}

int agent_stat(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    if (in->name)
        return name_stat(agent, in, out);
    int ret = tree_stat(agent->graph, &in->stat.gfid, &out->stat);
    if (ret == 0 && agent->may_fail_back && S_ISREG(out->stat.mode))
        ret = agent_file_is_sent(agent, &in->stat.gfid);
    out->flags = ret > 0 ? GEO_IS_SENT : 0;
    return ret < 0 ? ret : partial_note(agent, out);
}

static void listing_fini(void *listing)
{
    tree_listing_close(listing);
}

void agent_listings_free(struct agent *agent)
{
    map_clear(&agent->listings, listing_fini);
}

static int name_put(void *w, const char *name, const struct iatt *stat)
{
    (void)stat;
    writer_str(w, name);
    return 0;
}

/* A listing is taken out of the map while a request uses it. */
int agent_list(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    struct tree_listing listing = { 0 };
    struct tree_listing *kept = map_get(&agent->listings, &in->count, sizeof(in->count));
    struct writer w = { 0 };
    int ret = 1;

    if (kept) {
        listing = *kept;
        map_remove(&agent->listings, kept);
    } else if (in->count || agent->listings.count >= LISTINGS_MAX) {
        return -EMFILE;
    } else {
        ret = tree_listing_open(agent->graph, &in->stat.gfid, &listing) ?: 1;
    }
    while (ret > 0 && w.used < PAGE_BYTES)
        ret = tree_listing_next(&listing, name_put, &w);
    out->count = ret > 0 ? ++agent->last_listing : 0;
    kept = ret > 0 ? map_put(&agent->listings, &out->count, sizeof(out->count)) : NULL;
    if (kept)
        *kept = listing;
    else
        tree_listing_close(&listing);
    out->data = out->body = w.data;
    out->bytes = (uint32_t)w.used;
    return (ret > 0 && !kept) || !writer_ok(&w) ? -ENOMEM : MIN(ret, 0);
}

/* --- steps ------------------------------------------------------------------------------------ */

static int node_create(struct agent *agent, const struct tree_entry *entry,
                       const struct geo_message *in)
{
    AUTO(inode) parent = inode_get(agent->graph->inodes, &entry->parent);
    AUTO(dict) xdata = dict_new();
    AUTO_FREE char *target = strndup(in->data ? (const char *)in->data : "", in->bytes);
    const uint32_t type = in->stat.mode & S_IFMT;
    union fop_args args;

    if (!parent || !xdata || !target || dict_set_gfid(xdata, "gfid-req", &in->stat.gfid) < 0 ||
        (type == S_IFREG && dict_set_int(xdata, SHARD_REUSES_GFID_KEY, 1) < 0))
        return -ENOMEM;
    if (type == S_IFDIR)
        args.mkdir = (struct mkdir_args){
            .parent = parent, .name = entry->name, .mode = 0700, .xdata = xdata
        };
    else if (type == S_IFLNK)
        args.symlink = (struct symlink_args){
            .parent = parent, .name = entry->name, .target = target, .xdata = xdata
        };
    else
        args.mknod = (struct mknod_args){ .parent = parent,
                                          .name = entry->name,
                                          .mode = type | 0600,
                                          .dev = makedev(in->stat.rdev >> 32,
                                                         (uint32_t)in->stat.rdev),
                                          .xdata = xdata };
    return MIN(agent_change(agent,
                            type == S_IFDIR   ? FOP_MKDIR
                            : type == S_IFLNK ? FOP_SYMLINK
                                              : FOP_MKNOD,
                            &args),
               0);
}

static int name_link(struct agent *agent, const gfid_t *gfid, const struct tree_entry *to)
{
    AUTO(inode) inode = inode_get(agent->graph->inodes, gfid);
    AUTO(inode) parent = inode_get(agent->graph->inodes, &to->parent);
    const struct link_args in = { .inode = inode, .newparent = parent, .newname = to->name };

    return inode && parent ? MIN(agent_change(agent, FOP_LINK, &in), 0) : -ENOMEM;
}

static int name_move(struct agent *agent, const struct tree_entry *from,
                     const struct tree_entry *to)
{
    AUTO(inode) old = inode_get(agent->graph->inodes, &from->parent);
    AUTO(inode) new = inode_get(agent->graph->inodes, &to->parent);
    const struct rename_args in = {
        .oldparent = old, .oldname = from->name, .newparent = new, .newname = to->name
    };

    return old && new ? MIN(agent_change(agent, FOP_RENAME, &in), 0) : -ENOMEM;
}

static int staging_make(struct agent *agent)
{
    const struct tree_entry entry = tree_entry_of(&gfid_root, GEO_STAGING_NAME);
    const struct geo_message dir = { .stat = { .gfid = geo_staging, .mode = S_IFDIR } };
    struct iatt stat;
    FLOCK(&agent->staging);

    if (agent->has_staging)
        return 0;
    int ret = tree_lookup(agent->graph, &entry.parent, entry.name, &stat);
    if (ret == -ENOENT)
        ret = node_create(agent, &entry, &dir);
    else if (ret == 0 && !gfid_equal(&stat.gfid, &geo_staging))
        ret = -ENOTUNIQ;
    agent->has_staging = ret == 0;
    return ret;
}

/* A name there that nothing else uses. */
static int staging_entry(struct agent *agent, struct tree_entry *ret_entry)
{
    char text[UUID_TEXT_SIZE];
    gfid_t unique;

    gfid_generate(&unique);
    *ret_entry = tree_entry_of(&geo_staging, gfid_format(&unique, text));
    return staging_make(agent);
}

/* -ELOOP: the parent is the directory, or below it. */
static int ancestry_check(struct agent *agent, const gfid_t *dir, const gfid_t *parent)
{
    struct tree_entry entry = { .parent = *parent };

    for (unsigned depth = 0; !gfid_is_root(&entry.parent); depth++) {
        const gfid_t at = entry.parent;
        int ret = gfid_equal(&at, dir) || depth == TREE_DEPTH_MAX
                      ? -ELOOP
                      : tree_place(agent->graph, &at, &entry);
        if (ret < 0)
            return ret;
    }
    return 0;
}

/* --- PLACE ------------------------------------------------------------------------------------ */

struct placing {
    struct agent *agent;
    const struct geo_message *in;
    struct tree_entry entry;
    struct iatt occupant, own; /* a mode of 0: there is none */
};

static int inode_put(const struct placing *placing, const struct tree_entry *to)
{
    struct agent *agent = placing->agent;
    struct tree_entry from;

    if (!placing->own.mode)
        return node_create(agent, to, placing->in);
    if (!S_ISDIR(placing->own.mode))
        return name_link(agent, &placing->own.gfid, to);
    return tree_place(agent->graph, &placing->own.gfid, &from) ?: name_move(agent, &from, to);
}

static int name_unlink(struct agent *agent, const struct tree_entry *entry)
{
    AUTO(inode) parent = inode_get(agent->graph->inodes, &entry->parent);
    const struct unlink_args in = { .parent = parent, .name = entry->name };

    assert(gfid_equal(&entry->parent, &geo_staging));
    return parent ? MIN(agent_change(agent, FOP_UNLINK, &in), 0) : -ENOMEM;
}

/* The occupant keeps a name in the staging directory. Between files, the name never disappears,
 * unless the occupant can have no further one. */
static int occupant_replace(const struct placing *placing)
{
    struct agent *agent = placing->agent;
    struct tree_entry parked, staged;

    assert(placing->in->flags & GEO_MAY_REPLACE);
    assert(!gfid_equal(&placing->occupant.gfid, &placing->in->stat.gfid));
    int ret = staging_entry(agent, &parked);
    if (ret < 0)
        return ret;
    if (S_ISDIR(placing->occupant.mode) || S_ISDIR(placing->in->stat.mode))
        return name_move(agent, &placing->entry, &parked) ?: inode_put(placing, &placing->entry);
    ret = staging_entry(agent, &staged) ?: inode_put(placing, &staged);
    if (ret < 0)
        return ret;
    ret = name_link(agent, &placing->occupant.gfid, &parked);
    if (ret == -EMLINK)
        ret = name_move(agent, &placing->entry, &parked);
    ret = ret ?: name_move(agent, &staged, &placing->entry);
    if (ret < 0) /* the newcomer is still empty, or has another name */
        (void)name_unlink(agent, &staged);
    return ret;
}

/* The staged name hashes to the same set as the final one, which then needs no linkto file. */
static int file_stage(const struct placing *placing, struct geo_message *out)
{
    struct agent *agent = placing->agent;
    const struct geo_message *in = placing->in;
    struct tree_entry staged;
    struct iatt parent;
    int ret = tree_stat(agent->graph, &in->parent, &parent);

    if (ret < 0)
        return ret;
    const int set = geo_hashed_set(agent->graph, &placing->entry);
    ret = staging_entry(agent, &staged);
    for (unsigned i = 0; ret == 0 && set >= 0 && i < NAME_TRIES_MAX; i++) {
        const int found = geo_hashed_set(agent->graph, &staged);
        if (found < 0 || found == set)
            break;
        ret = staging_entry(agent, &staged);
    }
    out->flags = GEO_HAS_PARKED;
    ret = ret ?: node_create(agent, &staged, in) ?: agent_file_receive(agent, &in->stat.gfid);
    if (ret < 0)
        return ret == -ENOENT || ret == -EEXIST ? -EAGAIN : ret;
    out->stat = (struct iatt){ .gfid = in->stat.gfid, .mode = S_IFREG };
    out->name = out->body = strdup(staged.name);
    return 0;
}

static int stat_or_none(int ret, struct iatt *stat)
{
    if (ret == -ENOENT)
        *stat = (struct iatt){ 0 };
    return ret == -ENOENT ? 0 : ret;
}

/* -EDEADLK: a directory has to move, which needs the exclusive lock. */
static int place_locked(struct placing *placing, bool is_exclusive, struct geo_message *out)
{
    struct agent *agent = placing->agent;
    const struct geo_message *in = placing->in;
    struct iatt parent;
    FLOCK(name_lock(agent, in));
    FLOCK(inode_lock(agent, &in->stat.gfid));
    int ret = stat_or_none(tree_lookup(agent->graph, &in->parent, in->name, &placing->occupant),
                           &placing->occupant);

    if (ret < 0 || gfid_equal(&placing->occupant.gfid, &in->stat.gfid)) {
        out->stat = placing->occupant;
        return ret;
    }
    ret = stat_or_none(tree_stat(agent->graph, &in->stat.gfid, &placing->own), &placing->own);
    if (ret == 0 && placing->own.mode && (placing->own.mode ^ in->stat.mode) & S_IFMT)
        return -ENOTUNIQ;
    if (ret == 0 && (in->flags & GEO_ONLY_STAGES) && S_ISREG(in->stat.mode)) {
        ret = placing->own.mode ? 0 : file_stage(placing, out);
        return ret ?: placing->occupant.mode ? -EEXIST : -EINPROGRESS;
    }
    if (ret == 0 && !is_exclusive &&
        (S_ISDIR(placing->own.mode) || S_ISDIR(placing->occupant.mode)))
        return -EDEADLK;
    if (ret == 0 && S_ISDIR(placing->own.mode))
        ret = ancestry_check(agent, &in->stat.gfid, &in->parent);
    if (ret == 0 && placing->occupant.mode && !(in->flags & GEO_MAY_REPLACE))
        return -EEXIST;
    if (ret < 0)
        return ret;
    out->flags = GEO_HAS_CHANGED | (placing->occupant.mode ? GEO_HAS_PARKED : 0);
    ret = placing->occupant.mode ? occupant_replace(placing) : inode_put(placing, &placing->entry);
    if (ret < 0)
        return tree_stat(agent->graph, &in->parent, &parent) == -ENOENT ? -ENOENT
               : ret == -ENOENT                                         ? -EAGAIN
                                                                        : ret;
    out->stat = placing->own.mode
                    ? placing->own
                    : (struct iatt){ .gfid = in->stat.gfid, .mode = in->stat.mode & S_IFMT };
    return !placing->own.mode && S_ISREG(in->stat.mode) ? agent_file_receive(agent, &in->stat.gfid)
                                                        : 0;
}

static struct frwlock *directory_lock(struct agent *agent, const gfid_t *gfid)
{
    return &agent->directories[XXH3_64bits(gfid, sizeof(*gfid)) % AGENT_STRIPES];
}

/* A parent is known by its gfid, so a name could enter it while only some bricks have made it. The
 * others would be left behind until a heal. */
static int place_beside_others(struct placing *placing, struct geo_message *out)
{
    const struct geo_message *in = placing->in;
    struct frwlock *parent = directory_lock(placing->agent, &in->parent);
    struct frwlock *own = S_ISDIR(in->stat.mode) ? directory_lock(placing->agent, &in->stat.gfid)
                                                 : NULL;

    if (own && own <= parent)
        frwlock_write(own);
    if (own != parent)
        frwlock_read(parent);
    if (own && own > parent)
        frwlock_write(own);
    const int ret = place_locked(placing, false, out);
    if (own)
        frwlock_unlock(own);
    if (own != parent)
        frwlock_unlock(parent);
    return ret;
}

static bool is_placeable(const struct geo_message *in)
{
    const uint32_t mode = in->stat.mode;

    return in->name && !gfid_is_null(&in->stat.gfid) && !gfid_is_root(&in->stat.gfid) &&
           !gfid_equal(&in->stat.gfid, &geo_staging) && !gfid_is_null(&in->parent) &&
           !(gfid_is_root(&in->parent) && strcmp(in->name, GEO_STAGING_NAME) == 0) &&
           (S_ISREG(mode) || S_ISDIR(mode) || S_ISCHR(mode) || S_ISBLK(mode) || S_ISFIFO(mode) ||
            S_ISSOCK(mode) || (S_ISLNK(mode) && in->bytes > 0 && in->bytes < PATH_MAX));
}

/* -ENOENT: the parent is missing. -ELOOP: it is below the directory. -EEXIST: another inode has
 * the name. -EINPROGRESS: the name is free, and stays so because of GEO_ONLY_STAGES. */
int agent_place(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    AUTO_FREE struct placing *placing = calloc(1, sizeof(*placing));

    if (!placing || !is_placeable(in))
        return placing ? -EINVAL : -ENOMEM;
    *placing = (struct placing){ .agent = agent,
                                 .in = in,
                                 .entry = tree_entry_of(&in->parent, in->name) };
    int ret = gfid_equal(&in->parent, &geo_staging) ? staging_make(agent) : 0;
    if (ret < 0)
        return ret;
    frwlock_read(&agent->moving);
    ret = place_beside_others(placing, out);
    frwlock_unlock(&agent->moving);
    if (ret == -EDEADLK) {
        frwlock_write(&agent->moving);
        ret = place_locked(placing, true, out);
        frwlock_unlock(&agent->moving);
    }
    agent->has_staging &= ret == 0 || ret == -EEXIST || ret == -EINPROGRESS;
    return ret ?: partial_note(agent, out);
}

/* --- REMOVE ----------------------------------------------------------------------------------- */

static int remove_locked(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    AUTO(inode) parent = inode_get(agent->graph->inodes, &in->parent);
    struct iatt stat;
    FLOCK(name_lock(agent, in));
    FLOCK(inode_lock(agent, &in->stat.gfid));
    int ret = parent ? tree_lookup(agent->graph, &in->parent, in->name, &stat) : -ENOMEM;

    if (ret < 0 || !gfid_equal(&stat.gfid, &in->stat.gfid))
        return ret == -ENOENT ? 0 : ret;
    if (!(in->flags & GEO_MAY_DESTROY) && (S_ISDIR(stat.mode) || stat.nlink < 2))
        return -EBUSY;
    assert(agent->permit_until_ns && !tree_is_private(&in->parent, in->name));
    out->flags = GEO_HAS_CHANGED;
    if (S_ISDIR(stat.mode))
        return agent_change(agent, FOP_RMDIR,
                            &(struct rmdir_args){ .parent = parent, .name = in->name });
    return agent_change(agent, FOP_UNLINK,
                        &(struct unlink_args){ .parent = parent, .name = in->name });
}

/* Only if the name still leads to that inode. -EBUSY: it is the last name. -ENOTEMPTY. */
int agent_remove(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    if (!in->name)
        return -EINVAL;
    frwlock_read(&agent->moving);
    int ret = remove_locked(agent, in, out);
    agent->has_staging &= !gfid_equal(&in->stat.gfid, &geo_staging);
    frwlock_unlock(&agent->moving);
    return ret;
}
