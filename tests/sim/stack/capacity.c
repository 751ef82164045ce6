/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "capacity.h"

#include <ftw.h>

#include "disks.h"
#include "fop/space_limits.h"

enum {
    UNIT_BYTES = 512,
    DENSE_BYTES_MAX = 64 << 10,
    OPEN_DIRECTORIES_MAX = 16,
};

unsigned capacity_taken_percent, capacity_taken_on[HOSTS];
unsigned capacity_refused_names_percent[HOSTS];
uint64_t capacity_bytes_on[HOSTS];
static int64_t counted_bytes;

/* Real block counts must not steer a seed. Larger files are sparse, with a few cells. */
static int file_count(const char *path, const struct stat *st, int type, struct FTW *at)
{
    if (strcmp(path + at->base, ".glusterfs") == 0)
        return FTW_SKIP_SUBTREE;
    if (type == FTW_F)
        counted_bytes += st->st_size <= DENSE_BYTES_MAX ? st->st_size : UNIT_BYTES;
    return FTW_CONTINUE;
}

static int blocks_count(const char *path, const struct stat *st, int type, struct FTW *at)
{
    if (strcmp(path + at->base, ".glusterfs") == 0)
        return FTW_SKIP_SUBTREE;
    counted_bytes += type == FTW_F ? st->st_blocks * UNIT_BYTES : 0;
    return FTW_CONTINUE;
}

uint64_t capacity_free_on(unsigned host)
{
    counted_bytes = 0;
    nftw(disk_path(host), blocks_count, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_ACTIONRETVAL);
    return capacity_bytes_on[host] - MIN(capacity_bytes_on[host], (uint64_t)counted_bytes);
}

static unsigned taken_percent(void)
{
    return capacity_taken_on[sim_self()] ?: capacity_taken_percent;
}

static bool is_limited(void)
{
    return taken_percent() && sim_self() >= FIRST_SERVER && sim_self() < MANAGER;
}

static uint64_t free_bytes(void)
{
    counted_bytes = (int64_t)CAPACITY_BYTES * taken_percent() / 100;
    nftw(disk_path(sim_self()), file_count, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_ACTIONRETVAL);
    return (uint64_t)MAX(CAPACITY_BYTES - counted_bytes, 0);
}

#define WRAP(name) typeof(name) __wrap_##name, __real_##name

WRAP(env_fstatvfs);
int __wrap_env_fstatvfs(int fd, struct statvfs *ret_statvfs)
{
    const int ret = __real_env_fstatvfs(fd, ret_statvfs);
    const uint64_t own_bytes = capacity_bytes_on[sim_self()];

    if (ret < 0 || (!is_limited() && !own_bytes))
        return ret;
    ret_statvfs->f_bsize = ret_statvfs->f_frsize = UNIT_BYTES;
    ret_statvfs->f_blocks = (own_bytes ?: CAPACITY_BYTES) / UNIT_BYTES;
    ret_statvfs->f_bfree = ret_statvfs->f_bavail = (own_bytes ? capacity_free_on(sim_self())
                                                              : free_bytes()) /
                                                   UNIT_BYTES;
    ret_statvfs->f_files = ret_statvfs->f_ffree = ret_statvfs->f_favail = CAPACITY_BYTES;
    return 0;
}

WRAP(env_writev_file);
ssize_t __wrap_env_writev_file(int fd, const struct iovec *iov, int count, uint64_t offset,
                               int flags)
{
    struct stat st;

    if (is_limited() && count > 0 && fstat(fd, &st) == 0 && offset >= (uint64_t)st.st_size &&
        free_bytes() < iov->iov_len)
        return -ENOSPC;
    return __real_env_writev_file(fd, iov, count, offset, flags);
}

static bool refuses_name(int dir, const char *path)
{
    const unsigned percent = capacity_refused_names_percent[sim_self()];
    struct stat st;

    return percent && fstatat(dir, path, &st, AT_SYMLINK_NOFOLLOW) < 0 && chance(100) < percent;
}

WRAP(env_linkat);
int __wrap_env_linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)
{
    return refuses_name(to_dir, to) ? -ENOSPC
                                    : __real_env_linkat(from_dir, from, to_dir, to, flags);
}

WRAP(env_mkdirat);
int __wrap_env_mkdirat(int dir, const char *path, mode_t mode)
{
    return refuses_name(dir, path) ? -ENOSPC : __real_env_mkdirat(dir, path, mode);
}

WRAP(env_renameat2);
int __wrap_env_renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    return refuses_name(to_dir, to) ? -ENOSPC
                                    : __real_env_renameat2(from_dir, from, to_dir, to, flags);
}
