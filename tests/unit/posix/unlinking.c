/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file or directory loses its last name just after an operation has found it. */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "support.h"

#define KEY "user.key"

static char handle[512], kept[512];
static _Atomic bool is_armed;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_env_fstatat(int dir, const char *path, struct stat *stat, int flags);
int __wrap_env_fstatat(int dir, const char *path, struct stat *stat, int flags);

int __wrap_env_fstatat(int dir, const char *path, struct stat *stat, int flags)
{
    const int ret = __real_env_fstatat(dir, path, stat, flags);

    if (ret == 0 && path[0] && strstr(handle, path) && atomic_exchange(&is_armed, false))
        check_equal(rename(handle, kept), 0);
    return ret;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Returns whether the reply has the xattr. */
static bool run(struct brick *brick, enum fop op, const void *args)
{
    union fop_reply reply;

    memset(&reply, 0, sizeof(reply));
    is_armed = true;
    check(fop_call(&brick->xl, &brick->call, op, args, &reply) >= 0);
    check_equal(rename(kept, handle), 0);
    const bool has_key = dict_get(op == FOP_GETXATTR ? reply.getxattr.dict
                                                     : *fop_reply_xdata(op, &reply),
                                  KEY) != NULL;
    fop_reply_fini(op, &reply);
    return has_key;
}

static void operations_follow_the_file(void)
{
    BRICK(brick);
    static const uint8_t one[4] = { 0, 0, 0, 1 };
    char gfid[UUID_TEXT_SIZE];
    struct dict *value = dict_new(), *durable = dict_new();
    struct fd *fd = NULL;
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, S_IFREG | 0644, &fd, &stat), 0);
    struct inode *inode = inode_of(&brick, &stat);
    struct fd *second = fd_new(inode, O_RDWR, 1);
    gfid_format(&stat.gfid, gfid);
    snprintf(handle, sizeof(handle), "%s/.glusterfs/%.2s/%.2s/%s", brick.path, gfid, gfid + 2,
             gfid);
    snprintf(kept, sizeof(kept), "%s/.glusterfs/unlink/%s", brick.path, gfid);
    check_equal(dict_set_bytes(value, KEY, one, sizeof(one)), 0);
    check_equal(dict_set_int(durable, DURABLE_KEY, 1), 0);

    run(&brick, FOP_SETXATTR, &(struct setxattr_args){ .inode = inode, .dict = value });
    run(&brick, FOP_XATTROP,
        &(struct xattrop_args){ .inode = inode, .dict = value, .xdata = durable });
    check(strcmp(disk_xattr(&brick, "f", KEY), "00000002") == 0);
    check(run(&brick, FOP_STAT, &(struct stat_args){ .inode = inode, .xdata = value }));
    check(run(&brick, FOP_GETXATTR, &(struct getxattr_args){ .inode = inode, .name = KEY }));
    check(run(&brick, FOP_GETXATTR, &(struct getxattr_args){ .inode = inode }));
    run(&brick, FOP_REMOVEXATTR, &(struct removexattr_args){ .inode = inode, .name = KEY });
    check(!disk_xattr(&brick, "f", KEY));
    run(&brick, FOP_SETATTR,
        &(struct setattr_args){
            .inode = inode, .stat = stat, .valid = VALID_MODE | VALID_UID | VALID_MTIME });
    run(&brick, FOP_ACCESS, &(struct access_args){ .inode = inode, .mask = R_OK });
    run(&brick, FOP_OPEN, &(struct open_args){ .inode = inode, .fd = second, .flags = O_RDWR });

    fd_unref(second);
    fd_unref(fd);
    inode_unref(inode);
    dict_unref(value);
    dict_unref(durable);
    brick_end(&brick);
}

static void a_removed_directory_takes_no_file(void)
{
    BRICK(brick);
    char path[512];
    struct iatt stat;

    check_equal(do_mkdir(&brick, brick.root, "d", 0755, &stat), 0);
    struct inode *dir = inode_of(&brick, &stat);
    check_equal(do_mknod(&brick, dir, "f", S_IFREG | 0644, &stat), 0);
    check_equal(do_unlink(&brick, dir, "f"), 0);
    snprintf(path, sizeof(path), "%s/d", brick.path);
    check_equal(rmdir(path), 0); /* the brick still has it open */

    check_equal(do_mknod(&brick, dir, "f", S_IFREG | 0644, &stat), -ENOENT);
    check_equal(do_create(&brick, dir, "f", O_RDWR, S_IFREG | 0644, NULL, &stat), -ENOENT);
    inode_unref(dir);
    brick_stop(&brick);
    brick_remove(&brick);
}

static int unlink_unlocked(struct brick *brick, const char *name, uint64_t second)
{
    AUTO(dict) xdata = dict_new();
    struct unlink_reply out = {};

    brick->call.ctime_sec = second;
    check_equal(dict_set_bytes(xdata, PARENT_LAYOUT_KEY, "layout", 6), 0);
    const int ret = fop_unlink(&brick->xl, &brick->call,
                               &(struct unlink_args){ brick->root, name, .xdata = xdata }, &out);
    unlink_reply_fini(&out);
    return ret;
}

/* The mark reaches the bricks of a set at different times, and must not decide alone. */
static void a_name_that_is_being_replaced_needs_its_lock_before_and_after_the_mark(void)
{
    static const char *const names[] = { "loser", "winner", "plain", "other" };
    const uint64_t second = 0x6fffffff;
    struct iatt stat;
    BRICK(brick);

    check_equal(setxattr(brick.path, "trusted.glusterfs.dht", "layout", 6, 0), 0);
    brick.call.ctime_sec = second;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        check_equal(do_mknod(&brick, brick.root, names[i], S_IFREG | 0644, &stat), 0);
    check_equal(do_mknod(&brick, brick.root, "linkto", LINKTO_MODE, &stat), 0);
    check_equal(do_rename(&brick, brick.root, "loser", brick.root, "loser", &stat), 0);
    check_equal(do_rename(&brick, brick.root, "winner", brick.root, "linkto", &stat), 0);
    check_equal(do_rename(&brick, brick.root, "plain", brick.root, "other", &stat), 0);

    check_equal(unlink_unlocked(&brick, "other", second), 0);
    check_equal(unlink_unlocked(&brick, "loser", second - 2), -EBUSY);
    check_equal(unlink_unlocked(&brick, "linkto", second + 2), -EBUSY);
    check_equal(unlink_unlocked(&brick, "linkto", second + 3), 0);
    check_equal(do_unlink(&brick, brick.root, "loser"), 0);
    brick_end(&brick);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(operations_follow_the_file, ALL),
        FIBER_CASE(a_removed_directory_takes_no_file, ALL),
        FIBER_CASE(a_name_that_is_being_replaced_needs_its_lock_before_and_after_the_mark, ALL),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
