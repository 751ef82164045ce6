/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/fusermount.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/env_local.h"

/* Not through PATH: the caller's may lack it, or lead through the mount. */
static const char *helper_find(void)
{
    static const char *const places[] = { "/run/wrappers/bin/fusermount3", "/bin/fusermount3",
                                          "/usr/local/bin/fusermount3" };

    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        if (access(places[i], X_OK) == 0)
            return places[i];
    return "/usr/bin/fusermount3";
}

/* The helper gets `channel`, unless that is -1, as its standard input. */
static int helper_run(const char *option, const char *mountpoint, int channel)
{
    char *argv[] = { "fusermount3", (char *)option, "--", (char *)mountpoint, NULL };
    char *environment[] = { "_FUSE_COMMFD=0", NULL };
    posix_spawn_file_actions_t actions;
    int status = 0;
    pid_t child;

    posix_spawn_file_actions_init(&actions);
    int ret = channel < 0 ? 0 : posix_spawn_file_actions_adddup2(&actions, channel, STDIN_FILENO);
    if (ret == 0)
        ret = posix_spawn(&child, helper_find(), &actions, NULL, argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    if (ret != 0)
        return -ret;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return status == 0 ? 0 : -EPERM;
}

static int descriptor_receive(int channel)
{
    AUTO_FD fd = -1;
    char byte;

    if (env_local_receive(channel, &byte, 1, &fd) != 1 || fd < 0)
        return -EPERM;
    return fcntl(fd, F_SETFL, O_NONBLOCK) < 0 ? -errno : TAKE_FD(fd);
}

/* The helper's -o argument, owned. It always adds nosuid and nodev. */
static char *options_format(const struct mount_request *request, unsigned long flags,
                            const char *data)
{
    char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);

    if (!out)
        return NULL;
    fprintf(out, "-osubtype=glusterfs,default_permissions,max_read=%u%s%s%s%s%s,fsname=",
            request->max_read, flags & MS_RDONLY ? ",ro" : "", flags & MS_NOEXEC ? ",noexec" : "",
            flags & MS_NOATIME ? ",noatime" : "", flags & MS_SYNCHRONOUS ? ",sync" : "", data);
    for (const char *at = request->source; *at; at++)
        fprintf(out, "%s%c", *at == ',' || *at == '\\' ? "\\" : "", *at);
    if (fclose(out) != 0)
        free(TAKE(text));
    return text;
}

int fusermount_mount(struct mount_request *request, unsigned long flags, const char *data)
{
    AUTO_FREE char *options = options_format(request, flags, data);
    int pair[2];

    int ret = options ? env_local_pair(pair) : -ENOMEM;
    if (ret < 0)
        return ret;
    AUTO_FD ours = pair[0];
    AUTO_FD theirs = pair[1];
    ret = helper_run(options, request->path, theirs);
    if (ret == 0)
        ret = descriptor_receive(ours);
    if (ret >= 0)
        request->fd = ret;
    return MIN(ret, 0);
}

int fusermount_unmount(const char *mountpoint, bool is_lazy)
{
    return helper_run(is_lazy ? "-uqz" : "-uq", mountpoint, -1);
}
