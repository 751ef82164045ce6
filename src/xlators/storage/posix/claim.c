/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/claim.h"

#include <errno.h>

#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/xattr.h"

enum { SETTLE_TRIES_MAX = 8 };

bool claim_is_good(struct posix *posix, const struct node *node, const gfid_t *gfid,
                   const struct claim *claim)
{
    if (node && node_is(node, claim->st))
        return true;
    if (strcmp(claim->name, ".") == 0 || strcmp(claim->name, "..") == 0)
        return true;
    /* a directory's handle names a place: what was known there may have made room for a copy */
    bool is_new_there = S_ISDIR(claim->st->st_mode) && node && node_is_known(node);
    return !is_new_there && handle_is_right(posix, gfid, claim->st, claim->parent, claim->name);
}

/* --- whose is the gfid? ----------------------------------------------------------------------- */
static bool is_same(const struct stat *one, const struct stat *other)
{
    return one->st_ino == other->st_ino && one->st_dev == other->st_dev;
}

static bool offers(const struct claim *claim, gfid_t *ret_gfid)
{
    return dict_get_gfid(claim->xdata, "gfid-req", ret_gfid) == 0 && !gfid_is_null(ret_gfid) &&
           !gfid_is_root(ret_gfid);
}

/* Open, and not given up by the client, which would offer its gfid for this one (replicate does,
 * where other bricks have the file with it). */
static bool is_missed(const struct node *node, const gfid_t *gfid, const struct claim *claim)
{
    gfid_t offered;
    return node && node->opens > 0 && !(offers(claim, &offered) && gfid_equal(&offered, gfid));
}

static int is_other_file(struct posix *posix, const struct node *node, const gfid_t *gfid,
                         const struct claim *claim)
{
    const struct stat *st = claim->st;
    char path[HANDLE_PATH_SIZE], unlinked[UUID_TEXT_SIZE];
    struct stat theirs;

    handle_path(gfid, path);
    int ret = env_fstatat(posix->handle_fd, path, &theirs, AT_SYMLINK_NOFOLLOW);
    if (ret == 0 && !is_same(&theirs, st))
        /* one without a name is a crash's, or was removed by hand */
        return theirs.st_nlink > 1 || !S_ISREG(theirs.st_mode) || is_missed(node, gfid, claim);
    if (ret != -ENOENT)
        return ret;
    ret = env_fstatat(posix->unlink_fd, gfid_format(gfid, unlinked), &theirs, AT_SYMLINK_NOFOLLOW);
    if (ret == 0)
        return !is_same(&theirs, st); /* deleted, but somebody has it open */
    return ret == -ENOENT ? 0 : ret;
}

/* A directory of that gfid, not this one, which is still in use: moved by hand, its handle does
 * not tell where it is. */
static bool is_open_elsewhere(struct node *node, const gfid_t *gfid, const struct stat *st)
{
    AUTO(desc) desc = node ? node_desc(node, NODE_DIR) : NULL;
    struct stat theirs;
    gfid_t carried;

    if (!desc || env_fstat(desc->fd, &theirs) < 0 || theirs.st_nlink == 0 || is_same(&theirs, st))
        return false;
    struct object object = object_fd(desc->fd);
    return object_gfid(&object, &carried) == 0 && gfid_equal(&carried, gfid);
}

/* Is there another directory with that gfid where the handle leads to? */
static int is_other_there(struct posix *posix, const gfid_t *gfid, const struct stat *st)
{
    char name[NAME_BYTES_MAX + 1];
    AUTO(desc) dir = NULL;
    struct stat theirs;
    gfid_t parent, carried;

    int ret = handle_place(posix, gfid, &parent, name);
    if (ret < 0) /* -ENOTDIR: it is a file's */
        return ret == -ENOTDIR ? 1 : ret == -ENOENT || ret == -EIO ? 0 : ret;
    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, &parent);
    if (!inode)
        return -ENOMEM;
    ret = dir_get(posix, inode, &dir);
    if (ret == 0) {
        struct object object = object_at(dir->fd, name);
        ret = object_stat(&object, &theirs);
        if (ret == 0 && !is_same(&theirs, st))
            ret = object_gfid(&object, &carried);
        if (ret == 0)
            return !is_same(&theirs, st) && gfid_equal(&carried, gfid);
    }
    /* -EIO: handles that lead in a circle, after directories were moved by hand */
    bool is_nowhere = ret == -ENOENT || ret == -ESTALE || ret == -ENOTDIR || ret == -ENODATA ||
                      ret == -EIO;
    return is_nowhere ? 0 : ret;
}

int claim_is_false(struct posix *posix, const gfid_t *gfid, const struct claim *claim)
{
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, gfid);
    struct node *node = inode ? node_find(posix, inode) : NULL;

    if (!S_ISDIR(claim->st->st_mode))
        return is_other_file(posix, node, gfid, claim);
    if (gfid_is_root(gfid) || is_open_elsewhere(node, gfid, claim->st))
        return 1;
    if (handle_is_right(posix, gfid, claim->st, claim->parent, claim->name))
        return 0;
    return is_other_there(posix, gfid, claim->st);
}

/* --- a gfid of its own ------------------------------------------------------------------------ */
/* The one it had before the copying was done, which sets the label last; else what the client
 * offers, to all bricks that have such a copy; else a fresh one. */
static void pick_gfid(struct posix *posix, const struct claim *claim, const gfid_t *gfid,
                      gfid_t *ret_own)
{
    bool may_have_one = S_ISDIR(claim->st->st_mode) || claim->st->st_nlink > 1;

    if (may_have_one && node_find_kept(posix, claim->st, gfid, ret_own))
        return;
    if (!offers(claim, ret_own) || gfid_equal(ret_own, gfid))
        gfid_generate(ret_own);
}

static bool is_free(struct posix *posix, const gfid_t *gfid, const struct claim *claim)
{
    char path[HANDLE_PATH_SIZE];
    struct stat st;

    handle_path(gfid, path);
    return env_fstatat(posix->handle_fd, path, &st, AT_SYMLINK_NOFOLLOW) == -ENOENT ||
           handle_is_right(posix, gfid, claim->st, claim->parent, claim->name);
}

/* One line for a copied tree: what lies in a directory that was told of is not told. */
static void tell(struct posix *posix, const struct claim *claim, const gfid_t *old,
                 const gfid_t *own)
{
    char old_text[UUID_TEXT_SIZE], own_text[UUID_TEXT_SIZE];
    AUTO(inode) parent = inode_find(posix->xl->graph->inodes, claim->parent);
    struct node *above = parent ? node_find(posix, parent) : NULL;
    AUTO_FREE char *path = NULL;

    if (S_ISDIR(claim->st->st_mode)) {
        AUTO(inode) inode = inode_get(posix->xl->graph->inodes, own);
        struct node *node = inode ? node_get(posix, inode) : NULL;
        if (node) {
            node->is_copy = true;
            node_keep(posix, node);
        }
    }
    if (above && above->is_copy)
        return;
    if (dir_path(posix, claim->parent, &path) < 0)
        path = NULL;
    log_warn(posix->xl, 0,
             "%s%s%s%s was copied inside the brick, with the gfid %s of its original: it now has "
             "the new gfid %s%s. Copy through a mount instead",
             posix->root_path, path ? path : "/...", path && !path[1] ? "" : "/", claim->name,
             gfid_format(old, old_text), gfid_format(own, own_text),
             S_ISDIR(claim->st->st_mode) ? ", and its contents will get new ones too" : "");
}

static int make_handle(struct posix *posix, const struct claim *claim, const gfid_t *gfid)
{
    posix->heals++;
    return S_ISDIR(claim->st->st_mode)
               ? handle_link_dir(posix, gfid, claim->parent, claim->name)
               : handle_link_file(posix, gfid, claim->object);
}

/* The label first: a name without a handle gets one at its next look-up. */
static int give_own(struct posix *posix, const struct claim *claim, gfid_t *own, gfid_t *gfid)
{
    gfid_t old = *gfid;

    if (!is_free(posix, own, claim))
        gfid_generate(own); /* which nobody else can know: it needs no lock */
    int ret = object_setxattr(claim->object, XATTR_GFID, own, sizeof(*own), 0);
    if (ret < 0)
        return ret;
    *gfid = *own;
    if (!S_ISDIR(claim->st->st_mode)) {
        parents_forget(claim->object);
        gfid2path_add(posix, claim->object, claim->parent, claim->name);
        pgfid_add(posix, claim->object, claim->parent, 1);
    }
    tell(posix, claim, &old, own);
    return make_handle(posix, claim, own);
}

/* -EAGAIN: it has another gfid by now. */
static int settle(struct posix *posix, const struct claim *claim, gfid_t *gfid)
{
    gfid_t own, now;

    pick_gfid(posix, claim, gfid, &own);
    STRIPES_HELD held = inodes_lock(posix, gfid, &own);
    int ret = object_gfid(claim->object, &now);
    if (ret < 0)
        return ret;
    if (!gfid_equal(&now, gfid)) { /* another name of the same copy was faster */
        *gfid = now;
        return -EAGAIN;
    }
    ret = claim_is_false(posix, gfid, claim);
    if (ret < 0)
        return ret;
    ret = ret ? give_own(posix, claim, &own, gfid) : make_handle(posix, claim, gfid);
    return ret < 0 ? ret : 1;
}

int claim_settle(struct posix *posix, const struct claim *claim, gfid_t *gfid)
{
    int ret = -EAGAIN;

    for (int i = 0; i < SETTLE_TRIES_MAX && ret == -EAGAIN; i++) {
        AUTO(inode) inode = inode_get(posix->xl->graph->inodes, gfid);
        struct node *node = inode ? node_get(posix, inode) : NULL;
        if (!node)
            return -ENOMEM;
        if (claim_is_good(posix, node, gfid, claim))
            return i > 0;
        ret = settle(posix, claim, gfid);
    }
    return ret;
}
