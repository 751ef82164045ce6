/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the holder from being in the way. Its directory would keep the file system after an
 * unmount, so it leaves then. And Linux waits for a ring's reply without limit, so a stopped mount
 * would keep the host from shutting down: it is continued once a sync has waited for it. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "xlators/mount/fuse/host/holder.h"

enum {
    LOOK_INTERVAL_S = 5,
    LOOKS_MAX = 3, /* in a row, that find a sync waiting */
};

static struct watch {
    struct holder *holder;
    int channel;
    FILE *mounts;
} watch;

static bool is_mounted(void)
{
    AUTO_FREE char *line = NULL;
    size_t size = 0;
    unsigned major, minor;

    fflush(watch.mounts); /* or a short table would come from the buffer again */
    rewind(watch.mounts);
    while (getline(&line, &size, watch.mounts) > 0)
        if (sscanf(line, "%*d %*d %u:%u", &major, &minor) == 2 &&
            makedev(major, minor) == watch.holder->start.dev)
            return true;
    return false;
}

/* statmount(2), since Linux 6.8. Unlike a stat of the path, it cannot make an umount find the mount
 * busy. */
static bool first_mount_exists(void)
{
    enum {
        STATMOUNT_CALL = 457,
        STATMOUNT_BYTES = 1024,
    };
    const struct {
        uint32_t size, spare;
        uint64_t id, fields;
    } request = { sizeof(request), .id = watch.holder->mount_id };
    uint64_t reply[STATMOUNT_BYTES / sizeof(uint64_t)];

    return request.id && syscall(STATMOUNT_CALL, &request, reply, sizeof(reply), 0) == 0;
}

static void *mounts_watch(void *unused)
{
    (void)unused;
    /* A table that changes while it is read may seem to lack a line. */
    for (int misses = 0; misses < 2;) {
        misses = first_mount_exists() || is_mounted() ? 0 : misses + 1;
        if (misses == 0)
            poll(&(struct pollfd){ .fd = fileno(watch.mounts), .events = POLLPRI }, 1, -1);
    }
    shutdown(watch.channel, SHUT_RDWR);
    return NULL;
}

static void text_read(const char *path, char *text, size_t size)
{
    const int fd = open(path, O_RDONLY);
    const ssize_t bytes = fd < 0 ? 0 : read(fd, text, size - 1);

    text[MAX(bytes, 0)] = '\0';
    if (fd >= 0)
        close(fd);
}

static bool mount_is_stopped(void)
{
    char path[32], text[128];

    snprintf(path, sizeof(path), "/proc/%d/stat", watch.holder->mount_process);
    text_read(path, text, sizeof(text));
    const char *name_end = strrchr(text, ')');
    return getppid() == watch.holder->mount_process && name_end && strncmp(name_end, ") T", 3) == 0;
}

static bool host_is_syncing(void)
{
    bool is_found = false;
    char text[32];
    glob_t threads;

    if (glob("/proc/[0-9]*/task/*/syscall", GLOB_NOSORT, NULL, &threads) != 0)
        return false;
    for (size_t i = 0; i < threads.gl_pathc && !is_found; i++) {
        text_read(threads.gl_pathv[i], text, sizeof(text));
        is_found = strtol(text, NULL, 10) == SYS_sync;
    }
    globfree(&threads);
    return is_found;
}

static void *process_watch(void *unused)
{
    const struct holder *holder = watch.holder;

    (void)unused;
    for (int looks = 0;; sleep(LOOK_INTERVAL_S)) {
        const bool is_in_the_way = holder->bell_count > 0 && mount_is_stopped() &&
                                   (holder->is_syncing || host_is_syncing());
        looks = is_in_the_way ? looks + 1 : 0;
        if (looks >= LOOKS_MAX)
            kill(holder->mount_process, SIGCONT);
    }
    return NULL;
}

int holder_watch_start(struct holder *holder, int channel)
{
    watch = (struct watch){ holder, channel, fopen("/proc/self/mountinfo", "r") };
    if (!watch.mounts)
        return -errno;
    return holder_thread_start(mounts_watch, NULL) ?: holder_thread_start(process_watch, NULL);
}
