/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names: new ones, others, and none. There is no umask: a mode is what the program says. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "api/place.h"
#include "graph/gate.h"

enum { LINK_BYTES_MAX = 4096 };

/* --- new ones --------------------------------------------------------------------------------- */

static int make_directory(struct guest *guest, const struct spot *spot, struct dict *xdata,
                          struct birth *birth)
{
    const struct mkdir_args args = { .parent = spot->parent, .name = spot->name, .xdata = xdata,
                                     .mode = birth->mode & 07777 };
    struct mkdir_reply out = { 0 };
    int ret = fop_mkdir(guest_top(guest), &guest->call, &args, &out);

    birth->stat = out.stat;
    mkdir_reply_fini(&out);
    return ret;
}

static int make_node(struct guest *guest, const struct spot *spot, struct dict *xdata,
                     struct birth *birth)
{
    const struct mknod_args args = { .parent = spot->parent, .name = spot->name, .xdata = xdata,
                                     .mode = birth->mode, .dev = birth->dev };
    struct mknod_reply out = { 0 };
    int ret = fop_mknod(guest_top(guest), &guest->call, &args, &out);

    birth->stat = out.stat;
    mknod_reply_fini(&out);
    return ret;
}

static int make_link(struct guest *guest, const struct spot *spot, struct dict *xdata,
                     struct birth *birth)
{
    const struct symlink_args args = { .parent = spot->parent, .name = spot->name, .xdata = xdata,
                                       .target = birth->target };
    struct symlink_reply out = { 0 };
    int ret = fop_symlink(guest_top(guest), &guest->call, &args, &out);

    birth->stat = out.stat;
    symlink_reply_fini(&out);
    return ret;
}

long name_create(struct guest *guest, const struct spot *spot, void *arg)
{
    struct birth *birth = arg;
    int ret = -EOPNOTSUPP;

    if (spot->inode)
        return -EEXIST;
    AUTO(dict) xdata = gfid_request_for_creation();
    if (!xdata)
        return -ENOMEM;
    if (birth->op == FOP_MKDIR)
        ret = make_directory(guest, spot, xdata, birth);
    else if (birth->op == FOP_MKNOD)
        ret = make_node(guest, spot, xdata, birth);
    else if (birth->op == FOP_SYMLINK)
        ret = make_link(guest, spot, xdata, birth);
    return MIN(ret, 0);
}

/* --- links ------------------------------------------------------------------------------------ */

long link_read(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct target *target = arg;
    const struct readlink_args args = { .inode = spot->inode, .size = LINK_BYTES_MAX };
    struct readlink_reply out = { 0 };

    if (spot->stat.mode && !S_ISLNK(spot->stat.mode))
        return -EINVAL;
    int ret = fop_readlink(guest_top(guest), &guest->call, &args, &out);
    if (ret >= 0 && !out.path)
        ret = -EIO;
    if (ret >= 0) {
        ret = (int)MIN(strlen(out.path), target->size);
        memcpy(target->buffer, out.path, (size_t)ret);
    }
    readlink_reply_fini(&out);
    return ret;
}

/* --- names that go ---------------------------------------------------------------------------- */

static int remove_file(struct guest *guest, const struct spot *spot)
{
    const struct unlink_args args = { .parent = spot->parent, .name = spot->name };
    struct unlink_reply out = { 0 };
    int ret = fop_unlink(guest_top(guest), &guest->call, &args, &out);

    unlink_reply_fini(&out);
    return MIN(ret, 0);
}

static int remove_directory(struct guest *guest, const struct spot *spot)
{
    const struct rmdir_args args = { .parent = spot->parent, .name = spot->name };
    struct rmdir_reply out = { 0 };
    int ret = fop_rmdir(guest_top(guest), &guest->call, &args, &out);

    rmdir_reply_fini(&out);
    return MIN(ret, 0);
}

long name_remove(struct guest *guest, const struct spot *spot, void *arg)
{
    enum removal removal = *(const enum removal *)arg;
    bool is_dir = S_ISDIR(spot->stat.mode);

    if (is_dir && removal == REMOVE_FILE)
        return -EISDIR;
    if (!is_dir && removal == REMOVE_DIRECTORY)
        return -ENOTDIR;
    if (!spot->parent) /* the root, or "." */
        return -EBUSY;
    return is_dir ? remove_directory(guest, spot) : remove_file(guest, spot);
}

/* --- two names -------------------------------------------------------------------------------- */

static int name_rename(struct guest *guest, const struct spot *from, const struct spot *to,
                       int mismatch)
{
    const struct rename_args args = { .oldparent = from->parent, .oldname = from->name,
                                      .newparent = to->parent, .newname = to->name };
    struct rename_reply out = { 0 };

    if (!from->parent || !to->parent)
        return -EBUSY;
    if (to->inode && S_ISDIR(from->stat.mode) != S_ISDIR(to->stat.mode))
        return mismatch;
    int ret = fop_rename(guest_top(guest), &guest->call, &args, &out);
    rename_reply_fini(&out);
    return MIN(ret, 0);
}

static int name_link(struct guest *guest, const struct spot *from, const struct spot *to)
{
    const struct link_args args = { .inode = from->inode, .newparent = to->parent,
                                    .newname = to->name };
    struct link_reply out = { 0 };

    if (from->inode->type == S_IFDIR)
        return -EISDIR;
    if (to->inode)
        return -EEXIST;
    int ret = fop_link(guest_top(guest), &guest->call, &args, &out);
    link_reply_fini(&out);
    return MIN(ret, 0);
}

long pair_join(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct pair *pair = arg;
    AUTO(way) way = pair->parent ? way_of(guest->volume, pair->parent) : NULL;
    bool is_from_tree = guest_top(guest) == &guest->volume->tree;
    struct spot to;

    if (pair->parent && !way)
        return -ENOMEM;
    int ret = walk(guest, way ? way : pair->from, pair->path, MISSING, &to);
    if (is_from_tree) /* wherever it is to go, it is refused there */
        guest->top = &guest->volume->tree;
    if (ret == 0)
        ret = pair->is_link ? name_link(guest, spot, &to)
                            : name_rename(guest, spot, &to, pair->parent ? -EEXIST : -EISDIR);
    spot_fini(&to);
    return ret;
}

int glfs_rename(glfs_t *fs, const char *oldpath, const char *newpath)
{
    struct pair pair = { .path = newpath };

    return (int)path_call(fs, newpath ? oldpath : NULL, 0, pair_join, &pair);
}

int glfs_link(glfs_t *fs, const char *oldpath, const char *newpath)
{
    struct pair pair = { .path = newpath, .is_link = true };

    return (int)path_call(fs, newpath ? oldpath : NULL, 0, pair_join, &pair);
}

/* Both directories stay open meanwhile. */
static int pair_at(glfs_fd_t *olddirfd, const char *oldpath, glfs_fd_t *newdirfd,
                   struct pair *pair)
{
    struct file *newdir = place_enter(PLACE_FILE, newdirfd);
    int ret = -1;

    if (!newdir || !pair->path || (pair->path[0] != '/' && !newdir->way)) {
        errno = !newdir ? EBADF : !pair->path ? EINVAL : ENOTDIR;
    } else {
        pair->from = newdir->way;
        ret = (int)at_call(olddirfd, oldpath, pair->wishes, pair_join, pair);
    }
    int kept = errno;
    if (newdir)
        place_leave(newdirfd);
    errno = kept;
    return ret;
}

int glfs_renameat(glfs_fd_t *olddirfd, const char *oldpath, glfs_fd_t *newdirfd,
                  const char *newpath)
{
    struct pair pair = { .path = newpath };

    return pair_at(olddirfd, oldpath, newdirfd, &pair);
}

/* The protocol has no place for rename's flags. */
int glfs_renameat2(glfs_fd_t *olddirfd, const char *oldpath, glfs_fd_t *newdirfd,
                   const char *newpath, int flags)
{
    if (flags == 0)
        return glfs_renameat(olddirfd, oldpath, newdirfd, newpath);
    errno = EINVAL;
    return -1;
}

int glfs_linkat(glfs_fd_t *olddirfd, const char *oldpath, glfs_fd_t *newdirfd, const char *newpath,
                int flags)
{
    struct pair pair = { .path = newpath, .is_link = true,
                         .wishes = flags & AT_SYMLINK_FOLLOW ? FOLLOW : 0 };

    return pair_at(olddirfd, oldpath, newdirfd, &pair);
}

/* --- one name --------------------------------------------------------------------------------- */

int glfs_mkdir(glfs_t *fs, const char *path, mode_t mode)
{
    struct birth birth = { .op = FOP_MKDIR, .mode = mode };

    return (int)path_call(fs, path, MISSING, name_create, &birth);
}

int glfs_mkdirat(glfs_fd_t *dirfd, const char *path, mode_t mode)
{
    struct birth birth = { .op = FOP_MKDIR, .mode = mode };

    return (int)at_call(dirfd, path, MISSING, name_create, &birth);
}

int glfs_mknod(glfs_t *fs, const char *path, mode_t mode, dev_t dev)
{
    struct birth birth = { .op = FOP_MKNOD, .mode = mode, .dev = dev };

    return (int)path_call(fs, path, MISSING, name_create, &birth);
}

int glfs_mknodat(glfs_fd_t *dirfd, const char *path, mode_t mode, dev_t dev)
{
    struct birth birth = { .op = FOP_MKNOD, .mode = mode, .dev = dev };

    return (int)at_call(dirfd, path, MISSING, name_create, &birth);
}

int glfs_symlink(glfs_t *fs, const char *oldpath, const char *newpath)
{
    struct birth birth = { .op = FOP_SYMLINK, .target = oldpath };

    return (int)path_call(fs, oldpath ? newpath : NULL, MISSING, name_create, &birth);
}

int glfs_symlinkat(const char *target, glfs_fd_t *dirfd, const char *path)
{
    struct birth birth = { .op = FOP_SYMLINK, .target = target };

    return (int)at_call(dirfd, target ? path : NULL, MISSING, name_create, &birth);
}

int glfs_readlink(glfs_t *fs, const char *path, char *buf, size_t bufsiz)
{
    struct target target = { .buffer = buf, .size = bufsiz };

    return (int)path_call(fs, path, 0, link_read, &target);
}

int glfs_readlinkat(glfs_fd_t *dirfd, const char *path, char *buf, size_t bufsiz)
{
    struct target target = { .buffer = buf, .size = bufsiz };

    return (int)at_call(dirfd, path, 0, link_read, &target);
}

int glfs_unlink(glfs_t *fs, const char *path)
{
    enum removal removal = REMOVE_FILE;

    return (int)path_call(fs, path, 0, name_remove, &removal);
}

int glfs_rmdir(glfs_t *fs, const char *path)
{
    enum removal removal = REMOVE_DIRECTORY;

    return (int)path_call(fs, path, 0, name_remove, &removal);
}

int glfs_unlinkat(glfs_fd_t *dirfd, const char *path, int flags)
{
    enum removal removal = flags & AT_REMOVEDIR ? REMOVE_DIRECTORY : REMOVE_FILE;

    return (int)at_call(dirfd, path, 0, name_remove, &removal);
}

/* --- the working directory -------------------------------------------------------------------- */

static void cwd_set(struct volume *volume, struct way *way)
{
    AUTO(way) old = NULL;
    HOLD(&volume->mutex);

    old = volume->cwd;
    volume->cwd = way;
}

static long directory_become(struct guest *guest, const struct spot *spot, void *arg)
{
    (void)arg;
    if (!S_ISDIR(spot->stat.mode))
        return -ENOTDIR;
    struct way *way = way_to(spot);
    if (!way)
        return -ENOMEM;
    cwd_set(guest->volume, way);
    return 0;
}

int glfs_chdir(glfs_t *fs, const char *path)
{
    return (int)path_call(fs, path, FOLLOW, directory_become, NULL);
}

int glfs_fchdir(glfs_fd_t *fd)
{
    struct guest guest;
    int ret = guest_enter_file(&guest, fd);

    if (ret == 0 && !guest.file->way)
        ret = -ENOTDIR;
    if (ret == 0 && !way_is_whole(guest.file->way)) /* opened by a handle: it has no path */
        ret = -ENOTSUP;
    if (ret == 0)
        cwd_set(guest.volume, way_ref(guest.file->way));
    return (int)guest_answer(&guest, ret);
}

char *glfs_getcwd(glfs_t *fs, char *buf, size_t size)
{
    struct guest guest;
    int ret = guest_enter(&guest, fs);

    if (ret == 0 && (!buf || size < 2))
        ret = -EINVAL;
    if (ret == 0) {
        HOLD(&guest.volume->mutex);
        AUTO_FREE char *text = way_format(guest.volume->cwd, NULL);
        ret = !text ? -ENOMEM : strlen(text) >= size ? -ERANGE : 0;
        if (ret == 0)
            strcpy(buf, text);
    }
    return guest_pointer(&guest, ret, buf);
}

static long path_resolve(struct guest *guest, const struct spot *spot, void *arg)
{
    char **ret_text = arg;

    (void)guest;
    *ret_text = way_format(spot->way, spot->parent ? spot->name : NULL);
    return *ret_text ? 0 : -ENOMEM;
}

/* The caller's buffer, or what `make` gives. */
static char *real_path(glfs_t *fs, const char *path, char *buffer, void *(*make)(size_t bytes))
{
    AUTO_FREE char *text = NULL;

    if (path_call(fs, path, FOLLOW, path_resolve, &text) < 0)
        return NULL;
    bool fits = strlen(text) < PATH_MAX;
    if (fits && !buffer)
        buffer = make(PATH_MAX + 1);
    if (!fits || !buffer) {
        errno = fits ? ENOMEM : ENAMETOOLONG;
        return NULL;
    }
    return strcpy(buffer, text);
}

static void *given_make(size_t bytes)
{
    return given_new(bytes, NULL);
}

char *glfs_realpath(glfs_t *fs, const char *path, char *resolved_path)
{
    return real_path(fs, path, resolved_path, given_make);
}

/* Its program calls free(3). */
OLD_VERSION(glfs_realpath, GFAPI_3.4.0);
char *glfs_realpath_old(glfs_t *fs, const char *path, char *resolved_path)
{
    return real_path(fs, path, resolved_path, malloc);
}
