/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterfs --hand-over. It asks through the mount itself, so the kernel says who is calling. */
#include <mntent.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/map.h"
#include "daemon/handover/handover.h"

#define WAKE_INTERVAL_NS (5 * NS_PER_MS)

struct waker {
    int fd;
    _Atomic bool is_done;
};

static void *waker_run(void *arg)
{
    struct waker *waker = arg;

    for (; !waker->is_done; env_sleep(WAKE_INTERVAL_NS))
        (void)ioctl(waker->fd, HANDOVER_IOCTL_WAKE);
    return NULL;
}

static int request_send(int fd, struct handover_result *result)
{
    struct waker waker = { .fd = fd };
    pthread_t thread;
    int ret = -pthread_create(&thread, NULL, waker_run, &waker);

    if (ret < 0)
        return ret;
    ret = ioctl(fd, HANDOVER_IOCTL, result) < 0 ? -errno : 0;
    waker.is_done = true;
    pthread_join(thread, NULL);
    result->why[sizeof(result->why) - 1] = '\0';
    return ret;
}

static bool refuse(const char *path, const char *why)
{
    fprintf(stderr, "%s: not handed over: %s\n", path, why);
    return false;
}

/* `done` has the devices so far, because a bind mount has the same process as its source. */
static bool mount_hand_over(const char *path, struct map *done)
{
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct handover_result result = { 0 };
    struct stat st;
    int ret = env_fstatat(AT_FDCWD, path, &st, 0);

    if (ret == 0 && map_get(done, &st.st_dev, sizeof(st.st_dev)))
        return true;
    if (ret < 0 || fd < 0)
        return refuse(path, strerror(-(ret ?: fd)));
    ret = map_put(done, &st.st_dev, sizeof(st.st_dev)) ? request_send(fd, &result) : -ENOMEM;
    if (ret == -ENOTTY || ret == -ENOSYS)
        return refuse(path, "it runs GlusterFS or Mortar before 0.7: unmount it and mount again");
    if (ret == -EIO)
        return refuse(path, "its process has died meanwhile: see the mount's log");
    if (ret == -EPERM)
        return refuse(path, "only root or the mount's owner may do that");
    if (ret < 0 || result.pid == 0)
        return refuse(path, ret < 0 ? strerror(-ret) : result.why);
    printf("%s: handed over to process %d after a pause of %u ms\n", path, result.pid,
           result.pause_ms);
    return true;
}

/* The keys are the mount points. */
static int mounts_list(struct map *mounts)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    int ret = 0;

    if (!table)
        return -errno;
    for (const struct mntent *mount; (mount = getmntent(table));)
        if ((strcmp(mount->mnt_type, "fuse.glusterfs") == 0 ||
             strcmp(mount->mnt_type, "fuseblk.glusterfs") == 0) &&
            !map_put(mounts, mount->mnt_dir, strlen(mount->mnt_dir)))
            ret = -ENOMEM;
    endmntent(table);
    return ret;
}

static bool named_hand_over(const char *word, const struct map *mounts, struct map *done)
{
    AUTO_FREE char *path = realpath(word, NULL);

    if (!path)
        return refuse(word, strerror(errno));
    if (!map_get(mounts, path, strlen(path)))
        return refuse(word, "it is not the mount point of a volume");
    return mount_hand_over(path, done);
}

int hand_over_main(int argc, char **argv)
{
    const bool is_all = argc == 2 && strcmp(argv[1], "--all") == 0;
    struct map mounts = map_of(sizeof(bool)), done = map_of(sizeof(bool));

    if (argc < 2 || (!is_all && argv[1][0] == '-')) {
        fputs("Usage: glusterfs " HAND_OVER_VERB " MOUNTPOINT... | --all\n", stderr);
        return STATUS_BAD_ARGUMENT;
    }
    const int ret = mounts_list(&mounts);
    bool is_ok = ret == 0 || refuse("/proc/self/mounts", strerror(-ret));
    for (const void *at = NULL; is_all && (at = map_next(&mounts, at));)
        is_ok &= mount_hand_over(map_key(&mounts, at), &done);
    for (int i = 1; !is_all && i < argc; i++)
        is_ok &= named_hand_over(argv[i], &mounts, &done);
    map_clear(&mounts, NULL);
    map_clear(&done, NULL);
    return !is_ok;
}
