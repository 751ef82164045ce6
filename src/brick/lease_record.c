/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/lease_record.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env.h"

int lease_records_read(int dir, const char *path, struct lease_record **ret_records)
{
    *ret_records = NULL;
    if (env_kind() == ENV_SIM) /* which lends nothing */
        return 0;
    AUTO_FD fd = env_openat(dir, path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0)
        return fd == -ENOENT ? 0 : fd;
    *ret_records = calloc(LEASE_SLOTS, sizeof(**ret_records));
    if (!*ret_records)
        return -ENOMEM;
    const struct iovec iov = { *ret_records, LEASE_SLOTS * sizeof(**ret_records) };
    ssize_t bytes = env_preadv(fd, &iov, 1, 0);
    return bytes < 0 ? (int)bytes : (int)((size_t)bytes / sizeof(**ret_records));
}

static struct flock lock_of(uint32_t slot, short type)
{
    assert(slot < LEASE_SLOTS);
    return (struct flock){ .l_type = type, .l_start = INT64_MAX - LEASE_SLOTS + slot, .l_len = 1 };
}

int lease_slot_lock(int fd, uint32_t slot, bool is_writable)
{
    struct flock lock = lock_of(slot, is_writable ? F_WRLCK : F_RDLCK);

    return env_flock_ofd(fd, F_OFD_SETLK, &lock);
}

bool lease_slot_is_locked(int fd, uint32_t slot)
{
    struct flock lock = lock_of(slot, F_WRLCK);

    return env_flock_ofd(fd, F_OFD_GETLK, &lock) < 0 || lock.l_type != F_UNLCK;
}

bool lease_token_is_locked(int fd, uint32_t token)
{
    struct flock lock = { .l_type = F_WRLCK, .l_start = lease_token_offset(token), .l_len = 1 };

    return token && (env_flock_ofd(fd, F_OFD_GETLK, &lock) < 0 || lock.l_type != F_UNLCK);
}
