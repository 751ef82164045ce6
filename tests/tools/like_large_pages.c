/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: the alignment rules of a kernel with pages of 64 KiB. */
#include <errno.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    PAGE_BYTES = 64 << 10
};

static size_t round_up(size_t bytes)
{
    return bytes + -bytes % PAGE_BYTES;
}

static int range_call(long number, void *address, size_t bytes, int argument)
{
    if ((uintptr_t)address % PAGE_BYTES != 0) {
        errno = EINVAL;
        return -1;
    }
    return (int)syscall(number, address, round_up(bytes), argument);
}

int getpagesize(void)
{
    return PAGE_BYTES;
}

void *mmap(void *address, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    const size_t slack = !address && (flags & MAP_ANONYMOUS) ? 2 * PAGE_BYTES : 0;
    char *map = (char *)syscall(SYS_mmap, address, bytes + slack, protection, flags, fd, offset);

    return map == MAP_FAILED || !slack ? map : map + -(uintptr_t)map % PAGE_BYTES;
}

int mprotect(void *address, size_t bytes, int protection)
{
    return range_call(SYS_mprotect, address, bytes, protection);
}

int madvise(void *address, size_t bytes, int advice)
{
    return range_call(SYS_madvise, address, bytes, advice);
}
