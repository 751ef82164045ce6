/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/brick.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "brick/mount_id.h"
#include "xlators/storage/posix/appends.h"
#include "xlators/storage/posix/census/census.h"
#include "xlators/storage/posix/foreign_stay.h"
#include "xlators/storage/posix/geo_void.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/owner.h"
#include "xlators/storage/posix/ranges/regions.h"
#include "xlators/storage/posix/standing.h"
#include "xlators/storage/posix/unlinked.h"

enum { DIR_MODE_TOP = 0700, DIR_MODE_UNLINK = 0600, DIR_MODE_LANDFILL = 0755 };

/* --- the directory ---------------------------------------------------------------------------- */
static int open_directory(struct posix *posix)
{
    struct stat st;

    posix->root_fd = env_openat(AT_FDCWD, posix->directory, O_RDONLY | O_CLOEXEC, 0);
    int ret = posix->root_fd < 0 ? posix->root_fd : env_fstat(posix->root_fd, &st);
    if (ret == -ENOENT) {
        log_error(posix->xl, ret, "brick directory %s does not exist: mount its disk, or check "
                  "the path", posix->directory);
        return ret;
    }
    if (ret < 0) {
        log_error(posix->xl, ret, "brick directory %s cannot be opened: check its permissions and "
                  "its disk", posix->directory);
        return ret;
    }
    if (!S_ISDIR(st.st_mode)) {
        log_error(posix->xl, -ENOTDIR, "brick directory %s is not a directory: name the directory "
                  "that holds the brick", posix->directory);
        return -ENOTDIR;
    }
    posix->root_dev = st.st_dev;
    posix->root_ino = st.st_ino;
    return 0;
}

static int check_xattrs(struct posix *posix)
{
    char value;
    ssize_t ret = env_fgetxattr(posix->root_fd, "user.x", &value, sizeof(value));

    if (ret != -EOPNOTSUPP)
        return 0;
    if (!posix->mandate_attribute) {
        log_warn(posix->xl, (int)ret,
                 "brick directory %s is on a file system without extended attributes: gfids cannot "
                 "be stored", posix->directory);
        return 0;
    }
    log_error(posix->xl, (int)ret,
              "brick directory %s is on a file system without extended attributes: use XFS or "
              "ext4, or mount it with user_xattr", posix->directory);
    return (int)ret;
}

static int check_volume_id(struct posix *posix)
{
    char wanted_text[UUID_TEXT_SIZE], found_text[UUID_TEXT_SIZE];
    gfid_t wanted, found;

    if (!posix->volume_id)
        return 0;
    if (gfid_parse(posix->volume_id, &wanted) < 0) {
        log_error(posix->xl, -EINVAL, "option volume-id %s of brick directory %s is not a uuid: "
                  "correct the volfile", posix->volume_id, posix->directory);
        return -EINVAL;
    }
    ssize_t ret = env_fgetxattr(posix->root_fd, XATTR_VOLUME_ID, &found, sizeof(found));
    if (ret == -ENODATA || ret == -EOPNOTSUPP) {
        log_error(posix->xl, (int)ret,
                  "brick directory %s has no volume id (expected %s): is its disk mounted? If the "
                  "directory is new, create the brick with gluster",
                  posix->directory, gfid_format(&wanted, wanted_text));
        return (int)ret;
    }
    if (ret < 0) {
        log_error(posix->xl, (int)ret, "the volume id of brick directory %s cannot be read: the "
                  "process needs CAP_SYS_ADMIN for trusted attributes", posix->directory);
        return (int)ret;
    }
    if (ret == sizeof(found) && gfid_equal(&wanted, &found))
        return 0;
    log_error(posix->xl, -EINVAL,
              "brick directory %s belongs to another volume: its volume id is %s, the volfile says "
              "%s; check the path", posix->directory,
              ret == sizeof(found) ? gfid_format(&found, found_text) : "malformed",
              gfid_format(&wanted, wanted_text));
    return -EINVAL;
}

static int check_root_gfid(struct posix *posix)
{
    char text[UUID_TEXT_SIZE];
    gfid_t found;

    ssize_t ret = env_fgetxattr(posix->root_fd, XATTR_GFID, &found, sizeof(found));
    if (ret == -ENODATA) {
        ret = env_fsetxattr(posix->root_fd, XATTR_GFID, &gfid_root, sizeof(gfid_root),
                            XATTR_CREATE);
        if (ret == 0)
            return 0;
        log_error(posix->xl, (int)ret,
                  "cannot set the root gfid on brick directory %s: the process needs CAP_SYS_ADMIN "
                  "and a writable file system",
                  posix->directory);
        return (int)ret;
    }
    if (ret == sizeof(found) && gfid_is_root(&found))
        return 0;
    if (ret == sizeof(found) || ret == -ERANGE || ret >= 0) {
        log_error(posix->xl, -EINVAL,
                  "brick directory %s has the gfid %s, which is not the root's: it is inside "
                  "another brick; use that brick's top directory",
                  posix->directory,
                  ret == sizeof(found) ? gfid_format(&found, text) : "(malformed)");
        return -EINVAL;
    }
    log_error(posix->xl, (int)ret, "the gfid of brick directory %s cannot be read: the process "
              "needs CAP_SYS_ADMIN for trusted attributes", posix->directory);
    return (int)ret;
}

/* --- .glusterfs ------------------------------------------------------------------------------- */
static int open_dir(int dir, const char *name, int access)
{
    return env_openat(dir, name, access | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

static int make_dir_for(int access, int dir, const char *name, mode_t mode, int *ret_fd)
{
    int fd = open_dir(dir, name, access);
    if (fd == -ENOENT) { /* the brick is new */
        int ret = env_mkdirat(dir, name, mode);
        if (ret < 0 && ret != -EEXIST)
            return ret;
        fd = open_dir(dir, name, access);
    }
    if (fd < 0)
        return fd;
    *ret_fd = fd;
    return 0;
}

static int make_dir(int dir, const char *name, mode_t mode, int *ret_fd)
{
    return make_dir_for(O_RDONLY, dir, name, mode, ret_fd);
}

/* XFS reads ahead in each directory that is opened for reading, so the 256 folders are not. */
static int open_handle_dirs(struct posix *posix)
{
    struct stat st;
    char name[3];

    int ret = make_dir(posix->root_fd, HANDLE_DIR, DIR_MODE_TOP, &posix->handle_fd);
    if (ret == 0)
        ret = env_fstat(posix->handle_fd, &st);
    if (ret < 0)
        return ret;
    posix->handle_ino = st.st_ino;
    for (int i = 0; i < 256 && ret == 0; i++) {
        snprintf(name, sizeof(name), "%02x", i);
        AUTO_FD first = -1;
        ret = make_dir_for(O_PATH, posix->handle_fd, name, DIR_MODE_TOP, &first);
    }
    if (ret == 0)
        ret = make_dir(posix->handle_fd, "landfill", DIR_MODE_LANDFILL, &posix->landfill_fd);
    if (ret == 0)
        ret = make_dir(posix->handle_fd, "unlink", DIR_MODE_UNLINK, &posix->unlink_fd);
    if (ret == 0)
        ret = make_dir(posix->handle_fd, "mortar", DIR_MODE_TOP, &posix->mortar_fd);
    return ret;
}

static int check_root_handle(struct posix *posix)
{
    static const char text[] = "../../..";
    char path[HANDLE_PATH_SIZE], resolved[HANDLE_PATH_SIZE + 2];
    struct stat st;

    handle_path(&gfid_root, path);
    int dir = posix->handle_fd;
    snprintf(resolved, sizeof(resolved), "%s/", path); /* through the link */
    int ret = env_fstatat(dir, resolved, &st, 0);
    if (ret == -ENOENT) {
        ret = env_mkdirat(dir, "00/00", DIR_MODE_TOP);
        if (ret < 0 && ret != -EEXIST)
            return ret;
        return env_symlinkat(text, dir, path);
    }
    if (ret < 0)
        return ret;
    if (st.st_dev == posix->root_dev && st.st_ino == posix->root_ino)
        return 0;
    log_error(posix->xl, -EINVAL, "%s/" HANDLE_DIR "/%s does not point to the brick's root: the "
                                                   "brick was copied or tampered with; remove that "
                                                   "link and start again",
              posix->root_path, path);
    return -EINVAL;
}

/* A landfill of the oldest releases lies in the root, without a gfid. */
static void adopt_old_landfill(struct posix *posix)
{
    struct object old = object_at(posix->root_fd, ".landfill");
    char name[UUID_TEXT_SIZE];
    struct stat st;
    gfid_t gfid;

    if (object_stat(&old, &st) < 0 || !S_ISDIR(st.st_mode) || object_gfid(&old, &gfid) != -ENODATA)
        return;
    gfid_generate(&gfid);
    int ret = env_renameat2(posix->root_fd, ".landfill", posix->landfill_fd,
                            gfid_format(&gfid, name), 0);
    if (ret < 0)
        log_warn(posix->xl, ret, "cannot move the old %s/.landfill", posix->root_path);
}

/* Who we are, as the file system sees it: on a host where we are not root, root's files are not
 * ours by birth. */
static void learn_identity(struct posix *posix)
{
    struct stat st;

    posix->own_uid = (uid_t)-1;
    posix->own_gid = (gid_t)-1;
    AUTO_FD fd = env_openat(posix->unlink_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 || env_fstat(fd, &st) < 0)
        return;
    posix->own_uid = st.st_uid;
    posix->own_gid = st.st_gid;
}

static int learn_file_system(struct posix *posix)
{
    posix->traits = fs_traits_probe(posix->root_fd, posix->mortar_fd);
    if (!posix->traits.commit_s)
        return 0;
    log_info(posix->xl, 0, "the file system counts blocks late: the disk usage of recently "
             "written files is estimated");
    posix->estimates = block_estimates_new(posix->traits.commit_s, env_now_ns);
    return posix->estimates ? 0 : -ENOMEM;
}

void brick_apply_owner(struct posix *posix)
{
    int64_t uid = posix->brick_uid, gid = posix->brick_gid;
    struct stat st;

    if ((uid < 0 && gid < 0) || env_fstat(posix->root_fd, &st) < 0 ||
        ((uid < 0 || st.st_uid == (uid_t)uid) && (gid < 0 || st.st_gid == (gid_t)gid)))
        return;
    int ret = env_fchownat(posix->root_fd, "", (uid_t)uid, (gid_t)gid, AT_EMPTY_PATH);
    if (ret < 0)
        log_warn(posix->xl, ret, "cannot change the owner of brick directory %s to %d:%d",
                 posix->directory, (int)uid, (int)gid);
    else
        posix->owner_changes++;
}

int brick_attach(struct posix *posix)
{
    int ret = open_directory(posix);
    if (ret == 0)
        ret = owner_begin(posix);
    if (ret == 0)
        ret = check_xattrs(posix);
    if (ret == 0)
        ret = check_volume_id(posix);
    if (ret == 0)
        ret = check_root_gfid(posix);
    if (ret < 0)
        return ret;
    posix->fs_kind = env_fs_kind(posix->root_fd);
    ret = open_handle_dirs(posix);
    if (ret == 0)
        ret = check_root_handle(posix);
    if (ret < 0) {
        log_error(posix->xl, ret, "%s/" HANDLE_DIR " cannot be created or opened: the brick's file "
                                                   "system must be writable, with free space and "
                                                   "inodes", posix->root_path);
        return ret;
    }
    const struct brick_evidence evidence = brick_evidence_gather(posix->root_fd);
    posix->mount_id = brick_mount_id(posix->mortar_fd);
    ret = ageing_load(posix);
    if (ret < 0)
        return ret;
    glusterfs_writers_load(posix, &evidence);
    ret = evidence.has_seal ? 0 : regions_distrust(posix);
    ret = ret ?: brick_standing_load(posix);
    if (ret == 0)
        ret = geo_void_check(posix, &evidence) ?: foreign_stay_note(posix, &evidence);
    if (ret == 0)
        ret = learn_file_system(posix) ?: appends_open(posix) ?: census_totals_load(posix);
    if (ret < 0)
        return ret;
    posix->ranges = ranges_new();
    if (!posix->ranges)
        return -ENOMEM;
    ranges_load(posix);
    ret = regions_load_epoch(posix);
    if (ret < 0)
        return ret;
    geo_void_reset(posix);
    adopt_old_landfill(posix);
    unlinked_settle(posix);
    learn_identity(posix);
    brick_apply_owner(posix);
    return 0;
}

static void close_one(int *fd)
{
    if (*fd >= 0)
        env_close(*fd);
    *fd = -1;
}

void brick_detach(struct posix *posix)
{
    free(TAKE(posix->totals));
    ranges_free(TAKE(posix->ranges));
    appends_close(posix);
    block_estimates_free(TAKE(posix->estimates));
    owner_end(posix);
    close_one(&posix->mortar_fd);
    close_one(&posix->root_fd);
    close_one(&posix->handle_fd);
    close_one(&posix->unlink_fd);
    close_one(&posix->landfill_fd);
}
