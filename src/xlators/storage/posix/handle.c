/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/handle.h"

#include <errno.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/range_map.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/ranges/ranges.h"
#include "xlators/storage/posix/unlinked.h"

void handle_path(const gfid_t *gfid, char path[HANDLE_PATH_SIZE])
{
    const char *text = gfid_format(gfid, path + 6);
    memcpy(path, (char[]){ text[0], text[1], '/', text[2], text[3], '/' }, 6);
}

void handle_text(const gfid_t *parent, const char *name, char text[HANDLE_TEXT_SIZE])
{
    char gfid[UUID_TEXT_SIZE];
    snprintf(text, HANDLE_TEXT_SIZE, "../../%02x/%02x/%s/%s", parent->bytes[0], parent->bytes[1],
             gfid_format(parent, gfid), name);
}

int handle_text_parse(const char *text, gfid_t *ret_parent, char name[NAME_BYTES_MAX + 1])
{
    char gfid_text[UUID_TEXT_SIZE], again[HANDLE_TEXT_SIZE];
    size_t bytes = strlen(text);
    gfid_t parent;

    if (bytes < 50 || bytes >= HANDLE_TEXT_SIZE || text[48] != '/')
        return -EINVAL;
    memcpy(gfid_text, text + 12, UUID_TEXT_SIZE - 1);
    gfid_text[UUID_TEXT_SIZE - 1] = '\0';
    if (gfid_parse(gfid_text, &parent) < 0)
        return -EINVAL;
    const char *base = text + 49;
    if (strchr(base, '/') || strcmp(base, ".") == 0 || strcmp(base, "..") == 0)
        return -EINVAL;
    handle_text(&parent, base, again);
    if (strcmp(again, text) != 0)
        return -EINVAL;
    *ret_parent = parent;
    strcpy(name, base);
    return 0;
}

/* --- making and removing ---------------------------------------------------------------------- */
static int make_second_dir(struct posix *posix, const gfid_t *gfid)
{
    char name[6];
    snprintf(name, sizeof(name), "%02x/%02x", gfid->bytes[0], gfid->bytes[1]);
    int ret = env_mkdirat(posix->handle_fd, name, 0700);
    if (ret < 0 && ret != -EEXIST)
        return ret;
    posix->second_dirs[gfid->bytes[0] * 32 + gfid->bytes[1] / 8] |=
        (uint8_t)(1u << gfid->bytes[1] % 8);
    return 0;
}

/* Most gfids are the first of their directory for long: so it is made before it is missed. */
static int need_second_dir(struct posix *posix, const gfid_t *gfid)
{
    bool is_there = posix->second_dirs[gfid->bytes[0] * 32 + gfid->bytes[1] / 8] >>
                    gfid->bytes[1] % 8 & 1;
    return is_there ? 0 : make_second_dir(posix, gfid);
}

static int symlink_in_second_dir(struct posix *posix, const gfid_t *gfid, const char *text)
{
    char path[HANDLE_PATH_SIZE];

    handle_path(gfid, path);
    int ret = need_second_dir(posix, gfid);
    if (ret == 0)
        ret = env_symlinkat(text, posix->handle_fd, path);
    if (ret != -ENOENT)
        return ret;
    ret = make_second_dir(posix, gfid);
    if (ret < 0)
        return ret;
    return env_symlinkat(text, posix->handle_fd, path);
}

/* The text of the symlink at the handle's place. -EINVAL: not a symlink. */
static int handle_read(struct posix *posix, const gfid_t *gfid, char text[HANDLE_TEXT_SIZE])
{
    char path[HANDLE_PATH_SIZE];

    handle_path(gfid, path);
    ssize_t ret = env_readlinkat(posix->handle_fd, path, text, HANDLE_TEXT_SIZE);
    if (ret < 0)
        return (int)ret;
    if (ret == HANDLE_TEXT_SIZE)
        ret--; /* too long to be one of ours; what is cut off does not matter */
    text[ret] = '\0';
    return 0;
}

int handle_link_dir(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                    const char *name)
{
    char text[HANDLE_TEXT_SIZE], old[HANDLE_TEXT_SIZE];

    handle_text(parent, name, text);
    int ret = symlink_in_second_dir(posix, gfid, text);
    if (ret != -EEXIST)
        return ret;
    if (handle_read(posix, gfid, old) == 0 && strcmp(old, text) == 0)
        return 0;
    ret = handle_unlink(posix, gfid);
    if (ret < 0)
        return ret;
    return symlink_in_second_dir(posix, gfid, text);
}

/* The handle that was, and the one that will be, wait in unlink/: a start clears it of them. */
enum { ASIDE_SIZE = UUID_TEXT_SIZE + 4 };
#define UNBORN "dir"

static const char *aside(const gfid_t *gfid, const char *which, char name[ASIDE_SIZE])
{
    char text[UUID_TEXT_SIZE];
    snprintf(name, ASIDE_SIZE, "%s.%s", gfid_format(gfid, text), which);
    return name;
}

/* A handle that was made before its brick got a project quota cannot be moved into a directory that
 * has the project's id (EXDEV): what is made there has it. */
static int set_aside_copy(struct posix *posix, const gfid_t *gfid, const char *old)
{
    char text[HANDLE_TEXT_SIZE];

    best_effort(env_unlinkat(posix->unlink_fd, old, 0)); /* of one that went wrong */
    int ret = handle_read(posix, gfid, text);
    if (ret == 0)
        ret = env_symlinkat(text, posix->unlink_fd, old);
    return ret < 0 ? ret : handle_unlink(posix, gfid);
}

int handle_move_begin(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                      const char *name)
{
    char text[HANDLE_TEXT_SIZE], path[HANDLE_PATH_SIZE], new[ASIDE_SIZE], old[ASIDE_SIZE];

    handle_text(parent, name, text);
    handle_path(gfid, path);
    aside(gfid, "new", new);
    best_effort(env_unlinkat(posix->unlink_fd, new, 0)); /* of one that went wrong */
    int ret = env_symlinkat(text, posix->unlink_fd, new);
    if (ret < 0 && ret != -ENOSPC && ret != -EDQUOT)
        return ret;
    ret = env_renameat2(posix->handle_fd, path, posix->unlink_fd,
                        aside(gfid, "old", old), 0);
    if (ret == -EXDEV)
        ret = set_aside_copy(posix, gfid, old);
    if (ret == 0 || ret == -ENOENT)
        return 0;
    best_effort(env_unlinkat(posix->unlink_fd, new, 0)); /* or at the start */
    return ret;
}

void handle_move_end(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                     const char *name, bool has_moved)
{
    char path[HANDLE_PATH_SIZE], new[ASIDE_SIZE], old[ASIDE_SIZE];

    handle_path(gfid, path);
    aside(gfid, "new", new);
    aside(gfid, "old", old);
    int ret = env_renameat2(posix->unlink_fd, has_moved ? new : old, posix->handle_fd,
                            path, 0);
    best_effort(env_unlinkat(posix->unlink_fd, has_moved ? old : new, 0)); /* or at the start */
    /* If there was no space, now there is what the old one had. */
    if (ret == 0 || !has_moved || handle_link_dir(posix, gfid, parent, name) == 0)
        return;
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, gfid);
    struct node *node = inode ? node_find(posix, inode) : NULL;
    if (node) /* the next look-up of the name makes it, as it does for an unknown directory */
        node->lacks_handle = true;
}

int handle_restore(struct posix *posix, struct node *node, const gfid_t *parent, const char *name)
{
    pthread_mutex_lock(&posix->dir_rename);
    const int ret = handle_link_dir(posix, &node->inode->gfid, parent, name);
    node->lacks_handle = ret < 0;
    pthread_mutex_unlock(&posix->dir_rename);
    return ret;
}

int handle_birth_begin(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                       const char *name)
{
    char text[HANDLE_TEXT_SIZE], unborn[ASIDE_SIZE];

    handle_text(parent, name, text);
    int ret = env_symlinkat(text, posix->unlink_fd, aside(gfid, UNBORN, unborn));
    if (ret != -EEXIST)
        return ret;
    handle_birth_cancel(posix, gfid); /* of one that went wrong */
    return env_symlinkat(text, posix->unlink_fd, unborn);
}

void handle_birth_cancel(struct posix *posix, const gfid_t *gfid)
{
    char unborn[ASIDE_SIZE];

    aside(gfid, UNBORN, unborn);
    best_effort(env_unlinkat(posix->unlink_fd, unborn, 0)); /* or at the start */
}

int handle_birth_end(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                     const char *name)
{
    char path[HANDLE_PATH_SIZE], unborn[ASIDE_SIZE];

    handle_path(gfid, path);
    if (need_second_dir(posix, gfid) == 0 &&
        env_renameat2(posix->unlink_fd, aside(gfid, UNBORN, unborn), posix->handle_fd,
                      path, 0) == 0)
        return 0;
    handle_birth_cancel(posix, gfid);
    return handle_link_dir(posix, gfid, parent, name);
}

/* Self-heal takes a directory without a handle for missing, and would create it a second time. */
bool handle_move_recover(struct posix *posix, const char *name)
{
    char text[HANDLE_TEXT_SIZE] = "", path[HANDLE_PATH_SIZE];
    gfid_t gfid, carried;

    if (strlen(name) != UUID_TEXT_SIZE + 3 || name[UUID_TEXT_SIZE - 1] != '.')
        return false;
    memcpy(text, name, UUID_TEXT_SIZE - 1);
    if (gfid_parse(text, &gfid) < 0)
        return false;
    ssize_t bytes = env_readlinkat(posix->unlink_fd, name, text, sizeof(text) - 1);
    if (bytes < 0)
        return false;
    text[bytes] = '\0';
    if (strncmp(text, "../../", 6) != 0)
        return false;
    /* unlink/ is one level above the handles. */
    AUTO_FD dir = env_openat(posix->unlink_fd, text + strlen("../"),
                             O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (dir < 0)
        return false;
    struct object object = object_fd(dir);
    if (object_gfid(&object, &carried) < 0 || !gfid_equal(&carried, &gfid))
        return false;
    handle_path(&gfid, path);
    return need_second_dir(posix, &gfid) == 0 &&
           env_renameat2(posix->unlink_fd, name, posix->handle_fd, path, 0) == 0;
}

static int link_in_second_dir(struct posix *posix, const gfid_t *gfid, const struct object *object)
{
    char path[HANDLE_PATH_SIZE];

    handle_path(gfid, path);
    int ret = need_second_dir(posix, gfid);
    if (ret == 0)
        ret = object_link(object, posix->handle_fd, path);
    if (ret != -ENOENT)
        return ret;
    ret = make_second_dir(posix, gfid);
    if (ret < 0)
        return ret;
    return object_link(object, posix->handle_fd, path);
}

int handle_link_file(struct posix *posix, const gfid_t *gfid, const struct object *object)
{
    char path[HANDLE_PATH_SIZE];
    struct stat theirs, ours;

    changed_inode_note(posix, gfid, 0, RANGE_END);
    int ret = link_in_second_dir(posix, gfid, object);
    if (ret != -EEXIST)
        return ret;
    handle_path(gfid, path);
    ret = env_fstatat(posix->handle_fd, path, &theirs, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret;
    ret = object_stat(object, &ours);
    if (ret < 0)
        return ret;
    if (theirs.st_ino == ours.st_ino && theirs.st_dev == ours.st_dev)
        return 0;
    if (S_ISDIR(theirs.st_mode) || S_ISLNK(theirs.st_mode) || theirs.st_nlink > 1)
        return -EEXIST;
    /* a crash left this one without a name: nobody can reach it but by this handle */
    ret = handle_unlink(posix, gfid);
    if (ret < 0)
        return ret;
    return link_in_second_dir(posix, gfid, object);
}

int handle_unlink(struct posix *posix, const gfid_t *gfid)
{
    char path[HANDLE_PATH_SIZE];

    ranges_forget(posix, gfid);
    handle_path(gfid, path);
    int ret = env_unlinkat(posix->handle_fd, path, 0);
    changed_inode_note(posix, gfid, 0, RANGE_END); /* another file may get the gfid */
    return ret == -ENOENT ? 0 : ret;
}

void handle_unlink_dir(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                       const char *name)
{
    char text[HANDLE_TEXT_SIZE], now[HANDLE_TEXT_SIZE];

    handle_text(parent, name, text);
    if (handle_read(posix, gfid, now) == 0 && strcmp(text, now) == 0)
        /* a left-over is replaced by the next of that gfid */
        best_effort(handle_unlink(posix, gfid));
}

static bool dir_handle_is_right(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                                const char *name)
{
    char text[HANDLE_TEXT_SIZE], now[HANDLE_TEXT_SIZE];

    handle_text(parent, name, text);
    return !gfid_is_root(gfid) && handle_read(posix, gfid, now) == 0 && strcmp(text, now) == 0;
}

bool handle_is_right(struct posix *posix, const gfid_t *gfid, const struct stat *st,
                     const gfid_t *parent, const char *name)
{
    char path[HANDLE_PATH_SIZE];
    struct stat handle;

    if (S_ISDIR(st->st_mode))
        return dir_handle_is_right(posix, gfid, parent, name);
    handle_path(gfid, path);
    int ret = env_fstatat(posix->handle_fd, path, &handle, AT_SYMLINK_NOFOLLOW);
    return ret == 0 && handle.st_ino == st->st_ino && handle.st_dev == st->st_dev;
}

/* --- directories ------------------------------------------------------------------------------ */
struct desc *dir_get_cached(struct posix *posix, struct inode *inode)
{
    struct node *node = node_find(posix, inode);
    struct desc *desc = node ? node_desc(node, NODE_DIR) : NULL;
    if (desc)
        node->is_recent = true;
    return desc;
}

static struct desc *dir_known(struct posix *posix, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, gfid);
    return inode ? dir_get_cached(posix, inode) : NULL;
}

/* What lies between a directory and the nearest one that is open (or the root): the names, from the
 * lowest up. */
struct climb {
    bool lacks_space; /* it ended at a directory whose handle did not fit on the disk */
    char (*name)[NAME_BYTES_MAX + 1];
    unsigned count, room;
    struct desc *base; /* NULL: the root */
};

static void climb_fini(struct climb *climb)
{
    free(climb->name);
    desc_unref(climb->base);
}
#define CLIMB __attribute__((cleanup(climb_fini))) struct climb

static int climb_push(struct climb *climb, const char *name)
{
    if (climb->count == climb->room) {
        unsigned room = climb->room ? climb->room * 2 : 4;
        void *names = realloc(climb->name, room * sizeof(climb->name[0]));
        if (!names)
            return -ENOMEM;
        climb->name = names;
        climb->room = room;
    }
    strcpy(climb->name[climb->count++], name);
    return 0;
}

/* A user's symlink whose last name went, in a crash or just now: it carries the gfid, a directory's
 * handle none. Or the handle is gone as well by now. */
static bool is_orphan(struct posix *posix, const gfid_t *gfid)
{
    char path[HANDLE_PATH_SIZE];
    gfid_t carried;

    handle_path(gfid, path);
    struct object object = object_at(posix->handle_fd, path);
    int ret = object_gfid(&object, &carried);
    return ret == -ENOENT || (ret == 0 && gfid_equal(&carried, gfid));
}

/* A symlink with two links is a user's own. */
int handle_place(struct posix *posix, const gfid_t *gfid, gfid_t *ret_parent,
                 char name[NAME_BYTES_MAX + 1])
{
    char path[HANDLE_PATH_SIZE], text[HANDLE_TEXT_SIZE], gfid_text[UUID_TEXT_SIZE];
    struct stat st;

    handle_path(gfid, path);
    int ret = env_fstatat(posix->handle_fd, path, &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret;
    if (!S_ISLNK(st.st_mode) || st.st_nlink != 1)
        return -ENOTDIR;
    ret = handle_read(posix, gfid, text);
    if (ret < 0)
        return ret;
    ret = handle_text_parse(text, ret_parent, name);
    if (ret == 0)
        return 0;
    if (is_orphan(posix, gfid))
        return -ENOENT;
    log_error(posix->xl, 0,
              "malformed internal link \"%s\" of the directory with gfid %s in %s: operations on "
              "it fail; remove the link and look up the directory's path to repair it",
              text, gfid_format(gfid, gfid_text), posix->directory);
    return -EIO;
}

static bool lacks_handle(struct posix *posix, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, gfid);
    const struct node *node = inode ? node_find(posix, inode) : NULL;

    return node && node->lacks_handle;
}

static int climb_up(struct posix *posix, const gfid_t *gfid, bool to_root, struct climb *climb)
{
    char name[NAME_BYTES_MAX + 1];
    gfid_t at = *gfid;

    while (!gfid_is_root(&at)) {
        if (!to_root && (climb->base = dir_known(posix, &at)))
            return 0;
        if (climb->count == DIR_DEPTH_MAX)
            return -EIO;
        int ret = handle_place(posix, &at, &at, name);
        if (ret == -ENOENT && lacks_handle(posix, &at))
            climb->lacks_space = true;
        if (ret == 0)
            ret = climb_push(climb, name);
        if (ret < 0)
            return ret;
    }
    return 0;
}

static int climb_down(struct posix *posix, struct climb *climb, int *ret_fd)
{
    int base = climb->base ? climb->base->fd : posix->root_fd;
    AUTO_FD fd = -1;

    if (climb->count == 0) { /* the root, or known by now */
        fd = env_openat(base, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
        if (fd < 0)
            return fd;
    }
    for (unsigned i = climb->count; i-- > 0;) {
        int next = env_openat2(fd >= 0 ? fd : base, climb->name[i],
                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0,
                               RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);
        struct stat st;
        /* A power cut has left the handle, and a file has taken the name since. */
        if (next == -ENOTDIR &&
            env_fstatat(fd >= 0 ? fd : base, climb->name[i], &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            !S_ISLNK(st.st_mode))
            return -ENOENT;
        if (next < 0)
            return next == -ELOOP ? -ENOTDIR : next;
        if (fd >= 0)
            env_close(fd);
        fd = next;
    }
    *ret_fd = TAKE_FD(fd);
    return 0;
}

/* Opens a directory by its handles; the gfid that it carries is the judge of whether they were
 * true. */
static int dir_open_from(struct posix *posix, const gfid_t *gfid, bool from_root, int *ret_fd)
{
    CLIMB climb = {};
    AUTO_FD fd = -1;
    gfid_t found;

    int ret = climb_up(posix, gfid, from_root, &climb);
    if (ret == 0)
        ret = climb_down(posix, &climb, &fd);
    if (ret < 0)
        return ret;
    struct object object = object_fd(fd);
    ret = object_gfid(&object, &found);
    if (ret < 0 || !gfid_equal(&found, gfid))
        return -ENOENT;
    *ret_fd = TAKE_FD(fd);
    return 0;
}

static int dir_open(struct posix *posix, const gfid_t *gfid, int *ret_fd)
{
    return dir_open_from(posix, gfid, false, ret_fd);
}

/* Handles are wrong for a moment while a directory is renamed: then wait for that, and once
 * more. */
static int dir_open_settled(struct posix *posix, const gfid_t *gfid, int *ret_fd)
{
    int ret = dir_open(posix, gfid, ret_fd);
    if (ret != -ENOENT && ret != -ENOTDIR)
        return ret;
    pthread_mutex_lock(&posix->dir_rename);
    int again = dir_open(posix, gfid, ret_fd);
    pthread_mutex_unlock(&posix->dir_rename);
    return again == -ENOENT ? -ESTALE : again;
}

/* A lookup would give it a gfid of its own, which its parts on other bricks do not have. */
void handle_birth_undo(struct posix *posix, const char *name)
{
    char text[HANDLE_TEXT_SIZE] = "", base[NAME_BYTES_MAX + 1];
    gfid_t parent, carried;
    AUTO_FD dir = -1;

    if (strlen(name) != ASIDE_SIZE - 1 || strcmp(name + UUID_TEXT_SIZE, UNBORN) != 0 ||
        env_readlinkat(posix->unlink_fd, name, text, sizeof(text) - 1) < 0 ||
        handle_text_parse(text, &parent, base) < 0 ||
        dir_open_from(posix, &parent, true, &dir) < 0)
        return;
    const struct object object = object_at(dir, base);
    if (object_gfid(&object, &carried) == -ENODATA)
        best_effort(env_unlinkat(dir, base, AT_REMOVEDIR)); /* one with contents is not ours */
}

static bool is_dangling(struct posix *posix, const gfid_t *gfid)
{
    char name[NAME_BYTES_MAX + 1];
    gfid_t parent, found;
    int fd;

    int step = handle_place(posix, gfid, &parent, name);
    if (step == -ENOENT)
        return true; /* an orphan, or nothing */
    if (step < 0 || dir_open(posix, &parent, &fd) < 0)
        return false; /* not a directory's; or the fault lies above it */
    struct object object = object_at(fd, name);
    int ret = object_gfid(&object, &found);
    env_close(fd);
    return ret == -ENOENT || ret == -ENODATA || (ret == 0 && !gfid_equal(&found, gfid));
}

void handle_drop_dangling(struct posix *posix, const gfid_t *gfid)
{
    char path[HANDLE_PATH_SIZE];
    struct stat st;

    handle_path(gfid, path);
    if (gfid_is_root(gfid) ||
        env_fstatat(posix->handle_fd, path, &st, AT_SYMLINK_NOFOLLOW) == -ENOENT)
        return;
    pthread_mutex_lock(&posix->dir_rename); /* else it may be on its way to a new place */
    if (is_dangling(posix, gfid)) {
        posix->heals++;
        best_effort(handle_unlink(posix, gfid)); /* the next look-up tries again */
    }
    pthread_mutex_unlock(&posix->dir_rename);
}

bool handle_dir_lives(struct posix *posix, const gfid_t *gfid)
{
    int fd;

    pthread_mutex_lock(&posix->dir_rename); /* a directory on its way has no handle */
    int ret = dir_open_from(posix, gfid, true, &fd); /* a cached one may be in the landfill */
    pthread_mutex_unlock(&posix->dir_rename);
    if (ret == 0)
        env_close(fd);
    return ret == 0;
}

int dir_get(struct posix *posix, struct inode *inode, struct desc **ret_desc)
{
    struct desc *desc = dir_get_cached(posix, inode);
    if (desc) {
        *ret_desc = desc;
        return 0;
    }
    struct node *node = node_get(posix, inode);
    if (!node)
        return -ENOMEM;
    AUTO_FD fd = -1;
    struct stat st;
    int ret = dir_open_settled(posix, &inode->gfid, &fd);
    if (ret == 0)
        ret = env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    struct object object = object_fd(fd);
    node_becomes(posix, node, &st);
    mdata_load(posix, node, &object, &st);
    inode->type = S_IFDIR;
    *ret_desc = node_set_desc(posix, node, NODE_DIR, TAKE_FD(fd));
    return *ret_desc ? 0 : -ENOMEM;
}

int dir_path(struct posix *posix, const gfid_t *gfid, char **ret_path)
{
    CLIMB climb = {};
    int ret = climb_up(posix, gfid, true, &climb);
    if (ret < 0)
        return climb.lacks_space ? -ENOSPC : ret;
    size_t bytes = 2;
    for (unsigned i = 0; i < climb.count; i++)
        bytes += strlen(climb.name[i]) + 1;
    char *path = malloc(bytes), *end = path;
    if (!path)
        return -ENOMEM;
    if (climb.count == 0)
        *end++ = '/';
    for (unsigned i = climb.count; i-- > 0;) {
        *end++ = '/';
        end = stpcpy(end, climb.name[i]);
    }
    *end = '\0';
    *ret_path = path;
    return 0;
}

/* --- any object ------------------------------------------------------------------------------- */
void iatt_fill(struct posix *posix, struct node *node, const struct stat *st, struct iatt *ret_iatt)
{
    iatt_from_stat(ret_iatt, st, &node->inode->gfid);
    block_estimates_apply(posix->estimates, ret_iatt);
    if (!S_ISDIR(st->st_mode) && ret_iatt->nlink > 0)
        ret_iatt->nlink--; /* the handle, or the name in unlink/ */
    mdata_show(posix, node, ret_iatt);
}

int stat_iatt(struct posix *posix, struct node *node, const struct object *object,
              struct iatt *ret_iatt)
{
    struct stat st;
    int ret = object_stat(object, &st);
    if (ret == 0)
        iatt_fill(posix, node, &st, ret_iatt);
    return ret;
}

void located_iatt(struct posix *posix, struct located *located, struct iatt *ret_iatt)
{
    iatt_fill(posix, located->node, &located->st, ret_iatt);
}

void located_fini(struct located *located)
{
    desc_unref(TAKE(located->desc));
}

static int locate_dir(struct posix *posix, struct inode *inode, struct located *located)
{
    int ret = dir_get(posix, inode, &located->desc);
    if (ret < 0)
        return ret;
    located->object = object_fd(located->desc->fd);
    ret = env_fstat(located->desc->fd, &located->st);
    if (ret < 0 || located->st.st_nlink > 0)
        return ret;
    /* Somebody has removed it from the brick, and only our descriptor still leads to it. */
    desc_unref(TAKE(located->desc));
    node_reset(posix, node_find(posix, inode));
    return -ESTALE;
}

static int locate_unlinked(struct posix *posix, struct inode *inode, struct located *located)
{
    gfid_format(&inode->gfid, located->path);
    located->object = object_at(posix->unlink_fd, located->path);
    located->is_unlinked = true;
    int ret = object_stat(&located->object, &located->st);
    if (ret == 0)
        unlinked_found(located->node);
    return ret == -ENOENT ? -ESTALE : ret;
}

static int locate_any(struct posix *posix, struct inode *inode, struct located *located)
{
    if (gfid_is_root(&inode->gfid) || inode->type == S_IFDIR)
        return locate_dir(posix, inode, located);

    handle_path(&inode->gfid, located->path);
    located->object = object_at(posix->handle_fd, located->path);
    int ret = object_stat(&located->object, &located->st);
    if (ret == 0 && S_ISLNK(located->st.st_mode) && located->st.st_nlink == 1)
        return locate_dir(posix, inode, located);
    /* A handle whose name a crash took must not pass for a replica of the file. */
    if (ret == -ENOENT || (ret == 0 && located->st.st_nlink == 1))
        return inode->type == 0 || located->node->is_unlinked || located->node->opens > 0
                   ? locate_unlinked(posix, inode, located)
                   : -ESTALE;
    return ret;
}

int locate_now(struct posix *posix, struct inode *inode, struct located *ret_located)
{
    struct located located = { .node = node_get(posix, inode) };
    if (!located.node)
        return -ENOMEM;
    int ret = locate_any(posix, inode, &located);
    if (ret < 0) {
        located_fini(&located);
        return ret;
    }
    /* the path lies inside the struct: point there after the copy */
    bool by_path = located.object.form == OBJECT_AT;
    *ret_located = located;
    if (by_path)
        ret_located->object.path = ret_located->path;
    if (by_path && !located.is_unlinked) {
        ret_located->moved = object_at(posix->unlink_fd, strrchr(ret_located->path, '/') + 1);
        ret_located->object.moved = &ret_located->moved;
    }
    mdata_load(posix, located.node, &ret_located->object, &ret_located->st);
    return 0;
}

/* A file whose last name is going has lost its handle already (entry.c). Who is told that it is
 * gone looks its name up anew, and must not find it there. */
int locate(struct posix *posix, struct inode *inode, struct located *ret_located)
{
    int ret = locate_now(posix, inode, ret_located);
    if (ret != -ESTALE)
        return ret;
    struct stripes held = inode_lock_to_read(posix, &inode->gfid);
    stripes_unlock(&held);
    return locate_now(posix, inode, ret_located);
}

int locate_for(struct posix *posix, const struct call *call, struct inode *inode,
               struct located *ret_located)
{
    int ret = locate(posix, inode, ret_located);
    if (ret < 0 || !ret_located->is_unlinked || !call->client ||
        inode_is_open_by(inode, call->client))
        return ret;
    located_fini(ret_located);
    return -ESTALE;
}
