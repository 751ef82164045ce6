/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* trusted.glusterfs.mdata: what a call does not name stays as it was, and what is on the disk in
 * the end is what was said last. */
#include "support.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "xlators/storage/posix/mdata.h"

enum { LONG_AGO = 1546300800 }; /* the first second of 2019 */

static int set_attributes(struct brick *brick, struct inode *inode, struct iatt stat, int32_t valid)
{
    const struct setattr_args in = { .inode = inode, .stat = stat, .valid = valid };
    struct setattr_reply out = {};

    int ret = fop_setattr(&brick->xl, &brick->call, &in, &out);
    setattr_reply_fini(&out);
    return ret;
}

static int64_t mtime_of(struct brick *brick, const char *name)
{
    struct iatt stat;
    check_equal(do_lookup(brick, brick->root, name, &stat), 0);
    return stat.mtime.sec;
}

/* --- a file without stored times -------------------------------------------------------------- */
static void put_old_file(const struct brick *brick, const char *name)
{
    const struct timespec times[2] = { { LONG_AGO, 0 }, { LONG_AGO, 0 } };
    char path[512];

    snprintf(path, sizeof(path), "%s/%s", brick->path, name);
    int fd = open(path, O_CREAT | O_WRONLY, 0644);
    check(fd >= 0);
    close(fd);
    check_equal(utimensat(AT_FDCWD, path, times, 0), 0);
}

static struct inode *find(struct brick *brick, const char *name)
{
    struct iatt stat;
    check_equal(do_lookup(brick, brick->root, name, &stat), 0);
    return inode_of(brick, &stat);
}

static void only_what_a_call_changes_gets_a_new_time(void)
{
    static const char *const names[] = { "mode", "attribute", "linked", "moved", "dated" };
    BRICK(brick);
    struct iatt stat;
    AUTO(dict) dict = dict_new();
    struct setxattr_reply set = {};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        put_old_file(&brick, names[i]);
    brick.call.times = TIMES_CTIME;
    brick.call.ctime_sec = (uint64_t)env_wallclock().tv_sec;
    AUTO(inode) mode = find(&brick, "mode");
    check_equal(set_attributes(&brick, mode, (struct iatt){ .mode = 0600 }, VALID_MODE), 0);
    AUTO(inode) attribute = find(&brick, "attribute");
    check_equal(dict_set_bytes(dict, "user.x", "x", 1), 0);
    const struct setxattr_args set_in = { .inode = attribute, .dict = dict };
    check_equal(fop_setxattr(&brick.xl, &brick.call, &set_in, &set), 0);
    setxattr_reply_fini(&set);
    AUTO(inode) linked = find(&brick, "linked");
    check_equal(do_link(&brick, linked, brick.root, "link", &stat), 0);
    check_equal(mtime_of(&brick, "moved"), LONG_AGO);
    check_equal(do_rename(&brick, brick.root, "moved", brick.root, "new", &stat), 0);
    AUTO(inode) dated = find(&brick, "dated");
    const struct iatt both = { .mode = 0600, .mtime = { LONG_AGO + 1, 0 } };
    check_equal(set_attributes(&brick, dated, both, VALID_MODE | VALID_MTIME), 0);

    inode_unref(TAKE(mode));
    inode_unref(TAKE(attribute));
    inode_unref(TAKE(linked));
    inode_unref(TAKE(dated));
    for (int turn = 0; turn < 2; turn++) {
        check_equal(mtime_of(&brick, "mode"), LONG_AGO);
        check_equal(mtime_of(&brick, "attribute"), LONG_AGO);
        check_equal(mtime_of(&brick, "link"), LONG_AGO);
        check_equal(mtime_of(&brick, "new"), LONG_AGO);
        check_equal(mtime_of(&brick, "dated"), LONG_AGO + 1);
        check_equal(do_lookup(&brick, brick.root, "mode", &stat), 0);
        check(stat.ctime.sec > LONG_AGO);
        brick_stop(&brick);
        check_equal(brick_start(&brick, NULL), 0);
    }
    brick_end(&brick);
}

/* A replica's own times are those of its brick's last write, such as the pre-op of the very change,
 * and so can be later than the client's stamp. All replicas must end with the stamp. */
static void the_first_stamp_replaces_later_times_of_the_inode(void)
{
    BRICK(brick);
    AUTO(fd) fd = NULL;
    struct iatt stat;

    put_old_file(&brick, "old");
    AUTO(inode) old = find(&brick, "old");
    check_equal(do_open(&brick, old, O_RDWR, &fd), 0);
    check_equal(do_stat(&brick, brick.root, &stat), 0);
    const struct iatt_time stamp = { stat.ctime.sec - 1, 12345 };
    brick.call.ctime_sec = (uint64_t)stamp.sec;
    brick.call.ctime_nsec = stamp.nsec;
    brick.call.times = TIMES_CTIME | TIMES_MTIME | TIMES_PARENT_CTIME | TIMES_PARENT_MTIME;

    check_equal(do_mknod(&brick, brick.root, "new", 0100644, &stat), 0);
    check_equal(do_stat(&brick, brick.root, &stat), 0);
    check_equal(iatt_time_compare(stat.ctime, stamp), 0);
    check_equal(iatt_time_compare(stat.mtime, stamp), 0);

    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    check_equal(do_stat(&brick, old, &stat), 0);
    check_equal(iatt_time_compare(stat.ctime, stamp), 0);
    check_equal(iatt_time_compare(stat.mtime, stamp), 0);
    fd_unref(TAKE(fd));
    inode_unref(TAKE(old));
    brick_end(&brick);
}

/* --- two that store at once ------------------------------------------------------------------- */
static void (*meanwhile)(void); /* done before the next times reach the disk */
static _Atomic bool is_full;

int __real_env_setxattr(const char *path, const char *name, const void *value, size_t size,
                        int flags, bool follow);
int __wrap_env_setxattr(const char *path, const char *name, const void *value, size_t size,
                        int flags, bool follow);
int __wrap_env_setxattr(const char *path, const char *name, const void *value, size_t size,
                        int flags, bool follow)
{
    if (meanwhile && strcmp(name, "trusted.glusterfs.mdata") == 0)
        TAKE(meanwhile)();
    if (is_full)
        return -ENOSPC;
    return __real_env_setxattr(path, name, value, size, flags, follow);
}

int __real_env_setxattr_at(int dir, const char *path, const char *name, const void *value,
                           size_t size, int flags);
int __wrap_env_setxattr_at(int dir, const char *path, const char *name, const void *value,
                           size_t size, int flags);
int __wrap_env_setxattr_at(int dir, const char *path, const char *name, const void *value,
                           size_t size, int flags)
{
    if (meanwhile && strcmp(name, "trusted.glusterfs.mdata") == 0)
        TAKE(meanwhile)();
    if (is_full)
        return -ENOSPC;
    return __real_env_setxattr_at(dir, path, name, value, size, flags);
}

static struct brick *dated_brick;
static struct inode *dated_inode;

static void set_date(void)
{
    const struct iatt stat = { .mtime = { LONG_AGO, 0 } };
    check_equal(set_attributes(dated_brick, dated_inode, stat, VALID_MTIME), 0);
}

static void an_explicit_time_comes_last(void)
{
    BRICK(brick);
    struct iatt stat;
    AUTO(fd) fd = NULL;

    brick.call.times = TIMES_CTIME | TIMES_MTIME;
    brick.call.ctime_sec = (uint64_t)env_wallclock().tv_sec;
    check_equal(do_create(&brick, brick.root, "f", O_RDWR, 0100644, &fd, &stat), 0);
    check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    dated_brick = &brick;
    dated_inode = fd->inode;
    meanwhile = set_date;
    env_sleep(3 * NS_PER_S); /* the times of the write are stored */
    check(!meanwhile);
    fd_unref(TAKE(fd));
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    check_equal(mtime_of(&brick, "f"), LONG_AGO);
    brick_end(&brick);
}

/* --- a full disk ------------------------------------------------------------------------------ */
static void a_bounded_number_of_times_wait_for_free_space(void)
{
    static struct inode *files[MDATA_WAITING_MAX + 3];
    BRICK(brick);
    struct iatt stat;
    unsigned kept = 0;
    char name[16];

    brick.call.times = TIMES_CTIME | TIMES_MTIME;
    brick.call.ctime_sec = LONG_AGO;
    for (unsigned i = 0; i < ARRAY_SIZE(files); i++) {
        snprintf(name, sizeof(name), "%u", i);
        check_equal(do_mknod(&brick, brick.root, name, 0100644, &stat), 0);
        files[i] = inode_of(&brick, &stat);
    }
    env_sleep(3 * NS_PER_S);
    is_full = true;
    brick.call.ctime_sec = LONG_AGO + 1;
    for (unsigned i = 0; i < ARRAY_SIZE(files); i++) {
        AUTO(inode) file = files[i];
        AUTO(fd) fd = fd_anonymous(file);
        check_equal(do_write(&brick, fd, "x", 1, 0), 1);
    }
    env_sleep(10 * NS_PER_S);
    is_full = false;
    brick_stop(&brick);
    check_equal(brick_start(&brick, NULL), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(files); i++) {
        snprintf(name, sizeof(name), "%u", i);
        kept += mtime_of(&brick, name) == LONG_AGO + 1;
    }
    check_equal(kept, MDATA_WAITING_MAX);
    brick_end(&brick);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(only_what_a_call_changes_gets_a_new_time, ALL),
        FIBER_CASE(the_first_stamp_replaces_later_times_of_the_inode, REAL),
        FIBER_CASE(an_explicit_time_comes_last, REAL),
        FIBER_CASE(a_bounded_number_of_times_wait_for_free_space, SIM_ONLY),
    };
    return on_backends(cases, ARRAY_SIZE(cases));
}
