/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/brick_dir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include "core/env.h"
#include "fop/journal.h"
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/change.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/feature.h"
#include "mgmt/process/brick_process.h"

enum {
    BRICK_MODE = 0755,
    STORE_MODE = 0600
};

/* --- paths ------------------------------------------------------------------------------------ */

/* As realpath(3), also where the last name is not there yet. NULL: no memory. */
static char *path_resolve(const char *path)
{
    char *real = realpath(path, NULL), *whole = NULL;
    const char *name = strrchr(path, '/');

    if (real || !name || name == path)
        return real ? real : strdup(path);
    AUTO_FREE char *parent = strndup(path, (size_t)(name - path));
    AUTO_FREE char *real_parent = parent ? realpath(parent, NULL) : NULL;
    if (!real_parent)
        return strdup(path);
    return asprintf(&whole, "%s%s", strcmp(real_parent, "/") == 0 ? "" : real_parent, name) < 0
               ? NULL
               : whole;
}

/* Cuts off the last name: "/a/b", "/a", "/". false: it was the root. */
static bool path_rise(char *path)
{
    char *slash = strrchr(path, '/');

    if (!slash || !slash[1])
        return false;
    slash[slash == path] = '\0';
    return true;
}

static bool path_is_taken(const struct config *config, const char *real)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        for (unsigned j = 0; j < config->volumes[i]->brick_count; j++) {
            const struct brick *other = &config->volumes[i]->bricks[j];
            if (!gfid_equal(&other->node, &config->node))
                continue;
            AUTO_FREE char *its = path_resolve(other->path);
            if (!its || path_holds(its, real) || path_holds(real, its))
                return true;
        }
    return false;
}

bool brick_dir_is_taken(const struct config *config, const char *path)
{
    AUTO_FREE char *real = path_resolve(path);

    return !real || path_is_taken(config, real);
}

/* --- a new brick: each step returns 0, or refuses --------------------------------------------- */

struct making {
    struct change *change;
    struct brick *brick;
    bool is_forced;
    int fd, ret;
};

static int step_place(struct making *making)
{
    const struct brick *brick = making->brick;
    AUTO_FREE char *real = path_resolve(brick->path);

    if (!real)
        return -ENOMEM;
    if (path_is_taken(making->change->next, real))
        return refuse(making->change,
                      "Brick: %s:%s not available. Brick may be containing or be contained by an "
                      "existing brick.",
                      brick->host, brick->path);
    int ret = 0;
    for_each_feature(feature)
        if (ret == 0 && feature->check_brick)
            ret = feature->check_brick(making->change, brick, real);
    return ret;
}

static int step_directory(struct making *making)
{
    struct change *change = making->change;
    const struct brick *brick = making->brick;
    const char *work_dir = change->glusterd->paths.work_dir;

    int ret = brick_dirs_note(&change->dirs, work_dir, &change->id, brick->path);
    if (ret < 0)
        return refuse(change, "Cannot write to %s: %s", work_dir, strerror(-ret));
    ret = env_mkdirat(AT_FDCWD, brick->path, BRICK_MODE);
    if (ret == 0)
        ret = env_fchmodat(AT_FDCWD, brick->path, BRICK_MODE, 0); /* whatever the umask */
    if (ret < 0 && ret != -EEXIST)
        return refuse(change, "Failed to create brick directory for brick %s:%s. Reason : %s ",
                      brick->host, brick->path, strerror(-ret));
    making->fd = brick_dir_open(brick->path);
    if (making->fd == -ENOTDIR || making->fd == -ELOOP)
        return refuse(change, "The provided path %s which is already present, is not a directory",
                      brick->path);
    return MIN(making->fd, 0);
}

static int step_work_dir(struct making *making)
{
    AUTO_FREE char *work_dir = path_resolve(making->change->glusterd->paths.work_dir);
    AUTO_FREE char *real = path_resolve(making->brick->path);

    if (!work_dir || !real)
        return -ENOMEM;
    if (path_holds(work_dir, real))
        return refuse(making->change,
                      "Brick isn't allowed to be created inside glusterd's working directory.");
    if (path_holds(real, work_dir))
        return refuse(making->change, "%s contains glusterd's working directory",
                      making->brick->path);
    return 0;
}

#define OR_FORCE " Or use 'force' at the end of the command if you want to override this behavior."

static int step_device(struct making *making)
{
    const struct brick *brick = making->brick;
    struct stat own, parent, root;

    int ret = env_fstat(making->fd, &own);
    if (ret == 0)
        ret = env_fstatat(making->fd, "..", &parent, 0);
    if (ret == 0)
        ret = env_fstatat(AT_FDCWD, "/", &root, 0);
    if (ret < 0 || making->is_forced)
        return ret;
    if (own.st_dev != parent.st_dev)
        return refuse(making->change,
                      "The brick %s:%s is a mount point. Please create a sub-directory under the "
                      "mount point and use that as the brick directory." OR_FORCE,
                      brick->host, brick->path);
    if (parent.st_dev == root.st_dev)
        return refuse(
            making->change,
            "The brick %s:%s is being created in the root partition. It is recommended "
            "that you don't use the system's root partition for storage backend." OR_FORCE,
            brick->host, brick->path);
    return 0;
}

static int step_xattrs(struct making *making)
{
    static const char name[] = "trusted.glusterfs.test", value[] = "working";

    int ret = env_fsetxattr(making->fd, name, value, sizeof(value), 0);
    if (ret == 0)
        ret = env_fremovexattr(making->fd, name);
    if (ret < 0)
        return refuse(making->change,
                      "Glusterfs is not supported on brick: %s:%s.\nSetting extended attributes "
                      "failed, reason: %s.",
                      making->brick->host, making->brick->path, strerror(-ret));
    return 0;
}

static bool path_is_labelled(const char *path)
{
    return env_getxattr(path, BRICK_LABEL, NULL, 0, true) >= 0 ||
           env_getxattr(path, "trusted.gfid", NULL, 0, true) >= 0;
}

/* The line of today, the one of old guides, and the cure. */
static int step_labels(struct making *making)
{
    const char *path = making->brick->path;
    AUTO_FREE char *at = strdup(path);

    if (!at)
        return -ENOMEM;
    if (making->is_forced)
        return 0;
    do {
        if (path_is_labelled(at))
            return refuse(making->change,
                          "%s%s is already part of a volume\n"
                          "%s or a prefix of it is already part of a volume\n"
                          "If no volume needs it any more, free it:\n"
                          "setfattr -x trusted.glusterfs.volume-id %s\n"
                          "setfattr -x trusted.gfid %s",
                          strcmp(at, path) == 0 ? "" : "parent directory ", at, path, at, at);
    } while (path_rise(at));
    return 0;
}

static int step_label(struct making *making)
{
    const gfid_t *id = &making->change->id;

    int ret = env_fsetxattr(making->fd, BRICK_LABEL, id, sizeof(*id),
                            making->is_forced ? 0 : XATTR_CREATE);
    if (ret < 0)
        return refuse(making->change, "Failed to set extended attributes %s, reason: %s",
                      BRICK_LABEL, strerror(-ret));
    ret = env_mkdirat(making->fd, BRICK_STORE, STORE_MODE);
    /* Without its label, the brick would not start after a power cut. */
    return ret < 0 && ret != -EEXIST ? ret : env_fsync(making->fd, false);
}

/* Not synced: without the file, readers of the journal only compare more than they need to. */
static int step_unused(struct making *making)
{
    const struct volume *volume = config_volume(making->change->next, making->change->name);

    if (!volume || !journal_generation(volume))
        return 0;
    AUTO_FD fd = env_openat(making->fd, JOURNAL_UNUSED_FILE,
                            O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, STORE_MODE);
    return MIN(fd, 0);
}

int brick_dir_describe(int fd, struct brick *brick)
{
    struct statvfs fs;
    struct stat own, above;
    AUTO_FREE char *real = path_resolve(brick->path);
    AUTO_FREE char *root = real ? strdup(real) : NULL, *parent = real ? strdup(real) : NULL;

    if (!parent || !root)
        return -ENOMEM;
    int ret = env_fstatvfs(fd, &fs);
    if (ret == 0)
        ret = env_fstat(fd, &own);
    while (ret == 0 && path_rise(parent) && env_fstatat(AT_FDCWD, parent, &above, 0) == 0 &&
           above.st_dev == own.st_dev)
        strcpy(root, parent);
    size_t bytes = strcmp(root, "/") == 0 ? 0 : strlen(root);
    free(brick->mount_dir);
    brick->mount_dir = strdup(real[bytes] ? real + bytes : "/");
    brick->fsid = fs.f_fsid;
    return ret < 0 || brick->mount_dir ? ret : -ENOMEM;
}

static int step_describe(struct making *making)
{
    return brick_dir_describe(making->fd, making->brick);
}

static void make_job(void *arg)
{
    static int (*const steps[])(struct making *) = {
        step_place,  step_directory, step_work_dir, step_device,
        step_xattrs, step_labels,    step_label,    step_unused, step_describe,
    };
    struct making *making = arg;

    for (unsigned i = 0; i < ARRAY_SIZE(steps) && making->ret == 0; i++)
        making->ret = steps[i](making);
    if (making->ret < 0 && !making->change->message)
        making->ret = refuse(making->change, "Cannot use brick %s:%s: %s", making->brick->host,
                             making->brick->path, strerror(-making->ret));
    if (making->fd >= 0)
        close(making->fd);
}

int brick_dir_make(struct change *change, struct brick *brick, bool is_forced)
{
    return config_is_alone(change->next) ? brick_dir_make_here(change, brick, is_forced)
                                         : brick_pending_make(change, brick, is_forced);
}

int brick_dir_make_here(struct change *change, struct brick *brick, bool is_forced)
{
    struct making making = { change, brick, is_forced, -1, 0 };

    if (change->glusterd->is_witness)
        return refuse(change, "%s is a witness, which holds no bricks", brick->host);
    hop(pool_default(), make_job, &making);
    return making.ret;
}

/* --- a brick that is to start ----------------------------------------------------------------- */

struct checking {
    struct change *change;
    const struct brick *brick;
    bool is_forced;
    int ret;
};

static int label_add(struct checking *checking, int fd)
{
    struct change *change = checking->change;
    const char *work_dir = change->glusterd->paths.work_dir;

    int ret = brick_dirs_note(&change->dirs, work_dir, &change->id, checking->brick->path);
    if (ret == 0)
        ret = env_fsetxattr(fd, BRICK_LABEL, &change->id, sizeof(change->id), XATTR_CREATE);
    if (ret == 0)
        ret = env_fsync(fd, false);
    if (ret < 0)
        return refuse(change, "Failed to set extended attribute %s on %s. Reason : %s", BRICK_LABEL,
                      checking->brick->path, strerror(-ret));
    return 0;
}

/* Of a brick that was elsewhere: what is there is the directory on which its disk was mounted. */
static bool is_on_root_now(int fd, const struct brick *brick)
{
    AUTO_FD root_fd = env_openat(AT_FDCWD, "/", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct statvfs here, root;

    return brick->fsid && env_fstatvfs(fd, &here) == 0 && here.f_fsid != brick->fsid &&
           env_fstatvfs(root_fd, &root) == 0 && root.f_fsid == here.f_fsid;
}

/* The path of the file system's top as it was when the brick was made; owned. NULL: not known. */
static char *disk_path(const struct brick *brick)
{
    AUTO_FREE char *path = path_resolve(brick->path);
    size_t bytes = path ? strlen(path) : 0;
    const char *below = brick->mount_dir ? brick->mount_dir : "";

    if (strcmp(below, "/") == 0)
        return TAKE(path);
    if (!below[0] || bytes < strlen(below) || strcmp(path + bytes - strlen(below), below) != 0)
        return NULL;
    path[bytes - strlen(below)] = '\0';
    return TAKE(path);
}

/* What is there is the directory on which the brick's disk was mounted. */
static bool is_disk_missing(int fd, const struct brick *brick)
{
    AUTO_FREE char *path = disk_path(brick);
    struct stat top, above;

    if (is_on_root_now(fd, brick))
        return true;
    if (!path || !path[0]) /* it was made on the root partition */
        return false;
    AUTO_FD top_fd = env_openat(AT_FDCWD, path, O_PATH | O_DIRECTORY | O_CLOEXEC, 0);
    return env_fstat(top_fd, &top) == 0 && env_fstatat(top_fd, "..", &above, 0) == 0 &&
           top.st_dev == above.st_dev && top.st_ino != above.st_ino;
}

static int brick_check(struct checking *checking)
{
    struct change *change = checking->change;
    const struct brick *brick = checking->brick;
    gfid_t label;
    char expected[UUID_TEXT_SIZE], found[UUID_TEXT_SIZE];

    AUTO_FD fd = brick_dir_open(brick->path);
    if (fd < 0 && checking->is_forced)
        return 0; /* the brick itself will say why it cannot start */
    if (fd < 0)
        return refuse(change, "Failed to find brick directory %s for volume %s. Reason : %s",
                      brick->path, change->name, strerror(-fd));
    int ret = brick_dir_label(fd, &label);
    if (ret == -EIO && checking->is_forced)
        return 0; /* likewise */
    if (ret == -ENODATA && checking->is_forced && is_disk_missing(fd, brick))
        return refuse(change,
                      "Brick directory %s has no volume id, and the brick's disk is not mounted: "
                      "mount it first",
                      brick->path);
    if (ret == -ENODATA && checking->is_forced)
        return label_add(checking, fd);
    if (ret < 0)
        return refuse(change, "Failed to get extended attribute %s for brick dir %s. Reason : %s",
                      BRICK_LABEL, brick->path, strerror(-ret));
    if (!gfid_equal(&label, &change->id))
        return refuse(
            change, "Volume id mismatch for brick %s:%s. Expected volume id %s, volume id %s found",
            brick->host, brick->path, gfid_format(&change->id, expected),
            gfid_format(&label, found));
    return 0;
}

static void check_job(void *arg)
{
    struct checking *checking = arg;
    checking->ret = brick_check(checking);
}

int brick_dir_check(struct change *change, const struct brick *brick, bool is_forced)
{
    return config_is_alone(change->next) ? brick_dir_check_here(change, brick, is_forced)
                                         : brick_pending_check(change, brick, is_forced);
}

/* A failure shows when the brick starts. */
static void own_bricks_prepare(struct glusterd *glusterd, const char *name)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    char error[BRICKS_ERROR_SIZE];

    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &config->node))
            (void)brick_prepare_features(&glusterd->paths, volume, i, error);
}

int brick_dir_check_here(struct change *change, const struct brick *brick, bool is_forced)
{
    struct checking checking = { change, brick, is_forced, 0 };

    own_bricks_prepare(change->glusterd, change->name);
    hop(pool_default(), check_job, &checking);
    return checking.ret;
}
