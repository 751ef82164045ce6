/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/standing_file.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "brick/contents.h"
#include "brick/dir_reader.h"
#include "brick/evidence.h"
#include "brick/layout.h"
#include "brick/own_files.h"
#include "core/env.h"
#include "core/small_file.h"
#include "fop/cluster_keys.h"
#include "fop/keys.h"

#define FILE_PATH BRICK_OWN_DIR "/" STANDING_FILE
#define PLACE_PATH BRICK_OWN_DIR "/" BRICK_PLACE_FILE
#define HISTORY_PATH BRICK_OWN_DIR "/" HISTORY_FILE

enum {
    FILE_BYTES = 256, /* fixed, so that it can be overwritten on a full disk */
    XATTR_LIST_BYTES = 4096,
};

static_assert(STANDING_BYTES_MAX + sizeof(struct file_identity) <= FILE_BYTES, "the file's size");

/* --- reading and writing ---------------------------------------------------------------------- */

/* -ENOENT: there is no file. -EBADMSG: it is damaged. */
static int file_read(int root, struct standing *ret_standing, bool *ret_is_copy)
{
    uint8_t bytes[FILE_BYTES];
    struct file_identity stored, actual;
    AUTO_FD fd = env_openat(root, FILE_PATH, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    int ret = fd < 0 ? fd : file_identity_of(fd, &actual);

    if (ret < 0)
        return ret;
    ssize_t count = env_preadv(fd, &(struct iovec){ bytes, sizeof(bytes) }, 1, 0);
    if (count < 0)
        return (int)count;
    struct reader r = reader_of(bytes, (size_t)count);
    if (reader_u64(&r, &stored.inode) < 0 || reader_u64(&r, &stored.birth_ns) < 0)
        return -EBADMSG;
    *ret_is_copy = stored.inode != actual.inode ||
                   (stored.birth_ns && actual.birth_ns && stored.birth_ns != actual.birth_ns);
    return standing_read(&r, ret_standing);
}

int standing_load(int root, struct standing *ret_standing)
{
    bool is_copy;
    int ret = file_read(root, ret_standing, &is_copy);

    if (ret == -ENOENT)
        *ret_standing = (struct standing){ 0 };
    else if (ret == -EBADMSG)
        *ret_standing = (struct standing){ .state = STANDING_SUSPECT, .stamp = 1 };
    else
        return ret;
    return 0;
}

static int contents_write(int fd, const void *standing)
{
    uint8_t bytes[FILE_BYTES] = { 0 };
    struct writer w = writer_into(bytes, sizeof(bytes));
    struct file_identity identity;
    const int ret = file_identity_of(fd, &identity);

    if (ret < 0)
        return ret;
    writer_u64(&w, identity.inode);
    writer_u64(&w, identity.birth_ns);
    standing_write(&w, standing);
    assert(!w.on_heap);
    return file_write_at(fd, bytes, sizeof(bytes), 0);
}

static int file_overwrite(int root, int flags, const struct standing *standing)
{
    AUTO_FD fd = env_openat(root, FILE_PATH, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | flags, 0600);

    return fd < 0 ? fd : contents_write(fd, standing) ?: env_fsync(fd, false);
}

static int folder_sync(int root, const char *path)
{
    AUTO_FD fd = brick_folder_open(root, path);

    return fd < 0 ? fd : env_fsync(fd, false);
}

/* Each version is a new inode, so a backup that is restored over the brick shows as a copy too. */
int standing_store(int root, const struct standing *standing)
{
    const int ret = small_file_replace(
        &(struct small_file){ root, FILE_PATH, standing, .write = contents_write });

    if (ret == -ENOSPC || ret == -EDQUOT)
        return file_overwrite(root, 0, standing) < 0 ? ret : 0;
    return ret;
}

int standing_overwrite(int root, const struct standing *standing)
{
    AUTO_FD fd = env_openat(root, FILE_PATH, O_WRONLY | O_NOFOLLOW | O_CLOEXEC, 0);

    return fd < 0 ? fd : contents_write(fd, standing) ?: env_fsync(fd, true);
}

/* --- what glusterd does ----------------------------------------------------------------------- */

static int folders_make(int root)
{
    int ret = env_mkdirat(root, BRICK_STORE, 0600);

    if (ret == 0 || ret == -EEXIST)
        ret = env_mkdirat(root, BRICK_OWN_DIR, 0700);
    return ret == -EEXIST ? 0 : ret;
}

/* The next start records the brick's place anew. */
static int place_forget(int root)
{
    int ret = env_unlinkat(root, PLACE_PATH, 0);

    return ret == -ENOENT || ret == -ENOTDIR ? 0 : ret;
}

int standing_read_place(int root, char id[NAME_MAX + 1])
{
    const ssize_t bytes = env_readlinkat(root, PLACE_PATH, id, NAME_MAX);

    id[MAX(bytes, 0)] = '\0';
    return (int)MIN(bytes, 0);
}

int standing_check_place(int root, const char *brick_id)
{
    char found[NAME_MAX + 1];
    const int ret = standing_read_place(root, found);

    if (ret == 0)
        return strncmp(found, brick_id, sizeof(found) - 1) == 0 ? 0 : -EXDEV;
    /* A full or read-only disk must still start. */
    if (ret == -ENOENT && folders_make(root) == 0 && env_symlinkat(brick_id, root, PLACE_PATH) == 0)
        (void)folder_sync(root, BRICK_OWN_DIR);
    return 0;
}

int standing_found(int root)
{
    int ret = folders_make(root);

    if (ret == 0)
        ret = place_forget(root);
    if (ret < 0)
        return ret;
    ret = file_overwrite(root, O_CREAT, &(struct standing){ .stamp = 1 });
    if (ret == 0)
        ret = folder_sync(root, BRICK_OWN_DIR);
    return ret < 0 ? ret : brick_has_names(root);
}

static int file_each_blame(int fd, blame_fn *fn, void *arg)
{
    static const uint8_t zeros[3 * sizeof(uint32_t)];
    char names[XATTR_LIST_BYTES];
    const ssize_t bytes = env_flistxattr(fd, names, sizeof(names));
    uint8_t value[sizeof(zeros)];
    int ret = 0;

    for (ssize_t at = 0; at < bytes && ret == 0; at += (ssize_t)strlen(names + at) + 1)
        if (strncmp(names + at, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0 &&
            strstr(names + at, "-client-") &&
            env_fgetxattr(fd, names + at, value, sizeof(value)) == sizeof(value) &&
            memcmp(value, zeros, sizeof(value)) != 0)
            ret = fn(names + at + strlen(MARKS_PREFIX), arg);
    return ret;
}

/* A user's symlink or device is not opened: its directory is in the index too. */
static int entry_each_blame(int root, const char *name, blame_fn *fn, void *arg)
{
    char path[BRICK_HANDLE_PATH_SIZE];
    struct stat st;
    gfid_t gfid;

    if (gfid_parse(name, &gfid) < 0)
        return 0;
    brick_handle_path(name, path);
    if (env_fstatat(root, path, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
        !(S_ISREG(st.st_mode) || (S_ISLNK(st.st_mode) && st.st_nlink == 1)))
        return 0;
    AUTO_FD fd = env_openat(root, path,
                            O_RDONLY | O_CLOEXEC | (S_ISLNK(st.st_mode) ? O_DIRECTORY : 0), 0);
    return fd < 0 ? 0 : file_each_blame(fd, fn, arg);
}

int standing_each_blame(int root, blame_fn *fn, void *arg)
{
    AUTO_FD index = brick_folder_open(root, BRICK_STORE "/indices/xattrop");
    struct dir_reader reader = { .fd = index };
    int ret = 0;

    if (index < 0)
        return 0;
    for (const struct dirent64 *entry; ret == 0 && (entry = dir_reader_next(&reader));)
        ret = entry_each_blame(root, entry->d_name, fn, arg);
    return ret ?: reader.error;
}

static int blame_check(const char *brick_id, void *prefix)
{
    return strncmp(brick_id, prefix, strlen(prefix)) == 0 ? 0 : -EUCLEAN;
}

int standing_check_blame(int root, const char *volume_name)
{
    char prefix[XATTR_NAME_MAX + 1];

    snprintf(prefix, sizeof(prefix), "%s-client-", volume_name);
    return standing_each_blame(root, blame_check, prefix);
}

static int root_demote(int root)
{
    const uint32_t counters[] = { 0, htobe32(DIRTY_DEMOTED), htobe32(DIRTY_DEMOTED) };
    int ret = env_fsetxattr(root, MARKS_DIRTY_XATTR, counters, sizeof(counters), 0);

    return ret < 0 ? ret : env_fsync(root, false);
}

static int is_changelog_set(int root)
{
    char names[XATTR_LIST_BYTES];
    ssize_t bytes = env_flistxattr(root, names, sizeof(names));

    if (bytes < 0)
        return bytes == -ERANGE ? 1 : (int)bytes;
    for (ssize_t at = 0; at < bytes; at += (ssize_t)strlen(names + at) + 1)
        if (strncmp(names + at, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0 &&
            strcmp(names + at, MARKS_DIRTY_XATTR) != 0)
            return 1;
    return 0;
}

/* Its standing as a brick with contents. Stamp 0 says that it is certainly incomplete. */
static int suspect_of(int root, struct standing *ret_standing)
{
    struct standing standing = { 0 };
    bool is_copy = false;
    int has_names = brick_has_names(root);
    int ret = has_names < 0 ? has_names : file_read(root, &standing, &is_copy);

    if (ret < 0 && ret != -ENOENT && ret != -EBADMSG)
        return ret;
    if (standing.state == STANDING_FILLED) {
        /* Clients may have removed every name. Only an administrator can tell. */
        const bool may_be_complete = has_names ||
                                     (ret == 0 && !is_copy && brick_has_only_root(root) > 0);
        standing.stamp = may_be_complete ? MAX(standing.stamp, 1) : 0;
        standing.is_intact = has_names && ret == 0 && brick_has_lost_files(root) == 0;
    } else if (standing.state == STANDING_FILLING) {
        standing.stamp = 0;
    }
    standing.is_intact &= !is_copy;
    standing.state = STANDING_SUSPECT;
    *ret_standing = standing;
    return 0;
}

/* A brick that is blank starts to fill at once. The heal daemon prepares any other. */
static int enlist(int root, bool is_unused)
{
    struct standing standing = { .state = STANDING_FILLING, .is_intact = is_unused };
    int ret = brick_has_contents(root);

    if (ret == 0)
        ret = is_changelog_set(root);
    if (ret >= 0)
        ret = ret ? suspect_of(root, &standing) : root_demote(root);
    if (ret == 0)
        ret = folders_make(root);
    if (ret == 0)
        ret = standing_store(root, &standing);
    if (ret == 0)
        ret = place_forget(root);
    if (ret == 0 && !standing.is_intact)
        ret = brick_discard_unlabelled_handles(root);
    return ret < 0 ? ret : folder_sync(root, BRICK_STORE);
}

int standing_enlist(int root)
{
    return enlist(root, false);
}

static int has_lost_contents(int root, bool has_file)
{
    struct stat st;

    /* Without a file, only a brick of an earlier release or of GlusterFS has been in service. */
    int ret = has_file ? 0 : env_fstatat(root, BRICK_STORE "/00", &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret == -ENOENT ? 1 : ret;
    return brick_has_lost_files(root);
}

int standing_check(int root)
{
    struct standing standing = { 0 };
    bool is_copy = false;
    int ret = file_read(root, &standing, &is_copy);

    if (ret == -EBADMSG ||
        (ret == 0 && standing.state == STANDING_SUSPECT && !(standing.is_intact && is_copy)))
        return 0;
    if (ret < 0 && ret != -ENOENT)
        return ret;
    const bool is_unused = ret == -ENOENT && brick_is_unused(root) > 0;
    ret = is_copy ? 1 : has_lost_contents(root, ret == 0);
    if (ret <= 0)
        return ret;
    ret = enlist(root, is_unused);
    return ret < 0 ? ret : 1;
}

int standing_note_loss(int root)
{
    struct standing standing;
    int ret = standing_load(root, &standing);

    if (ret < 0 || standing.state == STANDING_FILLING)
        return ret;
    standing.state = STANDING_SUSPECT;
    standing.stamp = 0;
    standing.is_intact = false;
    standing.is_needed = true;
    ret = folders_make(root);
    return ret < 0 ? ret : standing_store(root, &standing);
}

int standing_keep_stamps(int root)
{
    struct standing standing;
    int ret = standing_load(root, &standing);

    if (ret == 0 && standing.state != STANDING_FILLED)
        ret = standing_discard(root);
    if (ret == 0)
        ret = folders_make(root);
    return ret == -ENOSPC || ret == -EDQUOT ? 0 : ret; /* a full disk must still start */
}

int standing_check_history(int root, const char *volume_id, int64_t restored_epoch)
{
    char found[NAME_MAX + 1] = "", wanted[NAME_MAX + 1];
    const ssize_t bytes = env_readlinkat(root, HISTORY_PATH, found, sizeof(found) - 1);

    snprintf(wanted, sizeof(wanted), "%s.%lld", volume_id, (long long)restored_epoch);
    if (bytes >= 0 && strcmp(found, wanted) == 0)
        return 0;
    if (bytes >= 0 && strncmp(found, volume_id, strlen(volume_id)) == 0 &&
        brick_has_contents(root) != 0)
        return -ESTALE;
    (void)env_unlinkat(root, HISTORY_PATH, 0); /* a full or read-only disk must still start */
    if (env_symlinkat(wanted, root, HISTORY_PATH) == 0)
        (void)folder_sync(root, BRICK_OWN_DIR);
    return 0;
}

int standing_discard(int root)
{
    (void)place_forget(root); /* joining a set again does it too */
    int ret = env_unlinkat(root, FILE_PATH, 0);

    if (ret < 0)
        return ret == -ENOENT || ret == -ENOTDIR ? 0 : ret;
    if (env_unlinkat(root, BRICK_OWN_DIR, AT_REMOVEDIR) == 0) /* the brick has never run */
        (void)env_fremovexattr(root, MARKS_DIRTY_XATTR);
    return 0;
}
