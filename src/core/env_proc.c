/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_proc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "core/env.h"

enum {
    HEAD_SIZE = 512, /* the fields that we need come early */
    PATH_SIZE = 64,
    STATUS_BYTES = 4096,
    STATUS_BYTES_MAX = 1 << 20, /* 65536 groups of ten digits and a blank */
};

static bool head_read(int dir, const char *path, char text[HEAD_SIZE])
{
    AUTO_FD fd = openat(dir, path, O_RDONLY | O_CLOEXEC);
    const ssize_t bytes = fd < 0 ? -1 : read(fd, text, HEAD_SIZE - 1);

    text[MAX(bytes, 0)] = '\0';
    return bytes > 0;
}

const char *env_status_field(const char *status, const char *key)
{
    char pattern[32];

    snprintf(pattern, sizeof(pattern), "\n%s:", key);
    const char *at = strstr(status, pattern);
    return at ? at + strlen(pattern) + strspn(at + strlen(pattern), " \t") : NULL;
}

uint64_t env_status_number(const char *status, const char *key, int base)
{
    return strtoull(env_status_field(status, key) ?: "", NULL, base);
}

bool env_status_has_kill(const char *status, const char *key)
{
    return env_status_number(status, key, 16) & 1U << (SIGKILL - 1);
}

/* One read gets all that fits. */
int env_status_read(pid_t thread, char **ret_status)
{
    char path[PATH_SIZE];

    snprintf(path, sizeof(path), "/proc/%d/status", thread);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return fd;
    for (size_t size = STATUS_BYTES; size <= STATUS_BYTES_MAX; size *= 4) {
        AUTO_FREE char *text = malloc(size + 1);
        const ssize_t ret = text ? env_preadv(fd, &(struct iovec){ text, size }, 1, 0) : -ENOMEM;
        if (ret < 0)
            return (int)ret;
        if ((size_t)ret < size) {
            text[ret] = '\0';
            *ret_status = TAKE(text);
            return 0;
        }
    }
    return -E2BIG;
}

int env_thread_lineage(pid_t thread, struct env_lineage *ret_lineage)
{
    AUTO_FREE char *status = NULL;

    if (env_status_read(thread, &status) < 0)
        return -ESRCH;
    *ret_lineage = (struct env_lineage){ .process = (pid_t)env_status_number(status, "Tgid", 10),
                                         .parent = (pid_t)env_status_number(status, "PPid", 10) };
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
        if (head_read(dirfd(dir), entry->d_name, text) &&
            fn(fd, env_status_number(text, "ino", 10), arg))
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
