/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_xattr_at.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "core/env_internal.h"

/* System calls have had the same order on all architectures since Linux 5.1. */
enum {
    CALL_SETXATTRAT = SYS_openat2 + 26,
    CALL_GETXATTRAT = SYS_openat2 + 27,
    CALL_LISTXATTRAT = SYS_openat2 + 28,
};

struct xattr_at_args {
    alignas(8) uint64_t value;
    uint32_t size;
    uint32_t flags;
};

bool env_has_xattr_at(void)
{
    static _Atomic int support; /* 0: not yet probed */

    if (env_watch)
        return false;
    /* The kernel refuses empty arguments with EINVAL; seccomp filters answer ENOSYS or EPERM. */
    if (support == 0)
        support = env_call(syscall(CALL_GETXATTRAT, AT_FDCWD, "/", 0, "", NULL, 0L)) == -EINVAL
                      ? 1
                      : -1;
    return support > 0;
}

ssize_t env_getxattr_at(int dir, const char *path, const char *name, void *value, size_t size)
{
    struct xattr_at_args args = { .value = (uintptr_t)value, .size = (uint32_t)size };

    assert(size <= UINT32_MAX);
    return env_call(
        syscall(CALL_GETXATTRAT, dir, path, AT_SYMLINK_NOFOLLOW, name, &args, sizeof(args)));
}

int env_setxattr_at(int dir, const char *path, const char *name, const void *value, size_t size,
                    int flags)
{
    struct xattr_at_args args = { (uintptr_t)value, (uint32_t)size, (uint32_t)flags };

    assert(size <= UINT32_MAX);
    return (int)env_call(
        syscall(CALL_SETXATTRAT, dir, path, AT_SYMLINK_NOFOLLOW, name, &args, sizeof(args)));
}

ssize_t env_listxattr_at(int dir, const char *path, char *names, size_t size)
{
    return env_call(syscall(CALL_LISTXATTRAT, dir, path, AT_SYMLINK_NOFOLLOW, names, size));
}
