/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/caller_syscall.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>

#define ASLEEP_POLL_NS NS_PER_MS

enum {
    ASLEEP_POLLS_MAX = 1000
};

struct caller_state {
    uint32_t pid;
    char text[16]; /* the number of its system call, or "running" */
};

static void caller_read_hop(void *arg)
{
    struct caller_state *caller = arg;
    const struct iovec iov = { caller->text, sizeof(caller->text) - 1 };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%u/syscall", caller->pid);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_preadv(fd, &iov, 1, 0);
    caller->text[MAX(bytes, 0)] = '\0';
}

/* -1: unknown. The caller may not have gone to sleep yet. */
static long syscall_of(const struct request *req)
{
    struct caller_state caller = { .pid = req->in.pid };

    for (unsigned i = 0; i < ASLEEP_POLLS_MAX; i++) {
        hop(pool_default(), caller_read_hop, &caller);
        if (caller.text[0] != 'r')
            break;
        env_sleep(ASLEEP_POLL_NS);
    }
    char *end;
    long number = strtol(caller.text, &end, 10);
    return end != caller.text ? number : -1;
}

bool caller_is_renaming(const struct request *req)
{
    const long number = syscall_of(req);

#ifdef SYS_rename
    if (number == SYS_rename)
        return true;
#endif
#ifdef SYS_renameat
    if (number == SYS_renameat)
        return true;
#endif
    return number == SYS_renameat2;
}

bool caller_is_writing(const struct request *req)
{
    const long number = syscall_of(req);

    return number == SYS_write || number == SYS_pwrite64 || number == SYS_writev ||
           number == SYS_pwritev || number == SYS_pwritev2 || number == SYS_io_submit;
}
