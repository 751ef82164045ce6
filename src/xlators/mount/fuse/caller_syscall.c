/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/caller_syscall.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>

#define ASLEEP_POLL_NS NS_PER_MS

enum {
    ASLEEP_POLLS_MAX = 1000,
    NOT_READ = -2, /* -1 is a thread outside any call */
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

/* The caller may not have gone to sleep yet. */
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
    return end != caller.text ? number : NOT_READ;
}

enum caller_syscall caller_syscall(const struct request *req)
{
    switch (syscall_of(req)) {
#ifdef SYS_rename
    case SYS_rename:
#endif
#ifdef SYS_renameat
    case SYS_renameat:
#endif
    case SYS_renameat2:
        return CALLER_RENAMES;
    case SYS_ftruncate:
        return CALLER_TRUNCATES;
    case SYS_write:
    case SYS_pwrite64:
    case SYS_writev:
    case SYS_pwritev:
    case SYS_pwritev2:
    case SYS_io_submit:
        return CALLER_WRITES;
    case NOT_READ:
        return CALLER_HIDDEN;
    default:
        return CALLER_OTHER;
    }
}
