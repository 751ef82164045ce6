/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_processors.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/auto.h"

/* Reads the first line with that prefix, and returns the rest of it. NULL: there is none. */
static char *line_find(const char *path, const char *prefix, char *line, int size)
{
    FILE *file = fopen(path, "re");
    char *rest = NULL;

    while (file && !rest && fgets(line, size, file)) {
        line[strcspn(line, "\n")] = '\0';
        if (strncmp(line, prefix, strlen(prefix)) == 0)
            rest = line + strlen(prefix);
    }
    if (file)
        (void)fclose(file); /* it was only read */
    return rest;
}

/* cpu.max has "QUOTA PERIOD" or "max PERIOD". */
static unsigned quota_of(const char *root, const char *group)
{
    char path[PATH_MAX], line[64], *end;

    if (snprintf(path, sizeof(path), "%s%s/cpu.max", root, group) >= (int)sizeof(path) ||
        !line_find(path, "", line, sizeof(line)))
        return UINT_MAX;
    const unsigned long long quota = strtoull(line, &end, 10), period = strtoull(end, NULL, 10);
    if (quota == 0 || period == 0)
        return UINT_MAX;
    return (unsigned)MIN((quota - 1) / period + 1, (unsigned long long)UINT_MAX);
}

unsigned env_processor_quota(const char *membership, const char *root)
{
    char line[PATH_MAX];
    char *group = line_find(membership, "0::", line, sizeof(line));
    unsigned least = quota_of(root, ""); /* in a container, the root is its own cgroup */

    for (char *slash; group && (slash = strrchr(group, '/')); *slash = '\0') {
        const unsigned quota = quota_of(root, group);
        least = MIN(least, quota);
    }
    return least;
}

unsigned env_processor_count(void)
{
    static _Atomic unsigned count;
    cpu_set_t ours;

    if (count > 0)
        return count;
    /* It fails only if there are more than the set can hold. */
    const unsigned allowed = sched_getaffinity(0, sizeof(ours), &ours) < 0
                                 ? CPU_SETSIZE
                                 : (unsigned)CPU_COUNT(&ours);
    const unsigned quota = env_processor_quota("/proc/self/cgroup", "/sys/fs/cgroup");
    count = MIN(allowed, quota);
    return count;
}
