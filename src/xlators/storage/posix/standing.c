/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/standing.h"

#include <errno.h>

#include "brick/standing_file.h"
#include "xlators/storage/posix/geo_void.h"

#define REPLACE_INTERVAL_NS (30 * NS_PER_S)

int brick_standing_load(struct posix *posix)
{
    int ret = standing_load(posix->root_fd, &posix->standing);

    if (ret < 0)
        log_error(posix->xl, ret, "cannot read %s/.glusterfs/mortar/standing", posix->root_path);
    else if (posix->standing.state != STANDING_FILLED)
        log_warn(posix->xl, 0, "this brick is %s: it has no vote until self-heal has filled it",
                 standing_state_name(posix->standing.state));
    return ret;
}

struct update {
    struct posix *posix;
    struct standing standing;
    bool may_lose_changes;
    int ret;
};

/* A busy brick gets two updates every 2 s, and a new inode costs four flushes of the disk that its
 * users wait for. A backup from between two inodes shows by its stamp. */
static int file_store(struct posix *posix, const struct standing *standing)
{
    if (env_now_ns() < posix->standing_replace_ns && standing->state == posix->standing.state &&
        standing_overwrite(posix->root_fd, standing) == 0)
        return 0;
    const int ret = standing_store(posix->root_fd, standing);
    posix->standing_replace_ns = ret < 0 ? 0 : env_now_ns() + REPLACE_INTERVAL_NS;
    return ret;
}

static void update_store(void *arg)
{
    struct update *update = arg;

    update->ret = (update->may_lose_changes ? geo_void_record(update->posix) : 0)
                      ?: file_store(update->posix, &update->standing);
}

static unsigned excluded_count(const struct standing *standing)
{
    unsigned count = 0;

    for (unsigned i = 0; i < standing->peer_count; i++)
        count += standing->peer[i].is_excluded;
    return count;
}

/* The bricks that are left need not have seen every change that the set has acknowledged. */
static bool loses_majority(struct posix *posix, const struct standing *next)
{
    HOLD(&posix->mutex);
    const unsigned excluded = excluded_count(next);

    return excluded > excluded_count(&posix->standing) && 2 * excluded > next->peer_count;
}

static int update_begin(struct posix *posix, const struct standing *next)
{
    HOLD(&posix->mutex);
    if (posix->is_storing_standing || next->serial != posix->standing.serial + 1)
        return -ESTALE;
    posix->is_storing_standing = true;
    return 0;
}

static void update_end(const struct update *update)
{
    struct posix *posix = update->posix;

    HOLD(&posix->mutex);
    assert(posix->is_storing_standing);
    posix->is_storing_standing = false;
    if (update->ret < 0)
        return;
    posix->has_raised_stamp |= update->standing.stamp > posix->standing.stamp;
    posix->standing = update->standing;
}

int brick_standing_command(struct posix *posix, const struct ipc_args *in, struct ipc_reply *out)
{
    struct update update = { .posix = posix };

    if (in->op == STANDING_GET) {
        HOLD(&posix->mutex);
        int ret = standing_to_dict(&posix->standing, &out->xdata);
        if (ret == 0)
            ret = dict_set_int(out->xdata, STANDING_MOUNT_KEY, (int64_t)posix->mount_id);
        return ret < 0 || posix->has_raised_stamp
                   ? ret
                   : dict_set_int(out->xdata, STANDING_RESTARTED_KEY, 1);
    }
    assert(in->op == STANDING_SET);
    if (standing_from_dict(in->xdata, &update.standing) < 0)
        return -EINVAL;
    int ret = update_begin(posix, &update.standing);
    if (ret < 0)
        return ret;
    update.may_lose_changes = dict_get(in->xdata, STANDING_ACCEPTED_KEY) ||
                              loses_majority(posix, &update.standing);
    hop(pool_default(), update_store, &update);
    update_end(&update);
    return update.ret;
}
