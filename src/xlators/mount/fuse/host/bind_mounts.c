/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/bind_mounts.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "core/env.h"
#include "core/map.h"

/* The table writes blanks, tabs, newlines and backslashes as \ooo. */
static void unescape(char *text)
{
    char *to = text;

    for (const char *from = text; *from; to++) {
        const bool is_escaped = from[0] == '\\' && strspn(from + 1, "01234567") >= 3;
        *to = is_escaped ? (char)((from[1] & 3) << 6 | (from[2] & 7) << 3 | (from[3] & 7)) : *from;
        from += is_escaped ? 4 : 1;
    }
    *to = '\0';
}

static void table_read(const char *process, uint64_t dev, bound_name_fn *fn, void *arg)
{
    AUTO_FREE char *line = NULL;
    unsigned major, minor;
    size_t size = 0;
    char path[64];

    snprintf(path, sizeof(path), "%s/mountinfo", process);
    FILE *table = fopen(path, "re");
    if (!table)
        return;
    for (int root = 0; getline(&line, &size, table) > 0;) {
        if (sscanf(line, "%*d %*d %u:%u %n", &major, &minor, &root) < 2 ||
            makedev(major, minor) != dev)
            continue;
        line[root + strcspn(line + root, " ")] = '\0';
        char *slash = strrchr(line + root, '/');
        if (!slash || !slash[1])
            continue;
        unescape(slash + 1);
        fn(slash + 1, arg);
    }
    fclose(table);
}

void bind_mounts_each(uint64_t dev, bound_name_fn *fn, void *arg)
{
    struct map seen = { .value_bytes = 1 };
    char path[64];
    glob_t processes;
    struct stat st;

    if (glob("/proc/[0-9]*", GLOB_NOSORT, NULL, &processes) != 0)
        return;
    for (size_t i = 0; i < processes.gl_pathc; i++) {
        snprintf(path, sizeof(path), "%s/ns/mnt", processes.gl_pathv[i]);
        if (env_fstatat(AT_FDCWD, path, &st, 0) == 0 &&
            !map_get(&seen, &st.st_ino, sizeof(st.st_ino)) &&
            map_put(&seen, &st.st_ino, sizeof(st.st_ino)))
            table_read(processes.gl_pathv[i], dev, fn, arg);
    }
    map_clear(&seen, NULL);
    globfree(&processes);
}
