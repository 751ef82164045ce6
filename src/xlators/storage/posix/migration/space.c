/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/migration/space.h"

#include <errno.h>

#include "fop/fragments.h"
#include "fop/migration.h"
#include "fop/space_limits.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/quarantine/quarantine.h"

/* What a migrator leaves to applications in any case, beside the reserve. */
#define MARGIN_SHARE ((SPACE_RESERVE_PERCENT - SPACE_NEW_BRICK_PERCENT) / 100.0)

/* Negative if less than that share of the disk is free already. */
static double spare_bytes(struct posix *posix, double free_share)
{
    struct statvfs vfs;

    if (env_fstatvfs(posix->root_fd, &vfs) < 0 || vfs.f_blocks == 0)
        return (double)INT64_MAX; /* the writes find out */
    const double unit = (double)vfs.f_frsize;
    const double above_reserve = (double)vfs.f_bfree * unit - reserve_bytes(posix, &vfs);
    return MIN((double)vfs.f_bavail * unit, above_reserve) -
           MAX(free_share, MARGIN_SHARE) * (double)vfs.f_blocks * unit;
}

static double unwritten_bytes(const struct open_file *file, uint64_t held_bytes)
{
    struct stat st;

    if (env_fstat(file->fd, &st) < 0)
        return (double)held_bytes;
    return (double)(held_bytes - MIN(held_bytes, (uint64_t)st.st_blocks * 512));
}

/* The copies are measured before the disk, so that a write in between counts twice, not never. */
static bool fits_locked(struct posix *posix, const struct open_file *file,
                        const struct migration_space *wanted)
{
    const double free_share = (double)wanted->free_ppm / 1e6;
    const struct open_file *other;
    double bytes = (double)wanted->bytes;

    LIST_FOREACH(other, &posix->space_holders, holder_link)
    bytes += (double)other->held_bytes;
    if (bytes <= spare_bytes(posix, free_share))
        return true;
    bytes = unwritten_bytes(file, wanted->bytes);
    LIST_FOREACH(other, &posix->space_holders, holder_link)
    bytes += unwritten_bytes(other, other->held_bytes);
    return bytes <= spare_bytes(posix, free_share);
}

int migration_space_hold(struct posix *posix, struct open_file *file, const struct dict *xdata)
{
    struct migration_space wanted;

    if (!dict_get(xdata, MIGRATION_SPACE_KEY))
        return 0;
    if (words_get(xdata, MIGRATION_SPACE_KEY, &wanted, sizeof(wanted)) < 0)
        return -EINVAL;
    HOLD(&posix->space_mutex);
    if (file->held_bytes > 0 || wanted.bytes == 0)
        return 0;
    if (!fits_locked(posix, file, &wanted))
        return -ENOSPC;
    file->held_bytes = wanted.bytes;
    LIST_INSERT_HEAD(&posix->space_holders, file, holder_link);
    return 0;
}

void migration_space_release(struct open_file *file)
{
    if (file->held_bytes == 0)
        return;
    HOLD(&file->posix->space_mutex);
    LIST_REMOVE(file, holder_link);
}

int posix_room_for_data(struct posix *posix, const struct call *call, const struct dict *xdata,
                        uint64_t bytes)
{
    if (call->pid != PID_REBALANCE)
        return posix_room(posix, call, xdata);
    if ((double)bytes <= spare_bytes(posix, 0))
        return 0;
    return quarantine_make_room(posix, MIN(bytes, (uint64_t)INT64_MAX)) &&
                   (double)bytes <= spare_bytes(posix, 0)
               ? 0
               : -ENOSPC;
}
