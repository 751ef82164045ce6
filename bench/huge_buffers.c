/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For LD_PRELOAD: serves fio's iomem=mmaphuge from transparent huge pages, which need no
 * reservation. Bricks use them too; with small pages the local baseline would be too slow. */
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    HUGE_PAGE_BYTES = 2 << 20
};

void *mmap(void *address, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    size_t slack = flags & MAP_HUGETLB ? HUGE_PAGE_BYTES : 0;
    char *map = (char *)syscall(SYS_mmap, address, bytes + slack, protection, flags & ~MAP_HUGETLB,
                                fd, offset);
    if (map == MAP_FAILED || !slack)
        return map;
    map += -(uintptr_t)map % HUGE_PAGE_BYTES;
    (void)madvise(map, bytes, MADV_HUGEPAGE); /* if this fails, it fails for bricks too */
    return map;
}
