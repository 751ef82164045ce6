/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/fs_traits.h"

#include <errno.h>
#include <stdlib.h>

#include "brick/layout.h"
#include "core/env.h"
#include "core/env_fs.h"
#include "core/env_superblock.h"

#define PROBE_NAME "probe"
#define ZFS_COMMIT_INTERVAL "/sys/module/zfs/parameters/zfs_txg_timeout"

enum {
    PROBE_BYTES = 16 << 10, /* too much to be stored in an inode */
    COMMIT_S_DEFAULT = 5,
    PAGE_BYTES = 4096,
    RECORD_BYTES_MAX = 16 << 20,
};

static unsigned commit_interval_s(void)
{
    char text[8] = "";
    AUTO_FD fd = env_openat(AT_FDCWD, ZFS_COMMIT_INTERVAL, O_RDONLY | O_CLOEXEC, 0);

    if (fd < 0 || env_preadv(fd, &(struct iovec){ text, sizeof(text) - 1 }, 1, 0) <= 0)
        return COMMIT_S_DEFAULT;
    return (unsigned)strtoul(text, NULL, 10) ?: COMMIT_S_DEFAULT;
}

static bool ignores_case(int root)
{
    struct stat lower, upper;

    return env_fstatat(root, ".GLUSTERFS", &upper, AT_SYMLINK_NOFOLLOW) == 0 &&
           env_fstatat(root, BRICK_STORE, &lower, 0) == 0 && lower.st_ino == upper.st_ino;
}

static bool counts_late(int fd)
{
    AUTO_FREE void *data = malloc(PROBE_BYTES);
    struct stat st;

    if (!data)
        return false;
    env_random(data, PROBE_BYTES);
    return env_pwritev(fd, &(struct iovec){ data, PROBE_BYTES }, 1, 0, 0) == PROBE_BYTES &&
           env_fstat(fd, &st) == 0 && st.st_blocks * S_BLKSIZE < PROBE_BYTES;
}

/* Makes ZFS commit, so that the previous process's writes count too. */
static unsigned whole_record_bytes(int fd)
{
    char byte = 1;
    const struct iovec data = { &byte, 1 };
    struct stat st;
    const bool is_written = env_ftruncate(fd, 0) == 0 &&
                            env_pwritev(fd, &data, 1, RECORD_BYTES_MAX, 0) > 0;

    (void)env_lseek(fd, 0, SEEK_HOLE); /* it waits for the commit */
    if (!is_written || env_fstat(fd, &st) < 0 || st.st_blksize <= PAGE_BYTES ||
        st.st_blksize > RECORD_BYTES_MAX)
        return 0;
    const bool is_compressed = st.st_blocks > 1 && st.st_blocks * S_BLKSIZE < st.st_blksize;
    return is_compressed ? 0 : (unsigned)st.st_blksize;
}

static void file_probe(int dir, struct fs_traits *traits)
{
    const int flags = O_RDWR | O_NOFOLLOW | O_CLOEXEC;
    AUTO_FD fd = env_openat(dir, PROBE_NAME, flags | O_CREAT | O_TRUNC, 0600);

    if (fd < 0)
        return;
    if (counts_late(fd))
        traits->commit_s = commit_interval_s();
    if (traits->commit_s)
        traits->record_bytes = whole_record_bytes(fd);
    traits->lacks_holes = env_fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                                        PROBE_BYTES) == -EOPNOTSUPP;
    AUTO_FD direct = env_openat(dir, PROBE_NAME, flags | O_DIRECT, 0);
    traits->lacks_direct_io = direct == -EINVAL;
    (void)env_unlinkat(dir, PROBE_NAME, 0); /* else the next start reuses it */
}

struct fs_traits fs_traits_probe(int root, int scratch)
{
    const enum env_fs_kind kind = env_fs_kind(root);
    struct fs_traits traits = { 0 };

    if (env_kind() == ENV_SIM)
        return traits;
    traits.lacks_acls = env_fgetxattr(root, "system.posix_acl_access", NULL, 0) == -EOPNOTSUPP;
    traits.lacks_journal = env_ext4_has_journal(root) == 0;
    traits.ignores_case = ignores_case(root);
    if (kind == ENV_FS_ZFS) /* a commit may coincide with the probe */
        traits.commit_s = commit_interval_s();
    if (kind != ENV_FS_XFS && kind != ENV_FS_EXT4)
        file_probe(scratch, &traits);
    return traits;
}
