/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/sync/flusher.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"

enum {
    TEXT_SIZE = 4096, /* /proc/vmstat has our two lines within that */
};

struct proc_file {
    const char *path;
    char text[TEXT_SIZE];
};

static void read_hop(void *arg)
{
    struct proc_file *file = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, file->path, O_RDONLY | O_CLOEXEC, 0);

    if (fd >= 0 && env_preadv(fd, &(struct iovec){ file->text, TEXT_SIZE - 1 }, 1, 0) < 0)
        file->text[0] = '\0';
}

/* Owned; NULL: no memory. The text is empty after a failure. */
static struct proc_file *proc_read(const char *path)
{
    struct proc_file *file = calloc(1, sizeof(*file));

    if (file) {
        file->path = path;
        hop(pool_default(), read_hop, file);
    }
    return file;
}

/* The write-back for a sync is of one file system, and does not pass through this function. */
bool flusher_is_caller(const struct request *req)
{
    char path[32];

    snprintf(path, sizeof(path), "/proc/%u/stack", req->in.pid);
    AUTO_FREE struct proc_file *stack = req->in.pid ? proc_read(path) : NULL;
    return stack && strstr(stack->text, "__writeback_inodes_wb");
}

static uint64_t number_after(const char *text, const char *name)
{
    const char *found = strstr(text, name);

    return found ? strtoull(found + strlen(name), NULL, 10) : 0;
}

bool flusher_has_work(void)
{
    AUTO_FREE struct proc_file *stat = proc_read("/proc/vmstat");
    const uint64_t limit = stat ? number_after(stat->text, "\nnr_dirty_background_threshold ") : 0;

    return limit && number_after(stat->text, "\nnr_dirty ") > limit;
}

uint64_t flusher_expiry_ns(void)
{
    AUTO_FREE struct proc_file *file = proc_read("/proc/sys/vm/dirty_expire_centisecs");

    return file ? number_after(file->text, "") * 10 * NS_PER_MS : 0;
}
