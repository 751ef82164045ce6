/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "reflinks.h"

#include <errno.h>

#include "core/env.h"
#include "core/env_clone.h"
#include "mgmt/features/snapshots/slot.h"

enum {
    PAGE_BYTES = 4096
};

slot_fn __real_slot_probe, __wrap_slot_probe;
typeof(env_clone_range) __wrap_env_clone_range;
typeof(env_clone_file) __wrap_env_clone_file;

bool disks_can_clone;

int __wrap_slot_probe(struct slot *slot)
{
    const int ret = __real_slot_probe(slot);

    if (ret == 0 && disks_can_clone)
        slot->method = METHOD_REFLINK;
    return ret;
}

static int pages_copy(int from, int to, int64_t at, int64_t end)
{
    char page[PAGE_BYTES];

    for (; (at = env_lseek(from, at, SEEK_DATA)) >= 0 && at < end; at += PAGE_BYTES) {
        struct iovec iov = { page, (size_t)MIN(end - at, (int64_t)PAGE_BYTES) };
        ssize_t ret = env_preadv(from, &iov, 1, (uint64_t)at);
        if (ret >= 0)
            ret = env_pwritev(to, &(struct iovec){ page, (size_t)ret }, 1, (uint64_t)at, 0);
        if (ret < 0)
            return (int)ret;
    }
    return at >= 0 || at == -ENXIO ? 0 : (int)at;
}

int __wrap_env_clone_range(int from, int to, uint64_t offset, uint64_t bytes)
{
    struct stat st;
    const int ret = disks_can_clone ? env_fstat(to, &st) : -EOPNOTSUPP;

    return ret
               ?: pages_copy(from, to, (int64_t)offset, (int64_t)(offset + bytes))
                      ?: env_ftruncate(to, MAX((uint64_t)st.st_size, offset + bytes));
}

int __wrap_env_clone_file(int from, int to)
{
    struct stat st;
    const int ret = disks_can_clone ? env_fstat(from, &st) : -EOPNOTSUPP;

    return ret ?: __wrap_env_clone_range(from, to, 0, (uint64_t)st.st_size);
}
