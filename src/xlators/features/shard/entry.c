/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations on names. New files get a layout, and /.shard is neither listed nor reachable. */
#include <errno.h>
#include <fcntl.h>

#include "fop/rename_flags.h"
#include "graph/subdir.h"
#include "xlators/features/shard/shard.h"

static bool is_reserved(const struct inode *parent, const char *name)
{
    return parent && name && gfid_is_root(&parent->gfid) && strcmp(name, SHARD_DIR_NAME) == 0;
}

static bool is_block_directory(const char *name, const struct iatt *stat)
{
    return name && strcmp(name, SHARD_DIR_NAME) == 0 && gfid_is(&stat->gfid, SHARD_DIR_GFID);
}

static bool is_hidden(struct xlator *xl, struct inode *dir, const char *name)
{
    struct lookup_reply out = { 0 };

    if (strcmp(name, SHARD_DIR_NAME) != 0 || is_reserved(dir, name))
        return is_reserved(dir, name);
    const int ret = fop_lookup(first_child(xl), &(struct call){ 0 },
                               &(struct lookup_args){ .parent = dir, .name = name }, &out);
    const bool has_blocks = ret >= 0 && is_block_directory(name, &out.stat);
    lookup_reply_fini(&out);
    return has_blocks;
}

static bool names_reserved(enum fop fop, const void *args)
{
    const struct lookup_args *lookup = args;
    const struct rename_args *rename = args;
    const struct link_args *link = args;

    if (fop == FOP_LOOKUP)
        return is_reserved(lookup->parent, lookup->name);
    if (fop == FOP_LINK)
        return is_reserved(link->newparent, link->newname);
    if (fop == FOP_RENAME)
        return is_reserved(rename->oldparent, rename->oldname) ||
               is_reserved(rename->newparent, rename->newname);
    return is_reserved(fop_subject(fop, args), fop_subject_name(fop, args));
}

/* Replaces the base file's attributes in a reply that carries no xattrs. */
static int stat_complete(struct shard_op *op, struct iatt *stat)
{
    if (!S_ISREG(stat->mode))
        return 0;
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, &stat->gfid);
    int ret = inode ? shard_stat_fetch(op, inode, stat) : -ENOMEM;
    return shard_is_gone(ret) ? 0 : ret;
}

static int open_existing(struct shard_op *op, const struct create_args *in, struct iatt *stat)
{
    int ret = in->flags & O_TRUNC ? shard_truncate_opened(op, in->fd) : 0;

    return ret < 0 ? ret : stat_complete(op, stat);
}

static int file_create_as(struct shard_op *op, bool is_sharded, enum fop fop, const void *args,
                          void *reply)
{
    const struct shard_layout layout = { .block_size = op->shard->block_size };
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(fop, args));
    struct iatt *stat = fop_reply_stat(fop, reply);
    uint64_t began = op->shard->clock;
    union fop_args copy;
    gfid_t wanted;
    int ret = !xdata ? -ENOMEM : is_sharded ? shard_layout_write(xdata, &layout) : 0;

    if (ret == 0 && dict_get(xdata, SHARD_REUSES_GFID_KEY) &&
        dict_get_gfid(xdata, "gfid-req", &wanted) == 0)
        ret = shard_gfid_reclaim(op, &wanted);
    if (ret < 0)
        return ret;
    memcpy(&copy, args, fop_info[fop].args_size);
    *fop_args_xdata(fop, &copy) = xdata;
    if (fop == FOP_CREATE)
        copy.create.flags &= ~(uint32_t)O_TRUNC;
    ret = shard_forward(op, fop, &copy, reply);
    if (ret < 0)
        return ret;
    if (dict_get_gfid(xdata, "gfid-req", &wanted) == 0 && gfid_equal(&wanted, &stat->gfid) &&
        stat->size == 0)
        return shard_learn(op->xl, xdata, began, stat);
    return fop == FOP_CREATE ? open_existing(op, args, stat) : stat_complete(op, stat);
}

/* Any directory may be mounted by itself, and such a mount cannot create /.shard. If this fails,
 * the next call tries again. */
static void prepare_for_subdirectory_mounts(struct shard_op *op)
{
    struct inode *dir;

    if (!op->shard->dirs[SHARD_BLOCKS] && !subdir_is_mounted(op->xl))
        (void)shard_dir_get(op, SHARD_BLOCKS, true, &dir);
}

/* Until /.shard exists, a subdirectory mount creates files that are not sharded. */
static int file_create(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    struct inode *dir;

    if (!gfid_is_root(&fop_subject(fop, args)->gfid))
        prepare_for_subdirectory_mounts(op);
    const bool is_plain = !op->shard->dirs[SHARD_BLOCKS] && subdir_is_mounted(op->xl) &&
                          shard_dir_get(op, SHARD_BLOCKS, false, &dir) == -ENOENT;
    return file_create_as(op, !is_plain, fop, args, reply);
}

/* Wherever an older subdirectory mount has put the blocks, `rm -r` must not reach them. */
static int name_lookup(struct shard_op *op, const struct lookup_args *in, struct lookup_reply *out)
{
    const int ret = shard_with_stat(op, FOP_LOOKUP, in, out);

    return ret >= 0 && is_block_directory(in->name, &out->stat) ? -EPERM : ret;
}

static int file_rename(struct shard_op *op, const struct rename_args *in, struct rename_reply *out)
{
    int ret = rename_flags(in) & (RENAME_EXCHANGE | RENAME_NOREPLACE)
                  ? shard_forward(op, FOP_RENAME, in, out)
                  : shard_drop_name(op, in->newparent, in->newname, FOP_RENAME, in, out);

    if (ret >= 0)
        (void)stat_complete(op, &out->stat); /* the rename has happened in any case */
    return ret;
}

/* Nothing may fail once the name exists. */
static int file_link(struct shard_op *op, const struct link_args *in, struct link_reply *out)
{
    int is_sharded = shard_op_open(op, in->inode);
    int ret = is_sharded < 0 && !shard_is_gone(is_sharded) ? is_sharded
                                                           : shard_forward(op, FOP_LINK, in, out);

    if (ret >= 0 && is_sharded != 0 && stat_complete(op, &out->stat) < 0 && is_sharded > 0) {
        struct iatt cached = shard_stat_cached(op);
        out->stat.size = cached.size;
        out->stat.blocks = cached.blocks;
    }
    return ret;
}

static bool makes_file(const struct mknod_args *in)
{
    return S_ISREG(in->mode) || !(in->mode & S_IFMT);
}

int shard_entry(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    if (names_reserved(fop, args))
        return -EPERM;
    switch (fop) {
    case FOP_LOOKUP:
        return name_lookup(op, args, reply);
    case FOP_MKDIR:
        prepare_for_subdirectory_mounts(op);
        return shard_forward(op, fop, args, reply);
    case FOP_CREATE:
        return file_create(op, fop, args, reply);
    case FOP_MKNOD:
        return (makes_file(args) ? file_create : shard_forward)(op, fop, args, reply);
    case FOP_UNLINK:
        return shard_drop_name(op, fop_subject(fop, args), fop_subject_name(fop, args), fop, args,
                               reply);
    case FOP_RENAME:
        return file_rename(op, args, reply);
    case FOP_LINK:
        return file_link(op, args, reply);
    case FOP_PUT:
        return -EOPNOTSUPP;
    default:
        return shard_forward(op, fop, args, reply);
    }
}

/* Returns true if /.shard was the only entry. An empty reply would end the listing, so the caller
 * continues at *offset. */
static bool entries_hide(struct xlator *xl, struct inode *dir, struct dirents *entries,
                         uint64_t *offset)
{
    for (struct dirent_entry **at = &entries->first; *at; at = &(*at)->next) {
        struct dirent_entry *entry = *at;
        if (!is_hidden(xl, dir, entry->name))
            continue;
        *offset = entry->off;
        *at = entry->next;
        if (!entry->next)
            entries->last = at;
        dict_unref(entry->dict);
        return --entries->count == 0;
    }
    return false;
}

int shard_readdir(struct xlator *xl, struct call *call, const struct readdir_args *in,
                  struct readdir_reply *out)
{
    struct readdir_args args = *in;
    int ret = fop_readdir(first_child(xl), call, &args, out);

    if (ret >= 0 && entries_hide(xl, in->fd->inode, &out->entries, &args.offset)) {
        readdir_reply_fini(out);
        ret = fop_readdir(first_child(xl), call, &args, out);
    }
    return ret < 0 ? ret : (int)out->entries.count;
}

int shard_readdirp(struct xlator *xl, struct call *call, const struct readdirp_args *in,
                   struct readdirp_reply *out)
{
    const struct shard *shard = xl->state;
    AUTO(dict) xdata = shard_layout_request(in->xdata);
    struct readdirp_args args = *in;
    uint64_t began = shard->clock;

    args.xdata = xdata;
    int ret = xdata ? fop_readdirp(first_child(xl), call, &args, out) : -ENOMEM;
    if (ret >= 0 && entries_hide(xl, in->fd->inode, &out->entries, &args.offset)) {
        readdirp_reply_fini(out);
        ret = fop_readdirp(first_child(xl), call, &args, out);
    }
    if (ret < 0)
        return ret;
    for (struct dirent_entry *entry = out->entries.first; entry; entry = entry->next)
        if (is_block_directory(entry->name, entry->stat) ||
            shard_learn(xl, entry->dict, began, entry->stat) < 0)
            *entry->stat = (struct iatt){ 0 }; /* its lookup reports the error */
    return (int)out->entries.count;
}
