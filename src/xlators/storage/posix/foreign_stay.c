/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/foreign_stay.h"

#include <errno.h>

#include "brick/continuity.h"
#include "xlators/storage/posix/appends.h"

static bool has_seal(const struct posix *posix, const char *name)
{
    return env_faccessat(posix->unlink_fd, name, F_OK, 0) == 0;
}

static bool was_ever_served(const struct posix *posix)
{
    return env_faccessat(posix->root_fd, CONTINUITY_GLUSTERFS_DIR, F_OK, 0) == 0 ||
           env_faccessat(posix->mortar_fd, APPENDS_FILE, F_OK, 0) == 0;
}

bool foreign_stay_may_have_ended(const struct posix *posix)
{
    return !has_seal(posix, FOREIGN_STAY_SEAL) && was_ever_served(posix);
}

/* The append journal's seal stands in on a full disk, and after a release without our own. It is
 * not enough, because we also remove that one ourselves. */
static bool has_been_away(const struct posix *posix)
{
    return !has_seal(posix, APPENDS_SEAL) && was_ever_served(posix);
}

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

int foreign_stay_note(struct posix *posix)
{
    if (has_seal(posix, FOREIGN_STAY_SEAL))
        return 0;
    const int ret = has_been_away(posix) ? stay_record(posix) : 0;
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
