/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/internal_work.h"

#include <string.h>

#include "fop/keys.h"
#include "fop/migration.h"
#include "fop/shard_names.h"
#include "graph/subdir.h"

enum {
    DIR_MODE_MAX = 0755 /* as GlusterFS creates them */
};

/* cluster/replicate locks and marks files in nobody's name, whoever changes them. */
void internal_work_identify(struct call *call)
{
    if (call->pid == 0 && call->client->trusted && strcmp(call->client->kind, "rebalance") == 0)
        call->pid = PID_NO_ROOT_SQUASH;
}

void internal_work_repair(const struct access_args *in)
{
    char text[UUID_TEXT_SIZE];

    if (dict_get(in->xdata, REPAIR_DIRECTORY_KEY)) /* the caller reads the result itself */
        (void)subdir_fetch(gfid_format(&in->inode->gfid, text));
}

static bool is_shard_dir(const struct inode *inode)
{
    return inode &&
           (gfid_is(&inode->gfid, SHARD_DIR_GFID) || gfid_is(&inode->gfid, SHARD_MARKERS_GFID));
}

static bool names_shard_dir(const struct inode *parent, const char *name)
{
    return parent && name && gfid_is_root(&parent->gfid) && strcmp(name, SHARD_DIR_NAME) == 0;
}

static bool has_key(const struct dict *dict, const char *prefix, bool matches)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if ((strncmp(key, prefix, strlen(prefix)) == 0) == matches)
            return true;
    return false;
}

/* The xdata of a creation become xattrs, and must not carry ACLs or capabilities. */
static bool grants_rights(const struct dict *xdata)
{
    return has_key(xdata, "security.", true) || has_key(xdata, "system.", true);
}

static bool creates_shard_dir(const struct mkdir_args *in)
{
    gfid_t gfid;

    if (dict_get_gfid(in->xdata, "gfid-req", &gfid) < 0 || (in->mode & 07777 & ~DIR_MODE_MAX) ||
        grants_rights(in->xdata))
        return false;
    if (names_shard_dir(in->parent, in->name))
        return gfid_is(&gfid, SHARD_DIR_GFID);
    return gfid_is(&in->parent->gfid, SHARD_DIR_GFID) && gfid_is(&gfid, SHARD_MARKERS_GFID) &&
           strcmp(in->name, SHARD_MARKERS_NAME) == 0;
}

static bool creates_block(struct mknod_args *in)
{
    if (!is_shard_dir(in->parent) || !S_ISREG(in->mode) || grants_rights(in->xdata))
        return false;
    if (in->mode != LINKTO_MODE)
        in->mode &= S_IFREG | SHARD_BLOCK_MODE;
    return true;
}

static bool keeps_dir_private(const struct setattr_args *in)
{
    return is_shard_dir(in->inode) && (!(in->valid & VALID_UID) || in->stat.uid == 0) &&
           (!(in->valid & VALID_GID) || in->stat.gid == 0) &&
           (!(in->valid & VALID_MODE) || !(in->stat.mode & 07777 & ~DIR_MODE_MAX));
}

bool internal_work_keeps_shards(enum fop op, union fop_args *args)
{
    switch (op) {
    case FOP_LOOKUP:
        return is_shard_dir(args->lookup.parent) ||
               names_shard_dir(args->lookup.parent, args->lookup.name);
    case FOP_MKDIR:
        return creates_shard_dir(&args->mkdir);
    case FOP_MKNOD:
        return creates_block(&args->mknod);
    case FOP_RENAME:
        return is_shard_dir(args->rename.oldparent) &&
               args->rename.oldparent == args->rename.newparent;
    case FOP_SETATTR:
        return keeps_dir_private(&args->setattr);
    case FOP_SETXATTR:
        return is_shard_dir(args->setxattr.inode) &&
               !has_key(args->setxattr.dict, LAYOUT_XATTR, false);
    case FOP_OPENDIR:
    case FOP_UNLINK:
        return is_shard_dir(fop_subject(op, args));
    default:
        return false;
    }
}
