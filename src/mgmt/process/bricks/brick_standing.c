/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/bricks/brick_standing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "brick/contents.h"
#include "brick/standing_file.h"
#include "core/env.h"
#include "core/log.h"
#include "mgmt/config/lost_blocks.h"
#include "mgmt/config/topology.h"
#include "mgmt/config/volume.h"
#include "mgmt/process/bricks/fragment_place.h"
#include "mgmt/process/services/heal_service.h"

struct check {
    const struct volume *volume;
    const struct brick *brick;
    const char *id;
    char *error;
    int ret;
};

#define FAIL(check, ret, ...) (snprintf((check)->error, BRICKS_ERROR_SIZE, __VA_ARGS__), ret)

/* The brick would find these faults too, but a label that arrived in between would let it start
 * without the other checks. */
static int label_check(struct check *check, int fd)
{
    const char *path = check->brick->path;
    char wanted[UUID_TEXT_SIZE], found[UUID_TEXT_SIZE];
    gfid_t label;

    if (fd == -ENOENT)
        return FAIL(check, fd,
                    "brick directory %.300s does not exist: mount its disk, and the brick starts "
                    "by itself",
                    path);
    const ssize_t bytes = fd < 0 ? fd
                                 : env_fgetxattr(fd, "trusted.glusterfs.volume-id", &label,
                                                 sizeof(label));
    gfid_format(&check->volume->id, wanted);
    if (bytes == -ENODATA || bytes == -EOPNOTSUPP)
        return FAIL(check, -ENODATA,
                    "brick directory %.300s has no volume id (expected %s): is its disk mounted? "
                    "A new disk needs the guide's replacement procedure",
                    path, wanted);
    if (bytes < 0 && bytes != -ERANGE)
        return FAIL(check, (int)bytes, "brick directory %.300s cannot be read: %s", path,
                    strerror((int)-bytes));
    if (bytes != sizeof(label) || !gfid_equal(&label, &check->volume->id))
        return FAIL(check, -ESTALE,
                    "brick directory %.300s belongs to another volume: its volume id is %s, the "
                    "volfile says %s; check the path",
                    path, bytes == sizeof(label) ? gfid_format(&label, found) : "malformed",
                    wanted);
    return 0;
}

static int replica_check(struct check *check, int fd)
{
    const bool has_loss = lost_blocks_would_hide(check->volume) && brick_has_lost_blocks(fd) > 0;
    int ret = standing_check(fd);

    if (ret >= 0 && has_loss)
        ret = standing_note_loss(fd) ?: 1;
    if (ret >= 0 && standing_check_place(fd, check->id) < 0)
        return FAIL(check, -EXDEV,
                    "it holds another brick of this volume: mount each disk at its own path, or "
                    "overwrite this one with reset-brick");
    return ret;
}

static int single_check(struct check *check, int fd)
{
    if (lost_blocks_would_hide(check->volume) && brick_has_lost_blocks(fd) > 0)
        return FAIL(check, -ENOMEDIUM, "it is empty%s " LOST_BLOCKS_ADVICE,
                    check->volume->type == VOLUME_DISPERSE
                        ? ": use replace-brick. Without the rest of its set,"
                        : ", and",
                    check->volume->name);
    const int ret = check->volume->type == VOLUME_DISPERSE ? standing_keep_stamps(fd)
                                                           : standing_discard(fd);
    return ret == -EROFS ? 0 : ret;
}

static int place_check(struct check *check, int fd)
{
    const unsigned index = (unsigned)(check->brick - check->volume->bricks);
    char found[FRAGMENT_PLACE_SIZE], wanted[FRAGMENT_PLACE_SIZE];
    const int ret = fragment_place_take(fd, check->volume, index, found);

    if (ret == -ENODATA)
        return FAIL(check, ret,
                    "it is a copy without .glusterfs, so it may be of another brick or out of "
                    "date: empty it, and self-heal rebuilds it");
    if (ret != -EXDEV)
        return ret;
    fragment_place_format(check->volume, index, wanted);
    return FAIL(check, ret,
                "it holds another brick's fragments (%s%s, not %s): mount each disk at its own "
                "path, or empty this one, and self-heal rebuilds it",
                found, strcmp(found, wanted) == 0 ? " of another set" : "", wanted);
}

/* Its versions would outrank those of the restored bricks. A snapshot's copy has no such record. */
static int history_check(struct check *check, int fd)
{
    char id[UUID_TEXT_SIZE];

    gfid_format(&check->volume->id, id);
    if (standing_check_history(fd, id, volume_restored_epoch(check->volume)) == 0)
        return 0;
    return FAIL(check, -ESTALE,
                "it is from before a snapshot of the volume was restored: empty it, and "
                "self-heal rebuilds it");
}

static void check_job(void *arg)
{
    struct check *check = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, check->brick->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);

    check->ret = label_check(check, fd);
    if (check->ret == 0)
        check->ret = check->volume->type == VOLUME_REPLICATE ? replica_check(check, fd)
                                                             : single_check(check, fd);
    if (check->ret == 0 && check->volume->type == VOLUME_DISPERSE)
        check->ret = place_check(check, fd) ?: history_check(check, fd);
}

int brick_standing_check(const struct volume *volume, unsigned index, char error[BRICKS_ERROR_SIZE])
{
    assert(index < volume->brick_count);
    json_auto_t *id = heal_brick_id(volume, index);
    struct check check = { volume, &volume->bricks[index], json_string_value(id), error, -ENOMEM };

    error[0] = '\0';
    if (id)
        hop(pool_default(), check_job, &check);
    if (check.ret < 0 && !error[0])
        return FAIL(&check, check.ret, "cannot check whether it is complete: %s",
                    strerror(-check.ret));
    if (check.ret > 0)
        log_warn("management", 0,
                 "brick %s of volume %s has been emptied or restored from a copy: it has no vote "
                 "until self-heal has filled it",
                 check.brick->path, volume->name);
    return MIN(check.ret, 0);
}
