/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A sharded file's blocks lie on many bricks, so only a client can recount it. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>

#include "core/child.h"
#include "core/process.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/quota/quota.h"

/* Returns the pipe that will have its result. */
static int client_start(const struct paths *paths, const struct volume *volume)
{
    char program[PATH_MAX], verb[] = "recount-shards";
    char *const words[] = { program, verb, paths->socket, volume->name, NULL };
    int ends[2];
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
        return -errno;
    AUTO_FD result = ends[0];
    AUTO_FD output = ends[1];
    snprintf(program, sizeof(program), "%s/glusterfsd", paths->sbin_dir);
    const int ret = process_spawn(&(struct process_program){ .words = words, .output = output },
                                  &pid);
    if (ret < 0)
        return ret;
    (void)child_await(pid, 0); /* it goes into the background at once, or prints why not */
    return TAKE_FD(result);
}

int quota_shards_recount(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns,
                         char error[QUOTA_ERROR_SIZE])
{
    char *end;

    memset(error, 0, QUOTA_ERROR_SIZE);
    if (!volume_has(volume, "features.shard") || env_kind() == ENV_SIM)
        return 0;
    AUTO_FD result = client_start(&glusterd->paths, volume);
    const int ret = result < 0 ? result : env_poll(result, POLLIN, until_ns);
    if (ret < 0)
        return ret;
    if (env_readv(result, &(struct iovec){ error, QUOTA_ERROR_SIZE - 1 }, 1) <= 0)
        return -ECANCELED;
    error[strcspn(error, "\n")] = '\0';
    const unsigned long count = strtoul(error, &end, 10);
    return end == error || *end ? -EIO : (int)MIN(count, (unsigned long)INT_MAX);
}
