/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/evidence.h"

#include "brick/contents.h"
#include "brick/continuity.h"
#include "brick/layout.h"
#include "core/env.h"
#include "fop/keys.h"

int file_identity_of(int fd, struct file_identity *ret_identity)
{
    struct statx statx;
    int ret = env_statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &statx);

    if (ret < 0)
        return ret;
    *ret_identity = (struct file_identity){ .inode = statx.stx_ino };
    if (statx.stx_mask & STATX_BTIME)
        ret_identity->birth_ns = (uint64_t)statx.stx_btime.tv_sec * NS_PER_S +
                                 statx.stx_btime.tv_nsec;
    return 0;
}

bool brick_file_was_restored(const struct stat *st)
{
    return st->st_mtim.tv_sec != st->st_ctim.tv_sec || st->st_mtim.tv_nsec != st->st_ctim.tv_nsec;
}

int brick_has_lost_files(int root)
{
    const int emptied = brick_was_emptied(root);

    return emptied > 0 ? emptied : brick_was_unpacked_over(root) ?: emptied;
}

static bool exists(int root, const char *path)
{
    return env_faccessat(root, path, F_OK, 0) == 0;
}

static bool was_ever_served(int root)
{
    return exists(root, CONTINUITY_GLUSTERFS_DIR) || exists(root, BRICK_OWN_DIR "/" APPENDS_FILE);
}

struct brick_evidence brick_evidence_gather(int root)
{
    struct brick_evidence found = { 0 };
    struct stat seal;

    found.has_seal = env_fstatat(root, BRICK_UNLINK_DIR "/" FOREIGN_STAY_SEAL, &seal, 0) == 0;
    found.had_older_server = !found.has_seal && was_ever_served(root);
    /* The append journal's seal stands in on a full disk, and after a release without our own. It
     * is not enough, because we also remove that one ourselves. */
    found.had_glusterfs = found.had_older_server &&
                          !exists(root, BRICK_UNLINK_DIR "/" APPENDS_SEAL);
    /* Only a secondary pays for the search, which may read every handle. */
    if (env_fgetxattr(root, GEO_MARK_XATTR, NULL, 0) > 0)
        found.geo_mark_is_doubtful = !found.has_seal || brick_file_was_restored(&seal) ||
                                     brick_has_lost_files(root) > 0;
    return found;
}
