/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick promises of single operations, and what its tree looks like after them. */
#include "support.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <signal.h>
#include <spawn.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "fop/fragments.h"
#include "xlators/storage/posix/node.h"
#include "xlators/storage/posix/posix.h"

static void a_file_is_written_and_read_again(void)
{
    BRICK(brick);
    struct iatt stat, again;
    AUTO(fd) fd = NULL;
    char bytes[32] = "";

    check_equal(do_create(&brick, brick.root, "f1", O_RDWR | O_EXCL, 0100640, &fd, &stat), 0);
    check_equal(stat.mode, 0100640);
    check_equal(stat.nlink, 1);
    check_equal(do_write(&brick, fd, "hello", 5, 0), 5);
    check_equal(do_read(&brick, fd, bytes, sizeof(bytes), 0), 5);
    check(strcmp(bytes, "hello") == 0);
    check_equal(do_lookup(&brick, brick.root, "f1", &again), 0);
    check(gfid_equal(&stat.gfid, &again.gfid));
    check_equal(again.size, 5);
    check_equal(again.nlink, 1);
    check_equal(do_lookup_gfid(&brick, &stat.gfid, &again), 0);
    check_equal(again.size, 5);
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static void names_are_noted_as_the_specification_says(void)
{
    BRICK(brick);
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f1", O_RDWR, 0100644, NULL, &stat), 0);
    check_equal(do_symlink(&brick, brick.root, "sl", "target", &stat), 0);
    check_equal(stat.nlink, 1);
    check_equal(do_mknod(&brick, brick.root, "pipe", S_IFIFO | 0600, &stat), 0);
    check_equal(stat.nlink, 1);
    check_equal(stat.mode, S_IFIFO | 0600);
    check(disk_xattr(&brick, "f1", "trusted.gfid2path.5b24eafb4345038c"));
    check(disk_xattr(&brick, "sl", "trusted.gfid2path.af08f9354878dd7c"));
    check(disk_xattr(&brick, "pipe", "trusted.gfid2path.64cf4d7077bbd6ec"));
    check_equal(do_rename(&brick, brick.root, "f1", brick.root, "f1renamed", &stat), 0);
    check(disk_xattr(&brick, "f1renamed", "trusted.gfid2path.20aafef705307028"));
    check(!disk_xattr(&brick, "f1renamed", "trusted.gfid2path.5b24eafb4345038c"));
    brick_end(&brick);
}

static void directories_nest_move_and_are_found_by_gfid(void)
{
    BRICK(brick);
    struct iatt a, b, c, stat;

    check_equal(do_mkdir(&brick, brick.root, "a", 0755, &a), 0);
    AUTO(inode) dir_a = inode_of(&brick, &a);
    check_equal(do_mkdir(&brick, dir_a, "b", 0755, &b), 0);
    AUTO(inode) dir_b = inode_of(&brick, &b);
    check_equal(do_mkdir(&brick, dir_b, "c", 0755, &c), 0);
    check_equal(do_create(&brick, dir_b, "f", O_RDWR, 0100644, NULL, &stat), 0);
    check_equal(do_rename(&brick, dir_a, "b", brick.root, "moved", &stat), 0);
    check(gfid_equal(&stat.gfid, &b.gfid));
    check_equal(do_lookup_gfid(&brick, &c.gfid, &stat), 0);
    check_equal(do_lookup(&brick, dir_b, "f", &stat), 0);
    check_equal(do_lookup(&brick, dir_a, "b", &stat), -ENOENT);
    check_equal(do_rmdir(&brick, brick.root, "moved", 0), -ENOTEMPTY);
    check_equal(do_rmdir(&brick, brick.root, "a", 0), 0);
    check_equal(do_lookup_gfid(&brick, &a.gfid, &stat), -ENOENT);
    inode_unref(TAKE(dir_a));
    inode_unref(TAKE(dir_b));
    brick_end(&brick);
}

static void a_directory_is_found_by_its_handles_after_a_restart(void)
{
    BRICK(brick);
    char name[256];
    struct iatt stat, last;

    memset(name, 'n', 255);
    name[255] = '\0';
    struct inode *dir = inode_ref(brick.root);
    for (int depth = 0; depth < 60; depth++) {
        check_equal(do_mkdir(&brick, dir, name, 0755, &last), 0);
        inode_unref(dir);
        dir = inode_of(&brick, &last);
    }
    inode_unref(dir);
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_lookup_gfid(&brick, &last.gfid, &stat), 0);
    check_equal(stat.mode, 0040755);
    dir = inode_of(&brick, &last);
    check_equal(do_create(&brick, dir, "deep", O_RDWR, 0100600, NULL, &stat), 0);
    inode_unref(dir);
    brick_stop(&brick);
    brick_remove(&brick); /* too deep for the judge's paths */
}

static void an_unlinked_open_file_lives_until_it_is_closed(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    AUTO(fd) anonymous = NULL;
    struct iatt stat;
    char bytes[8] = "", text[UUID_TEXT_SIZE], path[128];

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(do_write(&brick, fd, "data", 4, 0), 4);
    check_equal(do_unlink(&brick, brick.root, "f"), 0);
    snprintf(path, sizeof(path), ".glusterfs/unlink/%s", gfid_format(&stat.gfid, text));
    check(disk_exists(&brick, path));
    check_equal(do_lookup(&brick, brick.root, "f", &stat), -ENOENT);
    check_equal(do_lookup_gfid(&brick, &inode->gfid, &stat), -ENOENT);
    check_equal(do_stat(&brick, inode, &stat), 0);
    check_equal(stat.nlink, 0);
    check_equal(do_read(&brick, fd, bytes, 4, 0), 4);
    anonymous = fd_anonymous(inode);
    check_equal(do_read(&brick, anonymous, bytes, 4, 0), 4);
    check_equal(do_link(&brick, inode, brick.root, "again", &stat), -ENOENT);
    fd_unref(TAKE(anonymous));
    fd_unref(TAKE(fd));
    check(!disk_exists(&brick, path));
    check_equal(do_stat(&brick, inode, &stat), -ESTALE);
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void read_back(struct brick *brick, const gfid_t *gfid, const char *expected)
{
    AUTO(inode) inode = inode_get(brick->graph.inodes, gfid);
    AUTO(fd) fd = NULL;
    char bytes[64] = "";

    check_equal(do_open(brick, inode, O_RDWR, &fd), 0);
    check_equal(do_read(brick, fd, bytes, sizeof(bytes), 0), strlen(expected));
    check(strcmp(bytes, expected) == 0);
}

static void an_unlinked_open_file_outlives_the_brick(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    check_equal(do_write(&brick, fd, "data", 4, 0), 4);
    check_equal(do_unlink(&brick, brick.root, "f"), 0);
    leave_open(&brick, TAKE(fd));
    for (int turn = 0; turn < 2; turn++) { /* and another restart, before its client is back */
        brick_stop(&brick);
        check_equal(brick_start(&brick, NULL), 0);
    }
    read_back(&brick, &stat.gfid, "data");
    read_back(&brick, &stat.gfid, "data"); /* a second client had it open, too, and is slower */
    env_sleep(31 * NS_PER_S);
    AUTO(inode) inode = inode_get(brick.graph.inodes, &stat.gfid);
    check_equal(do_open(&brick, inode, O_RDWR, &fd), -ESTALE);
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void whoever_is_back_in_time_keeps_the_file(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;
    char text[UUID_TEXT_SIZE], path[128], byte;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    check_equal(do_write(&brick, fd, "data", 4, 0), 4);
    leave_open(&brick, TAKE(fd));
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_unlink(&brick, brick.root, "f"), 0); /* by one that came back earlier */
    AUTO(inode) inode = inode_get(brick.graph.inodes, &stat.gfid);
    check_equal(do_open(&brick, inode, O_RDWR, &fd), 0);
    env_sleep(31 * NS_PER_S);
    check_equal(do_read(&brick, fd, &byte, 1, 0), 1);
    check_equal(do_stat(&brick, inode, &stat), 0);
    check_equal(stat.nlink, 0);
    snprintf(path, sizeof(path), ".glusterfs/unlink/%s", gfid_format(&inode->gfid, text));
    check(disk_exists(&brick, path));
    fd_unref(TAKE(fd));
    check(!disk_exists(&brick, path)); /* the grace is over: the last close ends it */
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void a_brick_that_nobody_used_needs_no_grace(void)
{
    BRICK(brick);
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_unlink(&brick, brick.root, "f"), 0);
    brick_end(&brick); /* nothing is left in unlink/ */
}

static void an_append_is_done_once(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR | O_APPEND, 0100600, &fd, &stat), 0);
    check_equal(do_append(&brick, fd, "one ", 4, 1, 1), 4);
    check_equal(do_append(&brick, fd, "two ", 4, 2, 1), 4);
    check_equal(do_append(&brick, fd, "one ", 4, 1, 1), 4);
    check_equal(do_append(&brick, fd, "two ", 4, 2, 1), 4);
    check_equal(do_write(&brick, fd, "no id ", 6, 0), 6);
    read_back(&brick, &stat.gfid, "one two no id ");
    leave_open(&brick, TAKE(fd));
    brick_stop(&brick);

    check_equal(brick_start(&brick, NULL), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(do_open(&brick, inode, O_RDWR, &fd), 0); /* O_APPEND came by fcntl(2), later */
    check_equal(do_append(&brick, fd, "two ", 4, 2, 2), 4);
    check_equal(do_append(&brick, fd, "three", 5, 3, 2), 5);
    read_back(&brick, &stat.gfid, "one two no id three");
    fd_unref(TAKE(fd));
    AUTO(fd) other = NULL;
    check_equal(do_create(&brick, brick.root, "g", O_RDWR, 0100600, &other, &stat), 0);
    check_equal(do_append(&brick, other, "three", 5, 3, 2), -EINVAL); /* one id, two files */
    fd_unref(TAKE(other));
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void two_that_serve_one_directory_know_it(void)
{
    static const char seal[] = ".glusterfs/unlink/mortar-appends";
    BRICK(brick);
    struct brick other = {};
    AUTO(fd) fd = NULL;
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR | O_APPEND, 0100600, &fd, &stat), 0);
    check_equal(do_append(&brick, fd, "one ", 4, 1, 1), 4);
    fd_unref(TAKE(fd));
    strcpy(other.path, brick.path);
    check_equal(brick_start(&other, NULL), 0);
    check(disk_exists(&brick, seal));
    AUTO(inode) inode = inode_of(&other, &stat);
    check_equal(do_open(&other, inode, O_RDWR | O_APPEND, &fd), 0);
    check_equal(do_append(&other, fd, "two ", 4, 2, 1), 4);
    check(!disk_exists(&brick, seal)); /* what the first one's journal says proves nothing now */
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0); /* and believes in it again */
    check(disk_exists(&brick, seal));
    check_equal(do_append(&other, fd, "and ", 4, 4, 1), 4);
    check(!disk_exists(&brick, seal));
    brick_stop(&brick);
    env_sleep(6 * NS_PER_S);
    check(disk_exists(&other, seal));
    check(disk_exists(&other, ".glusterfs/mortar/in-use"));
    check_equal(do_append(&other, fd, "three", 5, 3, 1), 5);
    leave_open(&other, TAKE(fd));
    inode_unref(TAKE(inode));
    brick_stop(&other);

    check_equal(brick_start(&brick, NULL), 0);
    inode = inode_of(&brick, &stat);
    check_equal(do_open(&brick, inode, O_RDWR | O_APPEND, &fd), 0);
    check_equal(do_append(&brick, fd, "three", 5, 3, 1), 5);
    read_back(&brick, &stat.gfid, "one two and three");
    fd_unref(TAKE(fd));
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void appends_of_silent_clients_are_forgotten_last(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR | O_APPEND, 0100600, &fd, &stat), 0);
    for (uint64_t i = 1; i <= 20000; i++) /* more than the journal has slots */
        check_equal(do_append(&brick, fd, "x", 1, i, i > 3 ? i - 3 : 1), 1);
    check_equal(do_append(&brick, fd, "x", 1, 19999, 19998), 1);
    for (uint64_t i = 1; i <= 20000; i++) /* a client that never says what it has answers to */
        check_equal(do_append(&brick, fd, "x", 1, 30000 + i, 0), 1);
    check_equal(do_append(&brick, fd, "x", 1, 49900, 0), 1);
    check_equal(do_stat(&brick, fd->inode, &stat), 0);
    check_equal(stat.size, 40000);
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static void links_count_and_the_last_one_ends_the_file(void)
{
    BRICK(brick);
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "a", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(do_link(&brick, inode, brick.root, "b", &stat), 0);
    check_equal(stat.nlink, 2);
    check_equal(do_link(&brick, inode, brick.root, "b", &stat), -EEXIST);
    check_equal(do_rename(&brick, brick.root, "a", brick.root, "b", &stat), 0);
    check_equal(stat.nlink, 2); /* two names of one file: nothing happens */
    check_equal(do_create(&brick, brick.root, "c", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(do_rename(&brick, brick.root, "c", brick.root, "b", &stat), 0);
    check_equal(do_stat(&brick, inode, &stat), 0);
    check_equal(stat.nlink, 1); /* told at once */
    check_equal(do_unlink(&brick, brick.root, "a"), 0);
    check_equal(do_stat(&brick, inode, &stat), -ESTALE);
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void hard_links_end_at_the_limit(void)
{
    struct brick brick;
    const char *const options[] = { "max-hardlinks", "3", NULL };
    struct iatt stat;

    brick_new(&brick);
    check_equal(brick_start(&brick, options), 0);
    check_equal(do_create(&brick, brick.root, "a", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(do_link(&brick, inode, brick.root, "b", &stat), 0);
    check_equal(do_link(&brick, inode, brick.root, "c", &stat), 0);
    check_equal(do_link(&brick, inode, brick.root, "d", &stat), -EMLINK);
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void many_links_outgrow_what_can_be_noted(void)
{
    BRICK(brick);
    struct iatt stat;
    char name[64];

    check_equal(do_create(&brick, brick.root, "first", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    for (int i = 0; i < 98; i++) {
        snprintf(name, sizeof(name), "one-more-name-of-the-same-file-%d", i);
        check_equal(do_link(&brick, inode, brick.root, name, &stat), 0);
    }
    check_equal(stat.nlink, 99);
    for (int i = 0; i < 98; i++) {
        snprintf(name, sizeof(name), "one-more-name-of-the-same-file-%d", i);
        check_equal(do_unlink(&brick, brick.root, name), 0);
    }
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void creations_need_a_gfid(void)
{
    BRICK(brick);
    AUTO(fd) fd = fd_new(NULL, O_RDWR, 1);
    struct mkdir_args mkdir_in = { .parent = brick.root, .mode = 0755, .name = "d" };
    struct create_args create_in = { .parent = brick.root, .mode = 0644, .name = "f", .fd = fd };
    struct mkdir_reply mkdir_out = {};
    struct create_reply create_out = {};

    check_equal(fop_mkdir(&brick.xl, &brick.call, &mkdir_in, &mkdir_out), -EINVAL);
    check_equal(fop_create(&brick.xl, &brick.call, &create_in, &create_out), -EINVAL);
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static int mkdir_as(struct brick *brick, const char *name, const gfid_t *gfid)
{
    AUTO(dict) xdata = dict_new();
    const struct mkdir_args in = { .parent = brick->root, .mode = 0755, .name = name,
                                   .xdata = xdata };
    struct mkdir_reply out = {};

    check_equal(dict_set_gfid(xdata, "gfid-req", gfid), 0);
    int ret = fop_mkdir(&brick->xl, &brick->call, &in, &out);
    mkdir_reply_fini(&out);
    return ret;
}

/* A client that did not hear of its mkdir asks again, and somebody has moved what it made. */
static void a_living_directory_keeps_its_gfid(void)
{
    BRICK(brick);
    struct iatt dir, stat;

    check_equal(do_mkdir(&brick, brick.root, "job", 0755, &dir), 0);
    check_equal(do_rename(&brick, brick.root, "job", brick.root, "moved", &stat), 0);
    check_equal(mkdir_as(&brick, "job", &dir.gfid), -EEXIST);
    check_equal(do_lookup(&brick, brick.root, "job", &stat), -ENOENT);
    check_equal(do_rmdir(&brick, brick.root, "moved", 0), 0);
    check_equal(mkdir_as(&brick, "job", &dir.gfid), 0);
    check_equal(mkdir_as(&brick, "false", &gfid_root), -EINVAL);
    brick_end(&brick);
}

static int create_as(struct brick *brick, const char *name, const gfid_t *gfid)
{
    AUTO(dict) xdata = dict_new();
    AUTO(fd) fd = fd_new(NULL, O_RDWR, 1);
    const struct create_args in = { .parent = brick->root, .fd = fd, .flags = O_RDWR | O_EXCL,
                                    .mode = 0600, .name = name, .xdata = xdata };
    struct create_reply out = {};

    check_equal(dict_set_gfid(xdata, "gfid-req", gfid), 0);
    int ret = fop_create(&brick->xl, &brick->call, &in, &out);
    create_reply_fini(&out);
    return ret;
}

/* The same with a file that somebody has open, and has removed. */
static void a_nameless_file_keeps_its_gfid(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;
    char byte;

    check_equal(do_create(&brick, brick.root, "job", O_RDWR, 0100600, &fd, &stat), 0);
    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    check_equal(do_unlink(&brick, brick.root, "job"), 0);
    check_equal(create_as(&brick, "job", &stat.gfid), -EEXIST);
    check(!disk_exists(&brick, "job"));
    leave_open(&brick, TAKE(fd));
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(create_as(&brick, "job", &stat.gfid), -EEXIST); /* he may be back any moment */
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(do_open(&brick, inode, O_RDWR, &fd), 0);
    check_equal(do_read(&brick, fd, &byte, 1, 0), 1);
    env_sleep(31 * NS_PER_S);
    fd_unref(TAKE(fd));
    inode_unref(TAKE(inode));
    check_equal(create_as(&brick, "job", &stat.gfid), 0);
    brick_end(&brick);
}

static void the_handle_directory_is_out_of_reach(void)
{
    BRICK(brick);
    struct iatt stat;

    check_equal(do_lookup(&brick, brick.root, ".glusterfs", &stat), -EPERM);
    check_equal(do_mkdir(&brick, brick.root, ".glusterfs", 0755, &stat), -EPERM);
    check_equal(do_rmdir(&brick, brick.root, ".glusterfs", 0), -EPERM);
    check_equal(do_rename(&brick, brick.root, ".glusterfs", brick.root, "x", &stat), -EPERM);
    check_equal(do_lookup(&brick, brick.root, "a/b", &stat), -EPERM);
    check_equal(do_lookup(&brick, brick.root, "nothing", &stat), -ENOENT);
    brick_end(&brick);
}

static void permission_is_checked_and_owner_given_as_the_caller(void)
{
    BRICK(brick);
    struct iatt dir, stat;
    uint32_t groups[] = { 1000, 2000 };

    check_equal(do_mkdir(&brick, brick.root, "private", 0700, &dir), 0);
    AUTO(inode) private = inode_of(&brick, &dir);
    check_equal(do_mkdir(&brick, brick.root, "shared", 02770, &dir), 0);
    AUTO(inode) shared = inode_of(&brick, &dir);
    struct setattr_args own = { .inode = shared, .stat = { .gid = 2000 }, .valid = VALID_GID };
    struct setattr_reply owned = {};
    check_equal(fop_setattr(&brick.xl, &brick.call, &own, &owned), 0);
    own = (struct setattr_args){ .inode = shared, .stat = { .mode = 02770 }, .valid = VALID_MODE };
    check_equal(fop_setattr(&brick.xl, &brick.call, &own, &owned), 0);
    check_equal(do_create(&brick, shared, "secret", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(do_create(&brick, shared, "notice", O_RDWR, 0100644, NULL, &stat), 0);

    brick.call.uid = brick.call.gid = 1000;
    brick.call.groups = groups;
    brick.call.group_count = 2;
    check_equal(do_create(&brick, private, "f", O_RDWR, 0100600, NULL, &stat), -EACCES);
    check_equal(do_mkdir(&brick, private, "d", 0755, &stat), -EACCES);
    check_equal(do_symlink(&brick, private, "s", "x", &stat), -EACCES);
    check_equal(do_mknod(&brick, brick.root, "disk", S_IFBLK | 0666, &stat), -EPERM);
    check_equal(do_mknod(&brick, shared, "whiteout", S_IFCHR, &stat), 0);
    check_equal(do_create(&brick, shared, "secret", O_RDONLY, 0100600, NULL, &stat), -EACCES);
    check_equal(do_create(&brick, shared, "notice", O_RDONLY, 0100600, NULL, &stat), 0);
    check_equal(do_create(&brick, shared, "notice", O_RDWR, 0100600, NULL, &stat), -EACCES);
    check_equal(do_create(&brick, shared, "notice", O_TRUNC, 0100600, NULL, &stat), -EACCES);
    check_equal(do_create(&brick, shared, "f", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(stat.uid, 1000);
    check_equal(stat.gid, 2000); /* by the parent's setgid bit */
    check_equal(do_symlink(&brick, shared, "s", "x", &stat), 0);
    check_equal(stat.uid, 1000);
    check_equal(stat.gid, 2000);
    check_equal(do_mkdir(&brick, shared, "d", 0755, &stat), 0);
    check_equal(stat.gid, 2000);
    check_equal(stat.mode, 0042755);
    inode_unref(TAKE(private));
    inode_unref(TAKE(shared));
    brick_end(&brick);
}

static unsigned entries_of(struct brick *brick, struct inode *dir, uint32_t size, bool with_stats)
{
    AUTO(fd) fd = fd_new(dir, 0, 1);
    struct opendir_args open_in = { .inode = dir, .fd = fd };
    struct opendir_reply open_out = {};
    uint64_t offset = 0;
    unsigned count = 0;

    fd->is_dir = true;
    check_equal(fop_opendir(&brick->xl, &brick->call, &open_in, &open_out), 0);
    for (bool eof = false; !eof;) {
        struct readdirp_args in = { .fd = fd, .offset = offset, .size = size };
        struct readdirp_reply out = {};
        int ret = with_stats ? fop_readdirp(&brick->xl, &brick->call, &in, &out)
                             : fop_readdir(&brick->xl, &brick->call,
                                           (const struct readdir_args *)&in,
                                           (struct readdir_reply *)&out);
        check(ret >= 0);
        check_equal(ret, out.entries.count);
        for (struct dirent_entry *entry = out.entries.first; entry; entry = entry->next) {
            check(strcmp(entry->name, ".glusterfs") != 0);
            check(!with_stats || entry->stat->nlink > 0);
            offset = entry->off;
            count++;
        }
        eof = out.eof || ret == 0;
        readdirp_reply_fini(&out);
    }
    return count;
}

static struct fd *open_half_read(struct brick *brick, struct inode *dir)
{
    struct fd *fd = fd_new(dir, 0, 1);
    const struct opendir_args open_in = { .inode = dir, .fd = fd };
    const struct readdir_args in = { .fd = fd, .size = 1 };
    struct opendir_reply open_out = {};
    struct readdir_reply out = {};

    fd->is_dir = true;
    check_equal(fop_opendir(&brick->xl, &brick->call, &open_in, &open_out), 0);
    check_equal(fop_readdir(&brick->xl, &brick->call, &in, &out), 1);
    readdir_reply_fini(&out);
    return fd;
}

static void many_open_directories_take_little_memory(void)
{
    enum { OPEN = 1100 };
    BRICK(brick);
    struct posix *posix = brick.xl.state;
    struct fd *open[OPEN];
    struct iatt stat;
    char name[32];

    for (int i = 0; i < 10; i++) {
        snprintf(name, sizeof(name), "entry-%d", i);
        check_equal(do_create(&brick, brick.root, name, O_RDWR, 0100600, NULL, &stat), 0);
    }
    for (int i = 0; i < OPEN; i++)
        open[i] = open_half_read(&brick, brick.root);
    check(posix->listing_buffers > 1000 && posix->listing_buffers < OPEN);
    check_equal(entries_of(&brick, brick.root, 1, false), 12); /* and listings go on */
    for (int i = 0; i < OPEN; i++)
        fd_unref(open[i]);
    check_equal(posix->listing_buffers, 0);
    brick_end(&brick);
}

static int set_value(struct brick *brick, struct inode *inode, struct dict *dict)
{
    const struct setxattr_args in = { .inode = inode, .dict = dict };
    struct setxattr_reply out = {};

    int ret = fop_setxattr(&brick->xl, &brick->call, &in, &out);
    setxattr_reply_fini(&out);
    return ret;
}

static int operate_on_value(struct brick *brick, struct inode *inode, struct dict *dict)
{
    const struct xattrop_args in = { .inode = inode, .dict = dict };
    struct xattrop_reply out = {};

    int ret = fop_xattrop(&brick->xl, &brick->call, &in, &out);
    xattrop_reply_fini(&out);
    return ret;
}

static int make_with_value(struct brick *brick, const char *name, const uint8_t *value,
                           size_t bytes)
{
    gfid_t gfid;
    AUTO(dict) xdata = gfid_req(&gfid);
    const struct mknod_args in = { .parent = brick->root, .mode = S_IFREG | 0755, .name = name,
                                   .xdata = xdata };
    struct mknod_reply out = {};

    check_equal(dict_set_bytes(xdata, "security.capability", value, (uint32_t)bytes), 0);
    int ret = fop_mknod(&brick->xl, &brick->call, &in, &out);
    mknod_reply_fini(&out);
    return ret;
}

/* Who runs the file has them, be it on another host. */
static void capabilities_are_given_by_root_only(void)
{
    BRICK(brick);
    static const uint8_t setuid_ep[20] = { 1, 0, 0, 2, 0x80 }; /* cap_setuid+ep */
    AUTO(dict) dict = dict_new();
    struct iatt stat;

    check_equal(dict_set_bytes(dict, "security.capability", setuid_ep, sizeof(setuid_ep)), 0);
    check_equal(chmod(brick.path, 0777), 0);
    brick.call.uid = brick.call.gid = 1000;
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100755, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(set_value(&brick, inode, dict), -EPERM);
    check_equal(operate_on_value(&brick, inode, dict), -EPERM);
    check_equal(make_with_value(&brick, "g", setuid_ep, sizeof(setuid_ep)), -EPERM);
    check(!disk_exists(&brick, "g"));
    check(!disk_xattr(&brick, "f", "security.capability"));
    brick.call.uid = brick.call.gid = 0;
    check_equal(set_value(&brick, inode, dict), 0);
    check(disk_xattr(&brick, "f", "security.capability"));
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void listings_have_everything_once(void)
{
    BRICK(brick);
    struct iatt stat;
    char name[32];

    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof(name), "entry-%d", i);
        check_equal(i % 3 ? do_create(&brick, brick.root, name, O_RDWR, 0100600, NULL, &stat)
                          : do_mkdir(&brick, brick.root, name, 0700, &stat),
                    0);
    }
    check_equal(entries_of(&brick, brick.root, 4096, false), 302); /* with . and .. */
    check_equal(entries_of(&brick, brick.root, 4096, true), 302);
    check_equal(entries_of(&brick, brick.root, 1 << 20, true), 302);
    check_equal(entries_of(&brick, brick.root, 1, true), 302); /* one at a time */
    brick_end(&brick);
}

static void times_of_clients_are_kept_and_stored(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;

    brick.call.times = 31;
    brick.call.ctime_sec = 0x6b0e0e38;
    brick.call.ctime_nsec = 0x227f58f8;
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    check_equal(stat.mtime.sec, 0x6b0e0e38);
    check(strcmp(disk_xattr(&brick, "f", "trusted.glusterfs.mdata"),
                 "010000000000000000000000006b0e0e3800000000227f58f8"
                 "000000006b0e0e3800000000227f58f8000000006b0e0e3800000000227f58f8") == 0);
    brick.call.times = 3;
    brick.call.ctime_sec++;
    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    brick.call.ctime_sec -= 30; /* a clock that is a little behind does not bring it back */
    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    check_equal(do_lookup(&brick, brick.root, "f", &stat), 0);
    check_equal(stat.mtime.sec, 0x6b0e0e39);
    check_equal(stat.mtime.nsec, 0x227f58f9); /* and yet it changes */
    check_equal(stat.atime.sec, 0x6b0e0e38);
    fd_unref(TAKE(fd));
    brick_stop(&brick);
    check(strncmp(disk_xattr(&brick, "f", "trusted.glusterfs.mdata") + 18, "000000006b0e0e39", 16)
          == 0);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_lookup(&brick, brick.root, "f", &stat), 0);
    check_equal(stat.mtime.sec, 0x6b0e0e39);
    brick.call.times = 3;
    brick.call.ctime_sec = 0x6b0e0e39 - 31; /* one that is far behind changes the second */
    AUTO(inode) inode = inode_get(brick.root->table, &stat.gfid);
    check_equal(do_open(&brick, inode, O_RDWR, &fd), 0);
    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    check_equal(do_lookup(&brick, brick.root, "f", &stat), 0);
    check_equal(stat.mtime.sec, 0x6b0e0e39 - 31);
    check_equal(stat.ctime.sec, 0x6b0e0e39);
    fd_unref(TAKE(fd));
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static uint32_t fallocate_moves(struct brick *brick, struct fd *fd)
{
    const struct fallocate_args in = { .fd = fd, .size = 4096 };
    struct fallocate_reply out = {};

    brick->call.ctime_sec++;
    check_equal(fop_fallocate(&brick->xl, &brick->call, &in, &out), 0);
    uint64_t now = brick->call.ctime_sec;
    return ((uint64_t)out.poststat.mtime.sec == now ? TIMES_MTIME : 0) |
           ((uint64_t)out.poststat.ctime.sec == now ? TIMES_CTIME : 0);
}

static void a_change_moves_its_times_whatever_is_said(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    AUTO(fd) emptied = NULL;
    struct iatt stat;

    brick.call.times = 31;
    brick.call.ctime_sec = 0x6b0e0e38;
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    brick.call.times = 0;
    brick.call.ctime_sec++;
    check_equal(do_open(&brick, fd->inode, O_RDWR | O_TRUNC, &emptied), 0);
    check_equal(do_stat(&brick, fd->inode, &stat), 0);
    check_equal(stat.mtime.sec, 0x6b0e0e39);
    check_equal(stat.ctime.sec, 0x6b0e0e39);
    brick.call.times = TIMES_MTIME | TIMES_ATIME; /* as GlusterFS's clients */
    check_equal(fallocate_moves(&brick, fd), TIMES_MTIME | TIMES_CTIME);
    brick.call.times = 0;
    brick.call.pid = PID_SELF_HEAL;
    check_equal(fallocate_moves(&brick, fd), 0); /* it copies, and changes nothing */
    fd_unref(TAKE(emptied));
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

/* Kernels keep pages of a file for as long as its time stays. */
static void a_write_ends_a_time_that_is_yet_to_come(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;
    struct timespec now = env_wallclock();
    struct setattr_reply out = {};

    brick.call.times = TIMES_CTIME | TIMES_MTIME;
    brick.call.ctime_sec = (uint64_t)now.tv_sec;
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    const struct setattr_args in = { .inode = inode, .valid = VALID_MTIME,
                                     .stat = { .mtime = { now.tv_sec + 86400, 0 } } };
    check_equal(fop_setattr(&brick.xl, &brick.call, &in, &out), 0);
    check_equal(do_stat(&brick, inode, &stat), 0);
    check_equal(stat.mtime.sec, now.tv_sec + 86400);
    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    check_equal(do_stat(&brick, inode, &stat), 0);
    check_equal(stat.mtime.sec, now.tv_sec);
    inode_unref(TAKE(inode));
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static void counters_in_attributes_add_up(void)
{
    BRICK(brick);
    struct iatt stat;
    const uint8_t one[12] = { [3] = 1, [11] = 0xff };
    const uint8_t two[12] = { [3] = 2, [10] = 1, [11] = 0xfe };

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    for (int turn = 0; turn < 2; turn++) {
        AUTO(dict) dict = dict_new();
        check_equal(dict_set_bytes(dict, "trusted.afr.dirty", one, sizeof(one)), 0);
        struct xattrop_args in = { .inode = inode, .dict = dict };
        struct xattrop_reply out = {};
        check_equal(fop_xattrop(&brick.xl, &brick.call, &in, &out), 0);
        const struct dict_value *value = dict_get(out.dict, "trusted.afr.dirty");
        check(value && value->bytes == 12);
        check(memcmp(value->data, turn ? two : one, 12) == 0);
        xattrop_reply_fini(&out);
    }
    check(strcmp(disk_xattr(&brick, "f", "trusted.afr.dirty"), "0000000200000000000001fe") == 0);
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void marks_of_fragments_do_not_fall_below_zero(void)
{
    BRICK(brick);
    struct iatt stat;
    const uint8_t deltas[16] = { 0xff, 0xff, 0xff, [15] = 1 };
    AUTO(dict) dict = dict_new();
    struct xattrop_reply out = {};

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(dict_set_bytes(dict, "trusted.ec.dirty", deltas, sizeof(deltas)), 0);
    const struct xattrop_args in = { inode_of(&brick, &stat), XATTROP_ADD_64, dict, NULL };
    check_equal(fop_xattrop(&brick.xl, &brick.call, &in, &out), 0);
    check(strcmp(disk_xattr(&brick, "f", "trusted.ec.dirty"),
                 "00000000000000000000000000000001") == 0);
    xattrop_reply_fini(&out);
    inode_unref(in.inode);
    brick_end(&brick);
}

static void checksums_are_those_of_the_specification(void)
{
    struct brick brick;
    const char *const options[] = { "fips-mode-rchecksum", "on", NULL };
    AUTO(fd) fd = NULL;
    struct iatt stat;

    brick_new(&brick);
    check_equal(brick_start(&brick, options), 0);
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, &fd, &stat), 0);
    check_equal(do_write(&brick, fd, "0123\0\0\0\0" "89abcZ", 14, 0), 14);
    struct rchecksum_args in = { .fd = fd, .size = 14 };
    struct rchecksum_reply out = {};
    check_equal(fop_rchecksum(&brick.xl, &brick.call, &in, &out), 0);
    check_equal(out.weak, 266142391);
    check_equal(out.strong.bytes, 32);
    check(memcmp(out.strong.data, "\xc6\x47\x1e\xbc\xba\x14\xf2\x02\x34\x73", 10) == 0);
    check_equal(out.flags, 1);
    rchecksum_reply_fini(&out);
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static void a_removed_tree_goes_to_the_landfill_and_is_purged(void)
{
    struct brick brick;
    const char *const options[] = { "janitor-sleep-duration", "1", NULL };
    struct iatt a, b, stat;

    brick_new(&brick);
    check_equal(brick_start(&brick, options), 0);
    check_equal(do_mkdir(&brick, brick.root, "a", 0755, &a), 0);
    AUTO(inode) dir_a = inode_of(&brick, &a);
    check_equal(do_mkdir(&brick, dir_a, "b", 0755, &b), 0);
    AUTO(inode) dir_b = inode_of(&brick, &b);
    check_equal(do_create(&brick, dir_b, "f", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) file = inode_of(&brick, &stat);
    check_equal(do_link(&brick, file, brick.root, "kept", &stat), 0);
    check_equal(do_create(&brick, dir_a, "g", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(do_rmdir(&brick, brick.root, "a", 1), 0);
    check_equal(do_lookup(&brick, brick.root, "a", &stat), -ENOENT);
    env_sleep(4 * NS_PER_S);
    inode_unref(TAKE(dir_a));
    inode_unref(TAKE(dir_b));
    inode_unref(TAKE(file));
    check_equal(do_lookup(&brick, brick.root, "kept", &stat), 0);
    check_equal(stat.nlink, 1);
    char text[UUID_TEXT_SIZE], path[128];
    snprintf(path, sizeof(path), ".glusterfs/landfill/%s", gfid_format(&a.gfid, text));
    check(!disk_exists(&brick, path));
    brick_end(&brick);
}

static void wrong_directories_are_refused(void)
{
    struct brick brick;
    const char *const id[] = { "volume-id", "3a3a3a3a-1111-2222-3333-444455556666", NULL };

    brick_new(&brick);
    check_equal(brick_start(&brick, id), -ENODATA);
    brick_stop(&brick);
    check_equal(setxattr(brick.path, "trusted.glusterfs.volume-id", "0123456789abcdef", 16, 0), 0);
    check_equal(brick_start(&brick, id), -EINVAL);
    brick_stop(&brick);
    check_equal(setxattr(brick.path, "trusted.gfid", "0123456789abcdef", 16, 0), 0);
    check_equal(brick_start(&brick, NULL), -EINVAL);
    brick_stop(&brick);
    brick_remove(&brick);
    check_equal(brick_start(&brick, NULL), -ENOENT);
    brick_stop(&brick);
    FILE *file = fopen(brick.path, "w");
    fclose(file);
    check_equal(brick_start(&brick, NULL), -ENOTDIR);
    brick_stop(&brick);
    check_equal(remove(brick.path), 0);
}

static void in_brick(const struct brick *brick, const char *name, char path[512])
{
    snprintf(path, 512, "%s/%s", brick->path, name);
}

/* For its first seconds. The simulator's clock is years ahead. */
static void what_a_dead_brick_was_making_counts_as_absent(void)
{
    BRICK(brick);
    struct iatt stat;
    char path[512];

    check_equal(do_mkdir(&brick, brick.root, "parent", 0755, &stat), 0);
    brick_stop(&brick);
    in_brick(&brick, "d", path);
    check_equal(mkdir(path, 0755), 0);
    in_brick(&brick, "parent/left", path);
    check_equal(mkdir(path, 0755), 0);
    in_brick(&brick, ".glusterfs/mortar/in-use", path); /* as if it had died */
    close(open(path, O_CREAT | O_WRONLY, 0600));
    env_sleep(50 * NS_PER_MS);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_lookup(&brick, brick.root, "d", &stat), -ENOENT);
    check_equal(do_mkdir(&brick, brick.root, "d", 0700, &stat), 0);
    check_equal(stat.mode, 0040700);
    AUTO(inode) dir = NULL;
    check_equal(do_lookup(&brick, brick.root, "parent", &stat), 0);
    dir = inode_of(&brick, &stat);
    check_equal(do_rmdir(&brick, brick.root, "parent", 0), 0); /* "left" does not hold it */
    inode_unref(TAKE(dir));
    brick_end(&brick);
}

static void what_was_put_there_by_hand_is_there_at_once(void)
{
    BRICK(brick);
    struct iatt stat;
    char path[512];

    brick_stop(&brick);
    in_brick(&brick, "shared", path);
    check_equal(mkdir(path, 02770), 0);
    check_equal(chmod(path, 02770), 0);
    in_brick(&brick, "secret", path);
    close(open(path, O_CREAT | O_WRONLY, 0600));
    env_sleep(50 * NS_PER_MS);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_mkdir(&brick, brick.root, "shared", 0755, &stat), -EEXIST);
    check_equal(do_lookup(&brick, brick.root, "shared", &stat), 0);
    check_equal(stat.mode, 0042770);
    check_equal(do_lookup(&brick, brick.root, "secret", &stat), 0);
    check_equal(stat.mode, 0100600);
    in_brick(&brick, "f", path);
    FILE *file = fopen(path, "w");
    check(file && fputs("text", file) > 0 && fclose(file) == 0);
    in_brick(&brick, "empty", path);
    close(open(path, O_CREAT | O_WRONLY, 0640));
    in_brick(&brick, "d", path);
    check_equal(mkdir(path, 0711), 0);
    in_brick(&brick, "d/in it", path);
    check_equal(mkdir(path, 0755), 0);
    check_equal(do_mkdir(&brick, brick.root, "empty", 0700, &stat), -EEXIST);
    check_equal(do_create(&brick, brick.root, "empty", O_RDWR | O_EXCL, 0100600, NULL, &stat),
                -EEXIST);
    check_equal(do_create(&brick, brick.root, "empty", O_RDWR, 0100600, NULL, &stat), -ESTALE);
    check_equal(do_rmdir(&brick, brick.root, "d", 0), -ENOTEMPTY);
    check_equal(do_lookup(&brick, brick.root, "f", &stat), 0);
    check_equal(stat.size, 4);
    check_equal(stat.nlink, 1);
    check_equal(do_lookup(&brick, brick.root, "empty", &stat), 0);
    check_equal(stat.mode, 0100640);
    check_equal(do_create(&brick, brick.root, "empty", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(do_lookup(&brick, brick.root, "d", &stat), 0);
    check_equal(stat.mode, 0040711);
    AUTO(inode) dir = inode_of(&brick, &stat);
    check_equal(do_lookup(&brick, dir, "in it", &stat), 0);
    inode_unref(TAKE(dir));
    brick_end(&brick);
}

static void what_is_no_gfid_gives_way_to_one(void)
{
    static const char *const names[] = { "short", "zero" };
    BRICK(brick);
    struct iatt stat;
    char path[512];

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        in_brick(&brick, names[i], path);
        close(open(path, O_CREAT | O_WRONLY, 0600));
        check_equal(setxattr(path, "trusted.gfid", (char[16]){}, i ? 16 : 5, 0), 0);
        check_equal(do_lookup(&brick, brick.root, names[i], &stat), 0);
        check_equal(do_lookup_gfid(&brick, &stat.gfid, &stat), 0);
    }
    brick_end(&brick);
}

static void a_lost_handle_is_made_anew(void)
{
    BRICK(brick);
    struct iatt file, dir, stat;
    char path[512], text[UUID_TEXT_SIZE];

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &file), 0);
    check_equal(do_mkdir(&brick, brick.root, "d", 0755, &dir), 0);
    brick_stop(&brick);
    for (int i = 0; i < 2; i++) {
        const gfid_t *gfid = i ? &dir.gfid : &file.gfid;
        snprintf(path, sizeof(path), "%s/.glusterfs/%02x/%02x/%s", brick.path, gfid->bytes[0],
                 gfid->bytes[1], gfid_format(gfid, text));
        check_equal(unlink(path), 0);
    }
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_lookup_gfid(&brick, &file.gfid, &stat), -ENOENT);
    check_equal(do_lookup(&brick, brick.root, "f", &stat), 0);
    check_equal(do_lookup(&brick, brick.root, "d", &stat), 0);
    check_equal(do_lookup_gfid(&brick, &file.gfid, &stat), 0);
    check_equal(do_lookup_gfid(&brick, &dir.gfid, &stat), 0);
    brick_end(&brick);
}

static void a_handle_that_leads_to_a_file_is_stale(void)
{
    BRICK(brick);
    struct iatt dir, stat;
    char path[512];

    check_equal(do_mkdir(&brick, brick.root, "d", 0755, &dir), 0);
    brick_stop(&brick);
    snprintf(path, sizeof(path), "%s/d", brick.path);
    check_equal(rmdir(path), 0);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_create(&brick, brick.root, "d", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(do_lookup_gfid(&brick, &dir.gfid, &stat), -ENOENT);
    brick_end(&brick);
}

static void a_new_directory_gets_its_handle_at_the_start(void)
{
    BRICK(brick);
    struct iatt dir, stat;
    char handle[512], aside[512], text[UUID_TEXT_SIZE];

    check_equal(do_mkdir(&brick, brick.root, "d", 0755, &dir), 0);
    brick_stop(&brick);
    snprintf(handle, sizeof(handle), "%s/.glusterfs/%02x/%02x/%s", brick.path, dir.gfid.bytes[0],
             dir.gfid.bytes[1], gfid_format(&dir.gfid, text));
    snprintf(aside, sizeof(aside), "%s/.glusterfs/unlink/%s.dir", brick.path, text);
    check_equal(rename(handle, aside), 0);
    *strrchr(handle, '/') = '\0';
    check(rmdir(handle) == 0 || errno == ENOTEMPTY); /* it may have the root's handle too */
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_lookup_gfid(&brick, &dir.gfid, &stat), 0);
    brick_end(&brick);
}

static void the_reserve_refuses_data_but_not_deletion(void)
{
    struct brick brick;
    const char *const all[] = { "reserve", "100", NULL };
    struct iatt stat;

    brick_new(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    brick_stop(&brick);
    check_equal(brick_start(&brick, all), 0);
    check_equal(do_create(&brick, brick.root, "g", O_RDWR, 0100600, NULL, &stat), -ENOSPC);
    check_equal(do_mkdir(&brick, brick.root, "d", 0755, &stat), -ENOSPC);
    check_equal(do_rename(&brick, brick.root, "f", brick.root, "h", &stat), 0);
    check_equal(do_unlink(&brick, brick.root, "h"), 0);
    brick.call.pid = PID_SELF_HEAL;
    check_equal(do_create(&brick, brick.root, "g", O_RDWR, 0100600, NULL, &stat), 0);
    brick_end(&brick);
}

/* Real clocks: the file system's stamps are compared with ours. */
static void deleting_makes_room_also_after_a_restart(void)
{
    BRICK(brick);
    struct option_set full = {};
    struct iatt nameless, deleted, stat;
    AUTO(fd) fd = NULL;
    char text[UUID_TEXT_SIZE], waiting[128], gone[128];

    check_equal(do_create(&brick, brick.root, "open", O_RDWR, 0100600, &fd, &nameless), 0);
    check_equal(do_create(&brick, brick.root, "old", O_RDWR, 0100600, NULL, &deleted), 0);
    check_equal(do_unlink(&brick, brick.root, "open"), 0);
    leave_open(&brick, TAKE(fd));
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    env_sleep(50 * NS_PER_MS);
    check_equal(do_unlink(&brick, brick.root, "old"), 0);
    snprintf(waiting, sizeof(waiting), ".glusterfs/unlink/%s", gfid_format(&nameless.gfid, text));
    snprintf(gone, sizeof(gone), ".glusterfs/unlink/%s", gfid_format(&deleted.gfid, text));
    check(disk_exists(&brick, gone)); /* somebody may have it open */
    check_equal(option_set_put(&full, "reserve", "100"), 0);
    check_equal(brick.xl.type->reconfigure(&brick.xl, &full), 0);
    option_set_fini(&full);
    check_equal(do_create(&brick, brick.root, "new", O_RDWR, 0100600, NULL, &stat), -ENOSPC);
    check(!disk_exists(&brick, gone));
    check(disk_exists(&brick, waiting)); /* somebody had it open */
    brick_stop(&brick);
    brick_remove(&brick);
}

static void direct_writes_are_aligned_or_refused(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;
    static char odd[4096 + 1];
    char back[4096];

    check_equal(do_create(&brick, brick.root, "f", O_RDWR | O_DIRECT, 0100600, &fd, &stat), 0);
    memset(odd, 'd', sizeof(odd));
    check_equal(do_write(&brick, fd, odd + 1, 4096, 0), 4096); /* memory is ours to align */
    check_equal(do_write(&brick, fd, odd + 1, 100, 0), -EINVAL);
    check_equal(do_write(&brick, fd, odd + 1, 4096, 100), -EINVAL);
    check_equal(do_read(&brick, fd, back, 4096, 0), 4096);
    check(memcmp(back, odd + 1, 4096) == 0);
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static void a_descriptor_does_what_it_was_opened_for(void)
{
    BRICK(brick);
    struct iatt stat;
    char byte;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    AUTO(fd) reader = NULL;
    AUTO(fd) writer = NULL;
    check_equal(do_open(&brick, inode, O_RDONLY, &reader), 0);
    check_equal(do_open(&brick, inode, O_WRONLY | O_APPEND, &writer), 0);
    check_equal(do_write(&brick, reader, "x", 1, 0), -EBADF);
    check_equal(do_read(&brick, writer, &byte, 1, 0), -EBADF);
    check_equal(do_write(&brick, writer, "a", 1, 0), 1);
    check_equal(do_write(&brick, writer, "b", 1, 0), 1); /* appended, whatever the offset */
    check_equal(do_read(&brick, reader, &byte, 1, 1), 1);
    check_equal(byte, 'b');
    fd_unref(TAKE(reader));
    fd_unref(TAKE(writer));
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

/* A file of the host's that runs cannot be written; later it can. */
static void who_reads_by_gfid_stands_in_no_writers_way(void)
{
    BRICK(brick);
    struct iatt stat;
    char path[512], line[1200], byte;
    pid_t pid;

    check_equal(do_create(&brick, brick.root, "program", O_RDWR, 0100755, NULL, &stat), 0);
    in_brick(&brick, "program", path);
    snprintf(line, sizeof(line), "cat /bin/sleep > '%s'", path);
    check_equal(system(line), 0); /* NOLINT: what people do */
    AUTO(inode) inode = inode_of(&brick, &stat);
    AUTO(fd) anonymous = fd_anonymous(inode);
    char *const words[] = { path, (char[]){ "60" }, NULL };
    check_equal(posix_spawn(&pid, path, NULL, NULL, words, NULL), 0);
    check_equal(do_read(&brick, anonymous, &byte, 1, 0), 1);
    check_equal(do_write(&brick, anonymous, "x", 1, 0), -ETXTBSY);
    check_equal(kill(pid, SIGKILL), 0);
    check_equal(waitpid(pid, NULL, 0), pid);
    int fd = open(path, O_RDONLY);
    check_equal(fcntl(fd, F_SETLEASE, F_RDLCK), 0); /* nobody has it open for writing */
    close(fd);
    check_equal(do_write(&brick, anonymous, "x", 1, 0), 1);
    fd_unref(TAKE(anonymous));
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static void a_directory_read_as_a_file_is_not_kept_open(void)
{
    BRICK(brick);
    const struct node *root = node_get(brick.xl.state, brick.root);
    AUTO(fd) anonymous = fd_anonymous(brick.root);
    char byte;

    check_equal(do_read(&brick, anonymous, &byte, 1, 0), -EISDIR);
    check_equal(do_write(&brick, anonymous, "x", 1, 0), -EISDIR);
    check(!root->desc[NODE_READ] && !root->desc[NODE_WRITE]);
    fd_unref(TAKE(anonymous));
    brick_end(&brick);
}

/* fcntl(F_SETFL), as a kernel's writes tell of it. */
static void appending_can_be_switched(void)
{
    BRICK(brick);
    struct iatt stat;
    AUTO(fd) fd = NULL;
    char back[4] = "";

    check_equal(do_create(&brick, brick.root, "f", O_RDWR | O_APPEND, 0100600, &fd, &stat), 0);
    check_equal(do_write(&brick, fd, "abc", 3, 0), 3);
    check_equal(do_write_as(&brick, fd, O_RDWR, "X", 1, 0), 1);
    check_equal(do_read(&brick, fd, back, sizeof(back), 0), 3);
    check(memcmp(back, "Xbc", 3) == 0);
    check_equal(do_write_as(&brick, fd, O_RDWR | O_APPEND, "d", 1, 0), 1);
    check_equal(do_read(&brick, fd, back, sizeof(back), 0), 4);
    check(memcmp(back, "Xbcd", 4) == 0);
    fd_unref(TAKE(fd));
    brick_end(&brick);
}

static void a_failing_disk_takes_the_brick_down(void)
{
    struct brick brick;
    const char *const options[] = { "health-check-interval", "1", NULL };
    char path[512];

    brick_new(&brick);
    in_brick(&brick, ".glusterfs/health_check", path);
    check_equal(brick_start(&brick, options), 0);
    check_equal(brick.ups, 1);
    env_sleep(2500 * NS_PER_MS);
    check_equal(brick.downs, 0);
    check(disk_exists(&brick, ".glusterfs/health_check"));
    check_equal(unlink(path), 0);
    check_equal(mkdir(path, 0755), 0); /* cannot be opened for writing */
    env_sleep(2500 * NS_PER_MS);
    check_equal(brick.downs, 1);
    brick_end(&brick);
}

enum { WORKERS = 16 };

static void work(void *arg)
{
    (void)arg;
    env_sleep(3 * NS_PER_S);
}

static void worker_fiber(void *arg)
{
    hop(pool_default(), work, NULL);
    ++*(int *)arg;
}

static void busy_workers_are_no_dead_disk(void)
{
    struct brick brick;
    const char *const options[] = { "health-check-interval", "1", "health-check-timeout", "1",
                                    NULL };
    int done = 0;

    brick_new(&brick);
    check_equal(brick_start(&brick, options), 0);
    for (int i = 0; i < WORKERS; i++)
        check_equal(fiber_start("worker", worker_fiber, &done), 0);
    while (done < WORKERS)
        env_sleep(100 * NS_PER_MS);
    check_equal(brick.downs, 0);
    brick_end(&brick);
}

/* The only worker of a kind waits for its disk. */
static _Atomic bool is_disk_slow, is_disk_asked;
static struct pool *slow_pool;

static void slow_work(void *arg)
{
    (void)arg;
    is_disk_asked = true;
    for (int i = 0; i < 5000 && is_disk_slow; i++)
        usleep(1000);
    is_disk_slow = false;
}

static void slow_fiber(void *arg)
{
    hop(slow_pool, slow_work, arg);
}

static void disk_slows_down(struct pool *pool)
{
    slow_pool = pool;
    pool_resize(pool, 1);
    is_disk_slow = true;
    is_disk_asked = false;
    check_equal(fiber_start("slow", slow_fiber, NULL), 0);
    while (!is_disk_asked)
        env_sleep(NS_PER_MS);
}

static void disk_is_fast_again(void)
{
    check(is_disk_slow); /* nobody waited for it */
    is_disk_slow = false;
    pool_resize(slow_pool, 16);
}

/* His next connection would wait, too. */
static void who_closes_a_file_does_not_wait_for_the_disk(void)
{
    BRICK(brick);
    AUTO(fd) cut = NULL;
    AUTO(fd) read = NULL;
    AUTO(fd) removed = NULL;
    struct iatt stat;
    const struct posix *posix = brick.xl.state;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    AUTO(inode) inode = inode_of(&brick, &stat);
    check_equal(do_open(&brick, inode, O_RDWR | O_TRUNC, &cut), 0);
    check_equal(do_open(&brick, inode, O_RDONLY, &read), 0);
    check_equal(do_create(&brick, brick.root, "g", O_RDWR, 0100600, &removed, &stat), 0);
    check_equal(do_unlink(&brick, brick.root, "g"), 0);
    disk_slows_down(pool_closing());
    fd_unref(TAKE(cut));
    fd_unref(TAKE(read)); /* ext4 writes it out again, until the first close has ended */
    fd_unref(TAKE(removed));
    check_equal(posix->closing, 3);
    disk_is_fast_again();
    inode_unref(TAKE(inode));
    brick_end(&brick);
}

static uint32_t project;

uint32_t __wrap_env_project(int fd);
uint32_t __wrap_env_project(int fd)
{
    (void)fd;
    return project;
}

struct limited {
    struct brick *brick;
    struct fd *fd;
    bool is_done;
};

static void limited_fiber(void *arg)
{
    struct limited *limited = arg;
    check_equal(do_write(limited->brick, limited->fd, "data", 4, 0), 4);
    limited->is_done = true;
}

/* XFS writes out all that is dirty before it says that a project's quota is used up. */
static void who_may_meet_a_quota_waits_alone(void)
{
    BRICK(brick);
    AUTO(fd) free = NULL;
    AUTO(fd) fd = NULL;
    struct iatt stat;

    check_equal(do_create(&brick, brick.root, "free", O_RDWR, 0100600, &free, &stat), 0);
    project = 42;
    check_equal(do_create(&brick, brick.root, "limited", O_RDWR, 0100600, &fd, &stat), 0);
    project = 0;
    struct limited limited = { &brick, fd, false };
    disk_slows_down(pool_data());
    limited_fiber(&limited); /* not behind large writes */
    disk_is_fast_again();
    limited.is_done = false;
    disk_slows_down(pool_small());
    check_equal(fiber_start("limited", limited_fiber, &limited), 0);
    check_equal(do_write(&brick, free, "data", 4, 0), 4);
    env_sleep(20 * NS_PER_MS);
    check(!limited.is_done);
    disk_is_fast_again();
    while (!limited.is_done)
        env_sleep(NS_PER_MS);
    fd_unref(TAKE(fd));
    fd_unref(TAKE(free));
    brick_end(&brick);
}

static bool is_linking_denied;

int __real_env_linkat(int from, const char *old, int to, const char *new, int flags);
int __wrap_env_linkat(int from, const char *old, int to, const char *new, int flags);
int __wrap_env_linkat(int from, const char *old, int to, const char *new, int flags)
{
    return is_linking_denied ? -EIO : __real_env_linkat(from, old, to, new, flags);
}

static void a_file_that_could_not_be_removed_has_its_handle_again(void)
{
    BRICK(brick);
    struct iatt stat, again;
    int flags;

    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100600, NULL, &stat), 0);
    check_equal(do_lookup(&brick, brick.root, "f", &stat), 0);
    int top = open(brick.path, O_RDONLY | O_DIRECTORY);
    check_equal(ioctl(top, FS_IOC_GETFLAGS, &flags), 0);
    flags |= FS_APPEND_FL; /* names can be made in it, and none removed */
    check_equal(ioctl(top, FS_IOC_SETFLAGS, &flags), 0);
    is_linking_denied = true;
    check_equal(do_unlink(&brick, brick.root, "f"), -EPERM);
    is_linking_denied = false;
    flags &= ~FS_APPEND_FL;
    check_equal(ioctl(top, FS_IOC_SETFLAGS, &flags), 0);
    close(top);
    check_equal(do_lookup(&brick, brick.root, "f", &again), 0);
    check_equal(again.nlink, 1);
    brick_end(&brick); /* which looks for its handle */
}

static void look_ups_answer_many_keys_and_few_patterns(void)
{
    BRICK(brick);
    AUTO(dict) keys = dict_new();
    struct iatt stat;
    char path[512], name[32];

    check_equal(do_mknod(&brick, brick.root, "f", S_IFREG | 0644, &stat), 0);
    in_brick(&brick, "f", path);
    for (int i = 10; i < 20; i++) {
        snprintf(name, sizeof(name), "user.%d", i);
        check_equal(setxattr(path, name, "x", 1, 0), 0);
        snprintf(name, sizeof(name), "user.%d*", i);
        check_equal(dict_set_int(keys, name, 0), 0);
    }
    for (int i = 0; i < 2; i++) {
        struct lookup_args in = { .parent = brick.root, .name = "f", .xdata = keys };
        struct lookup_reply out = {};
        check_equal(fop_lookup(&brick.xl, &brick.call, &in, &out), 0);
        check_equal(dict_count(out.xdata), i ? 9 : 8);
        check(dict_get(out.xdata, "user.17") && !dict_get(out.xdata, "user.18"));
        lookup_reply_fini(&out);
        for (int more = 100; more < 200; more++) {
            snprintf(name, sizeof(name), "user.%d", more);
            check_equal(dict_set_int(keys, name, 0), 0);
        }
        check_equal(dict_set_int(keys, "user.19", 0), 0);
    }
    brick_end(&brick);
}

/* Whoever comes by the path would not meet what the clients see. */
static void a_brick_that_is_moved_away_goes_down(void)
{
    struct brick brick;
    const char *const options[] = { "health-check-interval", "1", NULL };
    char away[300];

    brick_new(&brick);
    snprintf(away, sizeof(away), "%s-away", brick.path);
    check_equal(brick_start(&brick, options), 0);
    check_equal(rename(brick.path, away), 0);
    check_equal(mkdir(brick.path, 0755), 0);
    env_sleep(2500 * NS_PER_MS);
    check_equal(brick.downs, 1);
    check_equal(rmdir(brick.path), 0); /* nothing was made in it */
    check_equal(rename(away, brick.path), 0);
    brick_end(&brick);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_file_is_written_and_read_again, ALL),
        FIBER_CASE(names_are_noted_as_the_specification_says, ALL),
        FIBER_CASE(directories_nest_move_and_are_found_by_gfid, ALL),
        FIBER_CASE(a_directory_is_found_by_its_handles_after_a_restart, ALL),
        FIBER_CASE(an_unlinked_open_file_lives_until_it_is_closed, ALL),
        FIBER_CASE(an_unlinked_open_file_outlives_the_brick, SIM_ONLY), /* they wait for long */
        FIBER_CASE(whoever_is_back_in_time_keeps_the_file, SIM_ONLY),
        FIBER_CASE(a_brick_that_nobody_used_needs_no_grace, ALL),
        FIBER_CASE(an_append_is_done_once, ALL),
        FIBER_CASE(two_that_serve_one_directory_know_it, SIM_ONLY),
        FIBER_CASE(appends_of_silent_clients_are_forgotten_last, ALL),
        FIBER_CASE(links_count_and_the_last_one_ends_the_file, ALL),
        FIBER_CASE(hard_links_end_at_the_limit, ALL),
        FIBER_CASE(many_links_outgrow_what_can_be_noted, ALL),
        FIBER_CASE(creations_need_a_gfid, ALL),
        FIBER_CASE(a_living_directory_keeps_its_gfid, ALL),
        FIBER_CASE(a_nameless_file_keeps_its_gfid, SIM_ONLY),
        FIBER_CASE(the_handle_directory_is_out_of_reach, ALL),
        FIBER_CASE(permission_is_checked_and_owner_given_as_the_caller, ALL),
        FIBER_CASE(capabilities_are_given_by_root_only, ALL),
        FIBER_CASE(listings_have_everything_once, ALL),
        FIBER_CASE(many_open_directories_take_little_memory, ALL),
        FIBER_CASE(times_of_clients_are_kept_and_stored, ALL),
        FIBER_CASE(a_change_moves_its_times_whatever_is_said, ALL),
        FIBER_CASE(a_write_ends_a_time_that_is_yet_to_come, ALL),
        FIBER_CASE(counters_in_attributes_add_up, ALL),
        FIBER_CASE(marks_of_fragments_do_not_fall_below_zero, ALL),
        FIBER_CASE(checksums_are_those_of_the_specification, ALL),
        FIBER_CASE(a_removed_tree_goes_to_the_landfill_and_is_purged, ALL),
        FIBER_CASE(what_a_dead_brick_was_making_counts_as_absent, REAL),
        FIBER_CASE(what_was_put_there_by_hand_is_there_at_once, ALL),
        FIBER_CASE(what_is_no_gfid_gives_way_to_one, ALL),
        FIBER_CASE(a_lost_handle_is_made_anew, ALL),
        FIBER_CASE(a_handle_that_leads_to_a_file_is_stale, ALL),
        FIBER_CASE(a_new_directory_gets_its_handle_at_the_start, ALL),
        FIBER_CASE(the_reserve_refuses_data_but_not_deletion, ALL),
        FIBER_CASE(deleting_makes_room_also_after_a_restart, REAL),
        FIBER_CASE(direct_writes_are_aligned_or_refused, ALL),
        FIBER_CASE(a_descriptor_does_what_it_was_opened_for, ALL),
        FIBER_CASE(who_reads_by_gfid_stands_in_no_writers_way, ALL),
        FIBER_CASE(a_directory_read_as_a_file_is_not_kept_open, ALL),
        FIBER_CASE(appending_can_be_switched, ALL),
        FIBER_CASE(a_failing_disk_takes_the_brick_down, ALL),
        FIBER_CASE(busy_workers_are_no_dead_disk, PLAIN_ONLY),
        FIBER_CASE(who_closes_a_file_does_not_wait_for_the_disk, REAL),
        FIBER_CASE(who_may_meet_a_quota_waits_alone, REAL),
        FIBER_CASE(a_file_that_could_not_be_removed_has_its_handle_again, ALL),
        FIBER_CASE(look_ups_answer_many_keys_and_few_patterns, ALL),
        FIBER_CASE(a_brick_that_is_moved_away_goes_down, SIM_ONLY),
        FIBER_CASE(wrong_directories_are_refused, ALL),
    };
    return on_backends(cases, ARRAY_SIZE(cases));
}
