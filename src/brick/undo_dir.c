/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/undo_dir.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "brick/evidence.h"
#include "brick/own_files.h"
#include "fop/keys.h"

static int home_of(int fd, struct undo_home *ret_home)
{
    struct file_identity found;
    const int ret = file_identity_of(fd, &found);

    if (ret == 0)
        *ret_home = (struct undo_home){ htobe64(found.inode), htobe64(found.birth_ns) };
    return ret;
}

int undo_home_check(int dir, struct undo_home *ret_home)
{
    AUTO_FD fd = env_openat(dir, UNDO_HOME_NAME, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    struct undo_home stored = { 0 };

    ssize_t ret = fd < 0 ? fd : file_read_at(fd, &stored, sizeof(stored), 0);
    if (ret == -ENOENT || (ret >= 0 && stored.ino == 0))
        return -ENODATA;
    if (ret >= 0)
        ret = home_of(fd, ret_home);
    return ret < 0 ? (int)ret : memcmp(&stored, ret_home, sizeof(stored)) != 0 ? -EXDEV : 0;
}

int undo_home_store(int dir)
{
    AUTO_FD fd = env_openat(dir, UNDO_HOME_NAME, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    struct undo_home home;

    int ret = fd < 0 ? fd : home_of(fd, &home);
    if (ret == 0)
        ret = file_write_at(fd, &home, sizeof(home), 0);
    if (ret == 0)
        ret = env_fsync(fd, false);
    return ret < 0 ? ret : env_fsync(dir, false);
}

static int undo_dir_open(int root)
{
    return env_openat(root, UNDO_DIR, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

int undo_dir_accept(int root)
{
    AUTO_FD dir = undo_dir_open(root);
    struct undo_home home;
    const int ret = dir < 0 ? dir : undo_home_check(dir, &home);

    if (ret == 0 || ret == -ENODATA || ret == -ENOENT)
        return -EALREADY;
    return ret != -EXDEV ? ret : env_unlinkat(dir, UNDO_HOME_NAME, 0) ?: env_fsync(dir, false);
}

int undo_dir_rehome(int root)
{
    AUTO_FD dir = undo_dir_open(root);
    const int ret = dir < 0 ? dir : undo_home_check(dir, &(struct undo_home){ 0 });

    return ret == -EXDEV ? undo_home_store(dir) : ret == -ENODATA || ret == -ENOENT ? 0 : ret;
}

int undo_dir_seal(int root)
{
    AUTO_FD dir = undo_dir_open(root);

    if (dir < 0)
        return dir;
    return env_renameat2(dir, UNDO_BOOTS_NAME, dir, UNDO_CAPTURED_NAME, 0) ?: undo_home_store(dir);
}
