/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Built from MKNOD and two RENAMEs, so that bricks need not know it. The kernel holds both
 * directories' locks, which makes it atomic for this mount; other mounts can see the steps. The
 * whiteout is created first because that step can fail for lack of space. */
#include "xlators/mount/fuse/names/whiteout.h"

#include <errno.h>
#include <stdio.h>

#include "fop/rename_flags.h"

#define TEMPORARY_PREFIX ".whiteout."

static int whiteout_create(struct request *req, struct inode *parent, const char *name)
{
    AUTO(dict) xdata = gfid_request();
    if (!xdata)
        return -ENOMEM;
    struct mknod_args args = { .parent = parent, .name = name, .mode = S_IFCHR, .xdata = xdata };
    struct mknod_reply out = {};
    int ret = fop_mknod(fuse_child(req->fuse), &req->call, &args, &out);

    mknod_reply_fini(&out);
    return ret;
}

static void whiteout_remove(struct request *req, struct inode *parent, const char *name)
{
    struct unlink_args args = { .parent = parent, .name = name };
    struct unlink_reply out = {};
    int ret = fop_unlink(fuse_child(req->fuse), &req->call, &args, &out);

    unlink_reply_fini(&out);
    if (ret < 0)
        log_warn(req->fuse->xl, ret, "cannot remove %s after a failed rename", name);
}

static int entry_move(struct request *req, const struct rename_args *args)
{
    struct rename_reply out = {};
    int ret = fop_rename(fuse_child(req->fuse), &req->call, args, &out);

    rename_reply_fini(&out);
    return ret;
}

/* overlayfs tests for whiteouts when it is mounted, and takes RENAME_EXCHANGE for granted. Where
 * that is missing it must be refused now, not at the first removal of a directory. `unused` has a
 * source that does not exist, so nothing moves. */
static int exchange_check(struct request *req, struct rename_args unused)
{
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_int(xdata, RENAME_FLAGS_KEY, RENAME_EXCHANGE) < 0)
        return -ENOMEM;
    unused.xdata = xdata;
    return entry_move(req, &unused) == -EINVAL ? -EINVAL : 0;
}

int whiteout_rename(struct request *req, const struct rename_args *args)
{
    char name[sizeof(TEMPORARY_PREFIX) + UUID_TEXT_SIZE], text[UUID_TEXT_SIZE];
    const struct rename_args into_place = {
        .oldparent = args->oldparent,
        .oldname = name,
        .newparent = args->oldparent,
        .newname = args->oldname,
    };
    gfid_t unique;

    gfid_generate(&unique);
    snprintf(name, sizeof(name), TEMPORARY_PREFIX "%s", gfid_format(&unique, text));
    int ret = exchange_check(req, into_place);
    if (ret == 0)
        ret = whiteout_create(req, args->oldparent, name);
    if (ret < 0)
        return ret;
    ret = entry_move(req, args);
    if (ret >= 0)
        ret = entry_move(req, &into_place);
    if (ret < 0)
        whiteout_remove(req, args->oldparent, name);
    return ret;
}
