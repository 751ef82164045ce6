/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_proc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

enum {
    HEAD_SIZE = 512, /* the fields that we need come early */
    PATH_SIZE = 64,
};

static bool head_read(int dir, const char *path, char text[HEAD_SIZE])
{
    AUTO_FD fd = openat(dir, path, O_RDONLY | O_CLOEXEC);
    const ssize_t bytes = fd < 0 ? -1 : read(fd, text, HEAD_SIZE - 1);

    text[MAX(bytes, 0)] = '\0';
    return bytes > 0;
}

/* 0: there is no such field. */
static uint64_t field_of(const char *text, const char *name)
{
    const char *at = strstr(text, name);

    return at ? strtoull(at + strlen(name), NULL, 10) : 0;
}

int env_thread_lineage(pid_t thread, struct env_lineage *ret_lineage)
{
    char path[PATH_SIZE], text[HEAD_SIZE];

    snprintf(path, sizeof(path), "/proc/%d/status", thread);
    if (!head_read(AT_FDCWD, path, text))
        return -ESRCH;
    *ret_lineage = (struct env_lineage){ .process = (pid_t)field_of(text, "\nTgid:"),
                                         .parent = (pid_t)field_of(text, "\nPPid:") };
    return 0;
}

int env_open_files_each(pid_t process, env_open_file_fn *fn, void *arg)
{
    char path[PATH_SIZE], text[HEAD_SIZE];
    int ret = -ENOENT;

    snprintf(path, sizeof(path), "/proc/%d/fdinfo", process);
    DIR *dir = opendir(path);
    if (!dir)
        return ret;
    for (const struct dirent *entry; ret < 0 && (entry = readdir(dir));) {
        const int fd = (int)strtol(entry->d_name, NULL, 10);
        if (head_read(dirfd(dir), entry->d_name, text) && fn(fd, field_of(text, "\nino:"), arg))
            ret = fd;
    }
    closedir(dir);
    return ret;
}

void env_open_file_path(pid_t process, int fd, char *ret_path, size_t size)
{
    char link[PATH_SIZE];

    snprintf(link, sizeof(link), "/proc/%d/fd/%d", process, fd);
    const ssize_t bytes = readlink(link, ret_path, size - 1);
    ret_path[MAX(bytes, 0)] = '\0';
}

/* line: of mountinfo, whose last field has the file system's own options. */
static int atimes_kept(const char *options, const char *line)
{
    const char *own = strrchr(line, ' ');

    if (strncmp(options, "ro", 2) == 0 || strncmp(own, " ro,", 4) == 0 ||
        strstr(options, ",noatime"))
        return ENV_KEEPS_FILE_ATIME | ENV_KEEPS_DIR_ATIME;
    return strstr(options, ",nodiratime") ? ENV_KEEPS_DIR_ATIME : 0;
}

int env_mounts_keep_atime(pid_t thread, dev_t device)
{
    char path[PATH_SIZE] = "/proc/self/mountinfo", options[128];
    AUTO_FREE char *line = NULL;
    unsigned major, minor;
    size_t size = 0;
    int kept = -ENOENT;

    if (thread)
        snprintf(path, sizeof(path), "/proc/%d/mountinfo", thread);
    FILE *table = fopen(path, "re");
    if (!table)
        return -ENOENT;
    while (getline(&line, &size, table) > 0)
        if (sscanf(line, "%*d %*d %u:%u %*s %*s %127s", &major, &minor, options) == 3 &&
            makedev(major, minor) == device)
            kept = atimes_kept(options, line) & (kept < 0 ? ~0 : kept);
    fclose(table);
    return kept;
}
