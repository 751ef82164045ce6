/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/foreign_stay.h"

#include <errno.h>

#include "brick/continuity.h"

/* An administrator may have deleted GlusterFS's directory. */
static int stay_record(const struct posix *posix)
{
    const int ret = env_mkdirat(posix->root_fd, CONTINUITY_GLUSTERFS_DIR, 0700);
    AUTO_FD theirs = ret < 0 && ret != -EEXIST
                         ? ret
                         : env_openat(posix->root_fd, CONTINUITY_GLUSTERFS_DIR,
                                      O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);

    return theirs < 0 ? theirs : env_utimensat(theirs, NULL, NULL, 0) ?: env_fsync(theirs, false);
}

int foreign_stay_note(struct posix *posix, const struct brick_evidence *evidence)
{
    if (evidence->has_seal)
        return 0;
    const int ret = evidence->had_glusterfs ? stay_record(posix) : 0;
    if (ret == -EROFS)
        return 0;
    if (ret < 0) {
        log_error(posix->xl, ret, "cannot record that GlusterFS has served %s", posix->root_path);
        return ret;
    }
    AUTO_FD seal = env_openat(posix->unlink_fd, FOREIGN_STAY_SEAL, O_WRONLY | O_CREAT | O_CLOEXEC,
                              0600);
    if (seal >= 0)
        best_effort(env_fsync(posix->unlink_fd, false));
    return 0;
}

bool brick_may_have_changed(const struct posix *posix)
{
    struct stat seal;

    return !posix->is_sole || posix->standing.state != STANDING_FILLED ||
           env_fstatat(posix->unlink_fd, FOREIGN_STAY_SEAL, &seal, 0) < 0 ||
           brick_file_was_restored(&seal) || brick_has_lost_files(posix->root_fd) != 0;
}
