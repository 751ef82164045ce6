/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/geo_void.h"

#include <errno.h>

#include "brick/contents.h"
#include "fop/geo_mark.h"

int geo_void_record(struct posix *posix)
{
    uint8_t mark[GEO_MARK_BYTES];

    if (env_fgetxattr(posix->root_fd, GEO_MARK_XATTR, mark, sizeof(mark)) <
        GEO_MARK_LINEAGE_OFFSET + (ssize_t)sizeof(gfid_t))
        return 0;
    log_warn(posix->xl, 0, "%s may have been emptied or set back: geo-replication will compare it",
             posix->root_path);
    const int ret = env_fsetxattr(posix->root_fd, GEO_VOID_XATTR, mark + GEO_MARK_LINEAGE_OFFSET,
                                  sizeof(gfid_t), 0)
                        ?: env_fsync(posix->root_fd, false);
    if (ret < 0)
        log_error(posix->xl, ret, "cannot record that on %s", posix->root_path);
    return ret == -EROFS ? 0 : ret;
}

/* New names may have arrived since, so it looks for one that was there before. */
int geo_void_recheck(struct posix *posix)
{
    gfid_t sample;

    if (env_fgetxattr(posix->root_fd, GEO_MARK_XATTR, NULL, 0) <= 0)
        return 0;
    {
        HOLD(&posix->mutex);
        sample = posix->sample;
    }
    const int ret = brick_has_orphan(posix->root_fd, &sample) ? geo_void_record(posix) : 0;
    if (ret < 0)
        return ret;
    sample = brick_sample_gfid(posix->root_fd);
    HOLD(&posix->mutex);
    posix->sample = sample;
    return 0;
}

int geo_void_check(struct posix *posix, const struct brick_evidence *evidence)
{
    posix->sample = brick_sample_gfid(posix->root_fd);
    return evidence->geo_mark_is_doubtful ? geo_void_record(posix) : 0;
}

/* New times also make a restore that skips unchanged files replace the seal. */
void geo_void_reset(struct posix *posix)
{
    AUTO_FD seal = env_openat(posix->unlink_fd, FOREIGN_STAY_SEAL, O_WRONLY | O_CLOEXEC, 0);

    if (seal >= 0)
        best_effort(env_utimensat(seal, NULL, NULL, 0) ?: env_fsync(seal, false));
}
