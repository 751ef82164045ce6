/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The snapshot directory has an entry for each snapshot that contains its parent. */
#include <dirent.h>
#include <errno.h>

#include "fop/fop_codec.h"
#include "graph/fop_call.h"
#include "xlators/features/snapshots/snapshots.h"

enum {
    DOTS = 2,
    ENTRY_BYTES_MAX = 512, /* on the wire, with attributes */
};

void directory_stat(struct xlator *xl, const gfid_t *real, struct iatt *ret_stat)
{
    struct snapshots *snapshots = xl->state;
    const gfid_t gfid = identity_of_directory(real);
    HOLD(&snapshots->views.mutex);

    *ret_stat = iatt_virtual(gfid_ino(&gfid), S_IFDIR | 0555);
    ret_stat->gfid = gfid;
    ret_stat->flags = IATT_BRICK;
    ret_stat->uid = ret_stat->gid = 0;
    ret_stat->nlink = 1; /* the count of subdirectories is not known */
    ret_stat->atime = ret_stat->mtime = ret_stat->ctime = snapshots->views.changed;
}

static int entry_lookup(struct xlator *xl, struct call *call, struct view *view, const gfid_t *real,
                        struct dict *xdata, struct lookup_reply *out)
{
    struct snapshots *snapshots = xl->state;
    int ret = view_open(&snapshots->views, view);
    AUTO(inode) inode = ret < 0 ? NULL : inode_get(view->graph->inodes, real);
    const struct lookup_args args = { .inode = inode, .name = "", .xdata = xdata };

    if (ret == 0)
        ret = inode ? view_call(view, call, FOP_LOOKUP, &args, out) : -ENOMEM;
    if (ret >= 0)
        ret = rights_check_path(xl, view, real);
    if (ret < 0)
        return ret == -ESTALE ? -ENOENT : ret;
    const gfid_t salt = identity_salt(xl, real);
    identity_assign(view, &salt, &out->stat);
    return 0;
}

static int directory_lookup(struct xlator *xl, struct call *call, const gfid_t *real,
                            const struct lookup_args *in, struct lookup_reply *out)
{
    struct snapshots *snapshots = xl->state;

    if (!in->name || !in->name[0] || strcmp(in->name, ".") == 0) {
        directory_stat(xl, real, &out->stat);
        return 0;
    }
    if (strcmp(in->name, "..") == 0) {
        AUTO(inode) parent = inode_get(xl->graph->inodes, real);
        const struct lookup_args args = { .inode = parent, .name = "", .xdata = in->xdata };
        return parent ? fop_lookup(first_child(xl), call, &args, out) : -ENOMEM;
    }
    AUTO(view) view = view_named(&snapshots->views, in->name);
    int ret = view ? entry_lookup(xl, call, view, real, in->xdata, out) : -ENOENT;
    directory_stat(xl, real, &out->postparent);
    return ret;
}

/* Every snapshot has the root, so listing that starts no graph. */
static bool is_listed(struct xlator *xl, struct call *call, struct view *view, const gfid_t *real)
{
    struct lookup_reply reply = { 0 };
    int ret = gfid_is_root(real) ? 0 : entry_lookup(xl, call, view, real, NULL, &reply);

    lookup_reply_fini(&reply);
    return ret != -ENOENT;
}

static int directory_read(struct xlator *xl, struct call *call, const gfid_t *real, uint64_t offset,
                          uint32_t size, bool has_stats, struct dirents *entries, bool *ret_eof)
{
    static const struct iatt unknown;
    struct snapshots *snapshots = xl->state;
    const gfid_t own = identity_of_directory(real), salt = identity_salt(xl, real);
    struct dirent_entry *entry;
    int ret = 0;

    for (; ret == 0 && (entries->count == 0 || entries->bytes + ENTRY_BYTES_MAX <= size);
         offset++) {
        AUTO(view) view = NULL;
        if (offset >= DOTS && offset < UINT32_MAX)
            view = view_at(&snapshots->views, (unsigned)(offset - DOTS));
        *ret_eof = offset >= DOTS && !view;
        if (*ret_eof)
            break;
        const uint64_t ino = view          ? gfid_ino(real) ^ gfid_ino(&view->id) ^ gfid_ino(&salt)
                             : offset == 0 ? gfid_ino(&own)
                                           : gfid_ino(real);
        if (!view || is_listed(xl, call, view, real))
            ret = dirents_add(entries,
                              view          ? view->name
                              : offset == 0 ? "."
                                            : "..",
                              ino, offset + 1, DT_DIR, has_stats ? &unknown : NULL, &entry);
    }
    return ret < 0 ? ret : (int)entries->count;
}

int directory_call(struct xlator *xl, struct call *call, const gfid_t *real, enum fop op,
                   const void *args, void *reply)
{
    const union fop_args *in = args;
    union fop_reply *out = reply;

    switch (op) {
    case FOP_LOOKUP:
        return directory_lookup(xl, call, real, args, reply);
    case FOP_STAT:
    case FOP_FSTAT:
        directory_stat(xl, real, fop_reply_stat(op, reply));
        return 0;
    case FOP_READDIR:
        return directory_read(xl, call, real, in->readdir.offset, in->readdir.size, false,
                              &out->readdir.entries, &out->readdir.eof);
    case FOP_READDIRP:
        return directory_read(xl, call, real, in->readdirp.offset, in->readdirp.size, true,
                              &out->readdirp.entries, &out->readdirp.eof);
    case FOP_GETXATTR:
    case FOP_FGETXATTR: {
        const char *name = op == FOP_GETXATTR ? in->getxattr.name : in->fgetxattr.name;
        struct dict **dict = op == FOP_GETXATTR ? &out->getxattr.dict : &out->fgetxattr.dict;
        return name && name[0] ? -ENODATA : (*dict = dict_new()) ? 0 : -ENOMEM;
    }
    case FOP_ACCESS:
    case FOP_OPENDIR:
    case FOP_FLUSH:
    case FOP_FSYNCDIR:
        return 0;
    case FOP_OPEN:
    case FOP_READV:
        return -EISDIR;
    default:
        return -EINVAL;
    }
}
