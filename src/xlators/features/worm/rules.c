/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What each operation may do to a protected inode. Flags refuse with EPERM, as in Linux, and
 * retention with EROFS, as in GlusterFS. */
#include <errno.h>
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "fop/lock_commands.h"
#include "fop/migration.h"
#include "fop/rename_flags.h"
#include "fop/shard_names.h"
#include "fop/trash.h"
#include "fop/xattr_rules.h"
#include "graph/written.h"
#include "xlators/features/worm/worm.h"

enum change {
    CHANGE_ANY,
    CHANGE_ADD, /* at the end of a file, or a new name in a directory */
    CHANGE_DELETE,
    CHANGE_TRASHED, /* the name of a file that has been deleted already */
};

static int verdict(const struct worm_request *request, const struct protection *protection,
                   enum change change)
{
    if (protection->is_immutable || (protection->is_append_only && change != CHANGE_ADD))
        return -EPERM;
    if (!protection->is_committed || change == CHANGE_TRASHED)
        return 0;
    const bool is_released = request->worm->is_deletable && !retention_holds(request, protection);
    return change == CHANGE_DELETE && is_released ? 0 : -EROFS;
}

static int check(const struct worm_request *request, struct inode *inode, const char *name,
                 enum change change)
{
    struct protection protection;

    return protection_read(request, inode, name, &protection)
               ?: verdict(request, &protection, change);
}

/* --- data ------------------------------------------------------------------------------------- */

static int open_verdict(const struct worm_request *request, const struct protection *file,
                        uint32_t flags)
{
    if ((flags & O_ACCMODE) == O_RDONLY && !(flags & O_TRUNC))
        return 0;
    return verdict(request, file,
                   (flags & (O_APPEND | O_TRUNC)) == O_APPEND ? CHANGE_ADD : CHANGE_ANY);
}

/* A descriptor that is opened again after a reconnection must still read. Its writes are checked
 * one by one, except for those to a sharded file's blocks. */
static int open_check(const struct worm_request *request, const struct open_args *in)
{
    struct protection file;

    if (!(in->flags & (O_ACCMODE | O_TRUNC)))
        return 0;
    const int ret = protection_read(request, in->inode, NULL, &file);
    if (ret < 0 ||
        (dict_get(in->xdata, OPEN_AGAIN_KEY) && !(in->flags & O_TRUNC) && !file.is_sharded))
        return ret;
    return open_verdict(request, &file, in->flags);
}

/* cluster/replicate sends an append as a write at the end. */
static int data_check(const struct worm_request *request)
{
    struct protection file;
    struct written written;

    if (!written_by(request->op, request->args, &written))
        return 0;
    const int ret = protection_read(request, written.inode, NULL, &file);
    const bool adds = request->op == FOP_WRITEV && !file.is_fragment &&
                      (written.appends || written.extent.start >= file.stat.size);
    return ret ?: verdict(request, &file, adds ? CHANGE_ADD : CHANGE_ANY);
}

/* --- names ------------------------------------------------------------------------------------ */

bool rules_is_linkto_work(enum fop op, const union fop_args *args)
{
    if (op == FOP_UNLINK)
        return dict_get(args->unlink.xdata, "unlink-only-if-dht-linkto-file");
    return op == FOP_MKNOD && args->mknod.mode == LINKTO_MODE &&
           dict_get(args->mknod.xdata, LINKTO_XATTR);
}

static int removal_check(const struct worm_request *request, struct inode *dir, const char *name,
                         enum change change)
{
    return check(request, dir, NULL, CHANGE_ANY)
               ?: check(request, dir, name, trash_is_inner(&dir->gfid) ? CHANGE_TRASHED : change);
}

static int rename_check(const struct worm_request *request, const struct rename_args *in)
{
    const bool deletes = trash_is_inner(&in->newparent->gfid);
    struct protection victim;
    int ret = removal_check(request, in->oldparent, in->oldname,
                            deletes ? CHANGE_DELETE : CHANGE_ANY);

    ret = ret ?: protection_read(request, in->newparent, in->newname, &victim);
    if (ret != 0)
        return ret;
    if (!victim.stat.mode || (rename_flags(in) & RENAME_NOREPLACE))
        return check(request, in->newparent, NULL, CHANGE_ADD);
    return check(request, in->newparent, NULL, CHANGE_ANY) ?: verdict(request, &victim, CHANGE_ANY);
}

/* GlusterFS's client renames on one subvolume, and ignores that another refuses to remove the file
 * that had the name. But it first locks both files against migration. */
static int rename_lock_check(const struct worm_request *request, const struct inodelk_args *in)
{
    if (!client_is_glusterfs(request->call->client) || in->lock.type == RANGE_UNLOCK ||
        strcmp(in->domain ?: "", "dht.file.migrate") != 0)
        return 0;
    return check(request, in->inode, NULL, CHANGE_ANY);
}

/* Where it has not looked that file up, it locks only the name. */
static int name_lock_check(const struct worm_request *request, const struct entrylk_args *in)
{
    struct protection file;

    if (!client_is_glusterfs(request->call->client) || in->cmd == ENTRY_CMD_UNLOCK || !in->name ||
        !*in->name || strcmp(in->domain ?: "", NAME_DOMAIN) != 0)
        return 0;
    const int ret = protection_read(request, in->inode, in->name, &file);
    return ret < 0 || S_ISDIR(file.stat.mode) ? ret : verdict(request, &file, CHANGE_ANY);
}

/* CREATE and PUT open a file that exists, and the others then fail by themselves. */
static int creation_run(const struct worm_request *request, struct inode *dir, const char *name)
{
    const union fop_args *in = request->args;
    const enum fop op = request->op;
    const uint32_t flags = op == FOP_CREATE ? in->create.flags
                           : op == FOP_PUT  ? in->put.flags | O_TRUNC
                                            : O_EXCL;
    const int refusal = check(request, dir, NULL, CHANGE_ADD);
    struct protection found = { 0 };
    int ret = refusal || !(flags & O_EXCL) ? protection_read(request, dir, name, &found) : 0;

    if (ret == 0 && found.stat.mode && !found.is_linkto)
        ret = flags & O_EXCL ? -EEXIST : open_verdict(request, &found, flags);
    else
        ret = ret ?: refusal;
    if (ret < 0)
        return ret;
    const bool is_file = op == FOP_CREATE || op == FOP_PUT ||
                         (op == FOP_MKNOD &&
                          (S_ISREG(in->mknod.mode) || !(in->mknod.mode & S_IFMT)));
    return is_file && request->worm->file_level && request->call->pid != PID_SELF_HEAL
               ? retention_create(request)
               : worm_forward(request, in);
}

/* --- attributes ------------------------------------------------------------------------------- */

/* Marks, layouts and commands, which change nothing that a user sees. */
static bool is_bookkeeping(const char *name)
{
    static const char *const guarded[] = {
        "user.",
        "security.",
        "system.",
        "glusterfs.posix.",
        "trusted.glusterfs.selinux",
        "trusted.glusterfs.shard.",
        "trusted.glusterfs.mdata",
        LINKTO_XATTR,
    };

    for (size_t i = 0; i < ARRAY_SIZE(guarded); i++)
        if (strncmp(name, guarded[i], strlen(guarded[i])) == 0)
            return false;
    return strncmp(name, "trusted.", strlen("trusted.")) != 0 ||
           xattr_is_excluded(name, COPIER_JOURNAL);
}

static int xattr_check(const struct worm_request *request, struct inode *inode, const char *name,
                       const struct dict *values)
{
    const enum fop op = request->op;
    struct protection protection;

    if (request->worm->file_level && retention_owns_xattr(name))
        return -EPERM;
    if (strcmp(name, FILE_FLAGS_XATTR) != 0)
        return is_bookkeeping(name) ? 0 : check(request, inode, NULL, CHANGE_ANY);
    if (op == FOP_XATTROP || op == FOP_FXATTROP)
        return -EPERM;
    if (op == FOP_REMOVEXATTR || op == FOP_FREMOVEXATTR)
        return 0;
    return protection_read(request, inode, NULL, &protection)
               ?: flags_check(inode, &protection, dict_get_str(values, name));
}

static int xattrs_check(const struct worm_request *request, struct inode *inode,
                        const struct dict *xattrs)
{
    const struct dict_value *value;
    const char *name;
    int ret = 0;

    for (uint32_t i = 0; ret == 0 && (name = dict_at(xattrs, i, &value)); i++)
        ret = xattr_check(request, inode, name, xattrs);
    return ret;
}

static int setattr_run(const struct worm_request *request, struct inode *inode)
{
    struct protection protection;
    const int ret = protection_read(request, inode, NULL, &protection);

    if (ret < 0 || protection.is_immutable || protection.is_append_only)
        return ret ?: -EPERM;
    if (request->worm->file_level && S_ISREG(protection.stat.mode) && !protection.is_linkto)
        return retention_setattr(request, inode, &protection);
    return worm_forward(request, request->args);
}

/* --- operations ------------------------------------------------------------------------------- */

static int request_check(const struct worm_request *request, struct inode *inode, const char *name)
{
    const union fop_args *in = request->args;

    switch (request->op) {
    case FOP_OPEN:
        return open_check(request, &in->open);
    case FOP_UNLINK:
        return removal_check(request, inode, name, CHANGE_DELETE);
    case FOP_RMDIR: /* with flags it removes a whole tree */
        return in->rmdir.flags ? -EPERM : removal_check(request, inode, name, CHANGE_DELETE);
    case FOP_RENAME:
        return rename_check(request, &in->rename);
    case FOP_INODELK:
        return rename_lock_check(request, &in->inodelk);
    case FOP_ENTRYLK:
        return name_lock_check(request, &in->entrylk);
    case FOP_LINK:
        return check(request, in->link.inode, NULL, CHANGE_ANY)
                   ?: check(request, in->link.newparent, NULL, CHANGE_ADD);
    case FOP_SETXATTR:
        return xattrs_check(request, inode, in->setxattr.dict);
    case FOP_FSETXATTR:
        return xattrs_check(request, inode, in->fsetxattr.dict);
    case FOP_XATTROP:
        return xattrs_check(request, inode, in->xattrop.dict);
    case FOP_FXATTROP:
        return xattrs_check(request, inode, in->fxattrop.dict);
    case FOP_REMOVEXATTR:
    case FOP_FREMOVEXATTR:
        name = request->op == FOP_REMOVEXATTR ? in->removexattr.name : in->fremovexattr.name;
        return name && *name ? xattr_check(request, inode, name, NULL)
                             : xattrs_check(request, inode, *fop_args_xdata(request->op, in));
    default:
        return data_check(request);
    }
}

int rules_apply(const struct worm_request *request)
{
    const enum fop op = request->op;
    struct inode *inode = fop_subject(op, request->args);
    const char *name = fop_subject_name(op, request->args);

    switch (op) {
    case FOP_CREATE:
    case FOP_PUT:
    case FOP_MKNOD:
    case FOP_MKDIR:
    case FOP_SYMLINK:
    case FOP_NAMELINK:
        return creation_run(request, inode, name);
    case FOP_SETATTR:
    case FOP_FSETATTR:
        return setattr_run(request, inode);
    default:
        return request_check(request, inode, name) ?: worm_forward(request, request->args);
    }
}
