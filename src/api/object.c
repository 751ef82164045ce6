/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Objects: files by their gfid. Each is the program's until glfs_h_close. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "api/data.h"

/* --- life ------------------------------------------------------------------------------------- */

static glfs_object_t *object_new(const gfid_t *gfid, uint32_t mode)
{
    glfs_object_t *object = malloc(sizeof(*object));

    if (object)
        *object = (glfs_object_t){ .gfid = *gfid, .type = mode & S_IFMT };
    return object;
}

glfs_object_t *glfs_object_copy(glfs_object_t *src)
{
    if (!src) {
        errno = EINVAL;
        return NULL;
    }
    return object_new(&src->gfid, src->type);
}

int glfs_h_close(glfs_object_t *object)
{
    free(object);
    return 0;
}

ssize_t glfs_h_extract_handle(glfs_object_t *object, unsigned char *handle, int len)
{
    if (!object || (handle && len > 0 && len < GFAPI_HANDLE_LENGTH)) {
        errno = object ? ERANGE : EINVAL;
        return -1;
    }
    if (handle && len > 0)
        memcpy(handle, &object->gfid, GFAPI_HANDLE_LENGTH);
    return GFAPI_HANDLE_LENGTH;
}

/* --- functions that find or make one ---------------------------------------------------------- */

struct finding {
    struct stat *stat; /* the program's, or NULL */
    glfs_object_t *object;
};

static int finding_fill(struct guest *guest, const struct iatt *iatt, struct finding *finding)
{
    finding->object = object_new(&iatt->gfid, iatt->mode);
    stat_fill(guest->volume, iatt, finding->stat);
    return finding->object ? 0 : -ENOMEM;
}

static long object_find(struct guest *guest, const struct spot *spot, void *arg)
{
    struct iatt stat;
    int ret = spot_stat(guest, spot, &stat);

    return ret < 0 ? ret : finding_fill(guest, &stat, arg);
}

glfs_object_t *glfs_h_lookupat(glfs_t *fs, glfs_object_t *parent, const char *path,
                               struct stat *stat, int follow)
{
    struct finding finding = { .stat = stat };

    return entry_call(fs, parent, path, follow ? FOLLOW : 0, object_find, &finding) < 0
               ? NULL
               : finding.object;
}

OLD_VERSION(glfs_h_lookupat, GFAPI_3.4.2);
glfs_object_t *glfs_h_lookupat_old(glfs_t *fs, glfs_object_t *parent, const char *path,
                                   struct stat *stat)
{
    return glfs_h_lookupat(fs, parent, path, stat, 0);
}

/* One that this process knows needs no question. */
static bool is_known(glfs_t *fs, const gfid_t *gfid)
{
    struct guest guest;
    int ret = guest_enter(&guest, fs);
    AUTO(inode) inode = ret == 0 ? inode_find(guest.volume->graph->inodes, gfid) : NULL;
    bool is_there = inode && inode->type;

    inode_unref(TAKE(inode)); /* before we leave */
    (void)guest_answer(&guest, ret);
    return is_there;
}

glfs_object_t *glfs_h_create_from_handle(glfs_t *fs, unsigned char *handle, int len,
                                         struct stat *stat)
{
    struct finding finding = { .stat = stat };
    glfs_object_t object = { .type = 0 };

    if (!handle || len != GFAPI_HANDLE_LENGTH) {
        errno = EINVAL;
        return NULL;
    }
    memcpy(&object.gfid, handle, GFAPI_HANDLE_LENGTH);
    if (gfid_is_null(&object.gfid)) {
        errno = EINVAL;
        return NULL;
    }
    if (!stat && is_known(fs, &object.gfid))
        return object_new(&object.gfid, 0);
    if (object_call(fs, &object, object_find, &finding) < 0) {
        errno = errno == ESTALE ? ENOENT : errno;
        return NULL;
    }
    return finding.object;
}

struct making {
    struct birth birth;
    struct finding finding;
};

static long object_make(struct guest *guest, const struct spot *spot, void *arg)
{
    struct making *making = arg;
    long ret = name_create(guest, spot, &making->birth);

    return ret < 0 ? ret : finding_fill(guest, &making->birth.stat, &making->finding);
}

static glfs_object_t *make(glfs_t *fs, glfs_object_t *parent, const char *name,
                           struct making *making)
{
    if (!parent) {
        errno = EINVAL;
        return NULL;
    }
    return entry_call(fs, parent, name, MISSING, object_make, making) < 0 ? NULL
                                                                         : making->finding.object;
}

glfs_object_t *glfs_h_mkdir(glfs_t *fs, glfs_object_t *parent, const char *path, mode_t flags,
                            struct stat *sb)
{
    struct making making = { { .op = FOP_MKDIR, .mode = flags }, { .stat = sb } };

    return make(fs, parent, path, &making);
}

glfs_object_t *glfs_h_mknod(glfs_t *fs, glfs_object_t *parent, const char *path, mode_t mode,
                            dev_t dev, struct stat *sb)
{
    struct making making = { { .op = FOP_MKNOD, .mode = mode, .dev = dev }, { .stat = sb } };

    return make(fs, parent, path, &making);
}

glfs_object_t *glfs_h_symlink(glfs_t *fs, glfs_object_t *parent, const char *name, const char *data,
                              struct stat *stat)
{
    struct making making = { { .op = FOP_SYMLINK, .target = data }, { .stat = stat } };

    return make(fs, data ? parent : NULL, name, &making);
}

struct creation {
    struct opening opening;
    struct finding finding;
};

/* What the look-up told is of before. It has to do when there is no answer: the file is open. */
static void emptied_stat(struct guest *guest, struct inode *inode, struct iatt *stat)
{
    struct iatt now;

    if (spot_stat(guest, &(struct spot){ .inode = inode }, &now) == 0)
        *stat = now;
}

static long object_create(struct guest *guest, const struct spot *spot, void *arg)
{
    struct creation *creation = arg;
    struct iatt *stat = &creation->opening.stat;
    long ret = file_open(guest, spot, &creation->opening);

    if (ret < 0)
        return ret;
    if (spot->inode && (creation->opening.flags & O_TRUNC))
        emptied_stat(guest, spot->inode, stat);
    return finding_fill(guest, stat, &creation->finding);
}

glfs_object_t *glfs_h_creat_open(glfs_t *fs, glfs_object_t *parent, const char *path, int flags,
                                 mode_t mode, struct stat *stat, glfs_fd_t **out_fd)
{
    struct creation creation = { { .flags = flags, .mode = mode, .may_create = true },
                                 { .stat = stat } };

    if (!parent || !out_fd) {
        errno = EINVAL;
        return NULL;
    }
    if (entry_call(fs, parent, path, MISSING, object_create, &creation) < 0)
        return NULL;
    *out_fd = creation.opening.handle;
    return creation.finding.object;
}

glfs_object_t *glfs_h_creat(glfs_t *fs, glfs_object_t *parent, const char *path, int flags,
                            mode_t mode, struct stat *sb)
{
    glfs_fd_t *fd = NULL;
    glfs_object_t *object = glfs_h_creat_open(fs, parent, path, flags, mode, sb, &fd);

    if (object)
        (void)glfs_close(fd); /* nothing was written */
    return object;
}

/* --- names ------------------------------------------------------------------------------------ */

static int invalid(void)
{
    errno = EINVAL;
    return -1;
}

int glfs_h_unlink(glfs_t *fs, glfs_object_t *parent, const char *path)
{
    enum removal removal = REMOVE_EITHER;

    return parent ? (int)entry_call(fs, parent, path, 0, name_remove, &removal) : invalid();
}

int glfs_h_rename(glfs_t *fs, glfs_object_t *olddir, const char *oldname, glfs_object_t *newdir,
                  const char *newname)
{
    struct pair pair = { .parent = newdir, .path = newname };

    if (!olddir || !newdir || !newname)
        return invalid();
    return (int)entry_call(fs, olddir, oldname, 0, pair_join, &pair);
}

int glfs_h_link(glfs_t *fs, glfs_object_t *linktgt, glfs_object_t *parent, const char *name)
{
    struct pair pair = { .parent = parent, .path = name, .is_link = true };

    return parent && name ? (int)object_call(fs, linktgt, pair_join, &pair) : invalid();
}

int glfs_h_readlink(glfs_t *fs, glfs_object_t *object, char *buf, size_t bufsiz)
{
    return (int)object_call(fs, object, link_read, &(struct target){ buf, bufsiz });
}

/* --- contents --------------------------------------------------------------------------------- */

glfs_fd_t *glfs_h_open(glfs_t *fs, glfs_object_t *object, int flags)
{
    struct opening opening = { .flags = flags & ~(O_CREAT | O_EXCL) };

    return object_call(fs, object, file_open, &opening) < 0 ? NULL : opening.handle;
}

glfs_fd_t *glfs_h_opendir(glfs_t *fs, glfs_object_t *object)
{
    struct opening opening = { .must_be_dir = true };

    return object_call(fs, object, file_open, &opening) < 0 ? NULL : opening.handle;
}

/* Through "any descriptor of this inode". */
static long object_transfer(struct guest *guest, const struct spot *spot, void *arg)
{
    AUTO(fd) fd = fd_anonymous(spot->inode);
    struct file file = { .volume = guest->volume, .top = guest->top, .fd = fd };

    if (deed_lacks_memory(arg))
        return -EFAULT;
    return fd ? deed_do(&file, &guest->call, arg) : -ENOMEM;
}

static ssize_t transfer(glfs_t *fs, glfs_object_t *object, enum fop op, const void *buf,
                        size_t count, off_t offset)
{
    const struct iovec iov = { (void *)(uintptr_t)buf, count };
    struct deed deed = { .op = op, .iov = &iov, .iov_count = 1, .offset = (uint64_t)offset };

    return offset < 0 || count > INT64_MAX ? invalid()
                                           : object_call(fs, object, object_transfer, &deed);
}

ssize_t glfs_h_anonymous_read(glfs_t *fs, glfs_object_t *object, const void *buf, size_t count,
                              off_t offset)
{
    return transfer(fs, object, FOP_READV, buf, count, offset);
}

size_t glfs_h_anonymous_write(glfs_t *fs, glfs_object_t *object, const void *buf, size_t count,
                              off_t offset)
{
    return (size_t)transfer(fs, object, FOP_WRITEV, buf, count, offset);
}

int glfs_h_truncate(glfs_t *fs, glfs_object_t *object, off_t offset)
{
    uint64_t size = (uint64_t)offset;

    return offset < 0 ? invalid() : (int)object_call(fs, object, size_set, &size);
}

/* --- attributes ------------------------------------------------------------------------------- */

int glfs_h_stat(glfs_t *fs, glfs_object_t *object, struct stat *stat)
{
    int ret = (int)object_call(fs, object, stat_get, stat);

    if (ret < 0 && errno == ESTALE)
        errno = ENOENT;
    return ret;
}

int glfs_h_getattrs(glfs_t *fs, glfs_object_t *object, struct stat *stat)
{
    return glfs_h_stat(fs, object, stat);
}

int glfs_h_setattrs(glfs_t *fs, glfs_object_t *object, struct stat *sb, int valid)
{
    if (!sb)
        return invalid();
    struct attributes wanted = {
        .valid = valid & (VALID_MODE | VALID_UID | VALID_GID | VALID_ATIME | VALID_MTIME),
        .stat = { .mode = sb->st_mode & 07777, .uid = sb->st_uid, .gid = sb->st_gid,
                  .atime = { sb->st_atim.tv_sec, (uint32_t)sb->st_atim.tv_nsec },
                  .mtime = { sb->st_mtim.tv_sec, (uint32_t)sb->st_mtim.tv_nsec } },
    };
    return (int)object_call(fs, object, attributes_set, &wanted);
}

int glfs_h_access(glfs_t *fs, glfs_object_t *object, int mask)
{
    return (int)object_call(fs, object, access_check, &mask);
}

int glfs_h_statfs(glfs_t *fs, glfs_object_t *object, struct statvfs *stat)
{
    return stat ? (int)object_call(fs, object, space_get, stat) : invalid();
}

int glfs_h_getxattrs(glfs_t *fs, glfs_object_t *object, const char *name, void *value, size_t size)
{
    struct xattr xattr = { .name = name, .value = value, .size = size };

    return (int)object_call(fs, object, xattr_get, &xattr);
}

int glfs_h_setxattrs(glfs_t *fs, glfs_object_t *object, const char *name, const void *value,
                     size_t size, int flags)
{
    struct xattr xattr = { .name = name, .value = (void *)(uintptr_t)value, .size = size,
                           .flags = flags };

    return name ? (int)object_call(fs, object, xattr_set, &xattr) : invalid();
}

int glfs_h_removexattrs(glfs_t *fs, glfs_object_t *object, const char *name)
{
    return name ? (int)object_call(fs, object, xattr_remove, &(struct xattr){ .name = name })
                : invalid();
}
