/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/caller.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"

bool caller_is_dying(const struct call *call)
{
    char path[32], text[4096];
    struct iovec iov = { text, sizeof(text) - 1 };

    if (call->client || call->pid <= 0 || env_kind() == ENV_SIM)
        return false;
    snprintf(path, sizeof(path), "/proc/%d/status", (int)call->pid);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_preadv(fd, &iov, 1, 0);
    text[MAX(bytes, 0)] = '\0';
    const char *pending = strstr(text, "\nSigPnd:");
    return pending && strtoull(pending + 8, NULL, 16) & 1ull << (SIGKILL - 1);
}
