/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/evict.h"

enum {
    SMALL_FILE_SECTORS = 256,
    EVICTORS_MAX = 8,
    FILES_PER_EVICTOR = 16,
};
#define GATHER_NS (10 * NS_PER_MS)

/* When space is short, whoever deletes is about to use it. */
bool evict_is_deferred(const struct posix *posix, const struct stat *st)
{
    return posix->fs_kind == ENV_FS_EXT4 && st->st_blocks <= SMALL_FILE_SECTORS &&
           !posix->is_short && !posix->is_full;
}

static int take_one(struct posix *posix)
{
    HOLD(&posix->mutex);
    return posix->evicting_count ? posix->evicting[--posix->evicting_count] : -1;
}

static void close_waiting(void *posix)
{
    for (int fd; (fd = take_one(posix)) >= 0;)
        env_close(fd);
}

static bool end_if_idle(struct posix *posix)
{
    HOLD(&posix->mutex);
    if (posix->evicting_count)
        return false;
    posix->evictors--;
    posix->closing--;
    fcond_wake_all(&posix->wake);
    return true;
}

static void evictor(void *posix)
{
    do {
        env_sleep(GATHER_NS);
        hop(pool_closing(), close_waiting, posix);
    } while (!end_if_idle(posix));
}

bool evict_enqueue(struct posix *posix, int fd)
{
    HOLD(&posix->mutex);
    if (posix->stopping || posix->evicting_count == ARRAY_SIZE(posix->evicting) ||
        posix->evicting_count >= posix->kept_max / 2)
        return false;
    if (posix->evictors < EVICTORS_MAX &&
        posix->evicting_count >= posix->evictors * FILES_PER_EVICTOR &&
        fiber_start("posix-evict", evictor, posix) == 0) {
        posix->evictors++;
        posix->closing++;
    }
    if (posix->evictors)
        posix->evicting[posix->evicting_count++] = fd;
    return posix->evictors > 0;
}

void evict_later(struct posix *posix, int fd)
{
    if (!evict_enqueue(posix, fd))
        env_close(fd);
}
