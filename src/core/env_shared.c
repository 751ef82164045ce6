/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_shared.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

enum {
    SEALS = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_FUTURE_WRITE | F_SEAL_SEAL
};

int env_shared_new(const char *name, size_t bytes, void **ret_memory)
{
    AUTO_FD fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd < 0 || ftruncate(fd, (off_t)bytes) < 0)
        return -errno;
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED)
        return -errno;
    if (fcntl(fd, F_ADD_SEALS, SEALS) < 0) {
        const int error = -errno;
        env_shared_unmap(memory, bytes);
        return error;
    }
    *ret_memory = memory;
    return TAKE_FD(fd);
}

/* Without the seals, its owner could shorten it, and a read would raise SIGBUS. */
const void *env_shared_view(int fd, size_t bytes)
{
    const int seals = fcntl(fd, F_GET_SEALS);
    struct stat st;

    if (seals < 0 || (seals & SEALS) != SEALS || fstat(fd, &st) < 0 || (size_t)st.st_size != bytes)
        return NULL;
    const void *view = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, 0);
    return view == MAP_FAILED ? NULL : view;
}

void env_shared_unmap(const void *memory, size_t bytes)
{
    if (memory)
        munmap((void *)memory, bytes);
}
