/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/death.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>

#include "core/env.h"
#include "core/log.h"
#include "xlators/mount/fuse/host/fusermount.h"

/* Not -1000: a container at its memory limit would hang, with no process left to kill. */
void oom_score_lower(void)
{
    char inherited = 0, score[] = "-900";
    AUTO_FD fd = env_openat(AT_FDCWD, "/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC, 0);

    if (fd < 0 || env_preadv(fd, &(struct iovec){ &inherited, 1 }, 1, 0) != 1 || inherited != '0')
        return;
    /* It fails without CAP_SYS_RESOURCE. */
    (void)env_pwritev(fd, &(struct iovec){ score, strlen(score) }, 1, 0, 0);
}

/* Of several mounts at one place, the last is on top. */
static bool is_volume(const char *path)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    bool is_ours = false;

    if (!table)
        return false;
    for (const struct mntent *mount; (mount = getmntent(table));)
        if (strcmp(mount->mnt_dir, path) == 0)
            is_ours = strcmp(mount->mnt_type, "fuse.glusterfs") == 0 ||
                      strcmp(mount->mnt_type, "fuseblk.glusterfs") == 0;
    endmntent(table);
    return is_ours;
}

/* A live mount without bricks fails most requests in the same way. But Mortar answers for the first
 * name by itself, and GlusterFS for the second. The kernel checks no permission for them. */
bool mount_is_dead(const char *path)
{
    return is_volume(path) && env_getxattr(path, "security.", NULL, 0, true) == -ENOTCONN &&
           env_getxattr(path, "security.capability", NULL, 0, true) == -ENOTCONN;
}

/* Logs the first one. */
static bool has_mounts_below(const char *path)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    const size_t length = strlen(path);
    const struct mntent *mount;

    if (!table)
        return false;
    while ((mount = getmntent(table)) &&
           (strncmp(mount->mnt_dir, path, length) != 0 || mount->mnt_dir[length] != '/'))
        continue;
    if (mount)
        log_error("fuse", 0,
                  "%s is mounted below the dead mount: run umount -l %s, and mount both again",
                  mount->mnt_dir, path);
    endmntent(table);
    return mount != NULL;
}

int dead_mount_detach(const char *mountpoint)
{
    AUTO_FREE char *path = realpath(mountpoint, NULL);

    while (path && mount_is_dead(path)) {
        if (has_mounts_below(path))
            return -EBUSY;
        if ((geteuid() == 0 ? umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW)
                            : fusermount_unmount(path, true)) < 0)
            return 0; /* mounting then fails, and says why */
        log_warn("fuse", 0, "replacing the dead mount on %s", path);
    }
    return 0;
}
