/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: each sync takes as many milliseconds as /run/sync-delay says. If "queued" follows the
 * number, syncs take turns, as on a hard disk. It cannot see io_uring. */
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long queued_us(long own_us)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static long idle_at_us;
    struct timespec now;

    pthread_mutex_lock(&mutex);
    clock_gettime(CLOCK_MONOTONIC, &now);
    const long now_us = now.tv_sec * 1000000 + now.tv_nsec / 1000;
    const long wait_us = own_us + (idle_at_us > now_us ? idle_at_us - now_us : 0);
    idle_at_us = now_us + wait_us;
    pthread_mutex_unlock(&mutex);
    return wait_us;
}

static int sync_slowly(long call, int fd)
{
    char text[32] = "";
    const int setting = open("/run/sync-delay", O_RDONLY | O_CLOEXEC);

    if (setting >= 0) {
        const long us = read(setting, text, sizeof(text) - 1) > 0 ? 1000 * strtol(text, NULL, 10)
                                                                  : 0;
        close(setting);
        usleep((useconds_t)(strstr(text, "queued") ? queued_us(us) : us));
    }
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int fdatasync(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}

int syncfs(int fd)
{
    return sync_slowly(SYS_syncfs, fd);
}
