/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/callers/capabilities.h"

#include <errno.h>
#include <stdio.h>

#include "core/env.h"
#include "xlators/mount/fuse/host/groups.h"

/* A process has every capability in a user namespace that it has created. */
static bool shares_user_namespace(uint32_t pid)
{
    char path[sizeof("/proc/4294967295/ns/user")];
    struct stat own, theirs;
    const int ret = env_fstatat(AT_FDCWD, "/proc/self/ns/user", &own, 0);

    if (ret < 0)
        return ret == -ENOENT; /* the kernel has no user namespaces */
    snprintf(path, sizeof(path), "/proc/%u/ns/user", pid);
    return env_fstatat(AT_FDCWD, path, &theirs, 0) == 0 && own.st_dev == theirs.st_dev &&
           own.st_ino == theirs.st_ino;
}

bool caller_is_root_with(const struct request *req, unsigned capability)
{
    return req->in.uid == 0 && (process_capabilities((int32_t)req->in.pid) >> capability & 1) &&
           shares_user_namespace(req->in.pid);
}

bool caller_is_root_without(const struct request *req, unsigned capability)
{
    uint32_t uid, gid, parent;

    return req->in.uid == 0 && !caller_is_root_with(req, capability) &&
           process_ids_read((int32_t)req->in.pid, &uid, &gid, &parent) && uid == 0;
}
