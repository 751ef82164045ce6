/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/snapshot/capture_inode.h"

#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env_clone.h"
#include "core/env_extents.h"
#include "fop/cluster_keys.h"

enum {
    EXTENTS_AT_ONCE = 256,
    CHUNK_BYTES = 16 << 20,
    FREE_SHARE_MIN = 100, /* one in so many blocks and inodes is left to the volume */
    COUNTER_DATA = 0,
    COUNTER_ENTRY = 2,
    COUNTERS = 3,
};

static int directory_open(int at, const char *path)
{
    return env_openat(at, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

int new_brick_open(struct new_brick *brick, const char *path)
{
    static const char *const folders[] = { STAGING, "indices", "indices/xattrop", "indices/dirty" };

    brick->root = directory_open(AT_FDCWD, path);
    int ret = brick->root < 0 ? brick->root : env_mkdirat(brick->root, HANDLE_DIR, 0600);
    brick->store = ret < 0 ? ret : directory_open(brick->root, HANDLE_DIR);
    ret = MIN(brick->store, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(folders) && ret == 0; i++)
        ret = env_mkdirat(brick->store, folders[i], 0700);
    return ret < 0 ? ret : new_handle_symlink(brick, &gfid_root, "../../..");
}

int new_brick_reopen(struct new_brick *brick, const char *path)
{
    brick->root = directory_open(AT_FDCWD, path);
    brick->store = brick->root < 0 ? brick->root : directory_open(brick->root, HANDLE_DIR);
    return MIN(brick->store, 0);
}

void new_brick_close(struct new_brick *brick)
{
    if (brick->root >= 0)
        env_close(brick->root);
    if (brick->store >= 0)
        env_close(brick->store);
    brick->root = brick->store = -1;
}

static int space_check(const struct new_brick *brick)
{
    struct statvfs fs;
    int ret = *brick->error ?: env_fstatvfs(brick->root, &fs);

    if (ret == 0 &&
        (fs.f_bfree < fs.f_blocks / FREE_SHARE_MIN || fs.f_ffree < fs.f_files / FREE_SHARE_MIN))
        return -ENOSPC;
    return ret;
}

/* --- handles ---------------------------------------------------------------------------------- */

void new_handle_path(const gfid_t *gfid, char path[COPY_PATH_SIZE])
{
    char text[UUID_TEXT_SIZE];

    snprintf(path, COPY_PATH_SIZE, "%02x/%02x/%s", gfid->bytes[0], gfid->bytes[1],
             gfid_format(gfid, text));
}

void new_directory_path(const gfid_t *gfid, char path[COPY_PATH_SIZE])
{
    char text[UUID_TEXT_SIZE];

    if (gfid_is_root(gfid))
        strcpy(path, "..");
    else
        snprintf(path, COPY_PATH_SIZE, STAGING "/%s", gfid_format(gfid, text));
}

static int handle_folder_make(const struct new_brick *brick, const gfid_t *gfid)
{
    char path[COPY_PATH_SIZE];

    snprintf(path, sizeof(path), "%02x/%02x", gfid->bytes[0], gfid->bytes[1]);
    int ret = env_mkdirat(brick->store, path, 0700);
    if (ret == -ENOENT) {
        path[2] = '\0';
        best_effort(env_mkdirat(brick->store, path, 0700)); /* the next call tells */
        path[2] = '/';
        ret = env_mkdirat(brick->store, path, 0700);
    }
    return ret == -EEXIST ? 0 : ret;
}

int new_handle_folders_make(const struct new_brick *brick, uint8_t first_byte)
{
    int ret = space_check(brick);

    for (unsigned second = 0; second <= UINT8_MAX && ret == 0; second++)
        ret = handle_folder_make(brick, &(gfid_t){ .bytes = { first_byte, (uint8_t)second } });
    return ret;
}

int new_handle_symlink(const struct new_brick *brick, const gfid_t *gfid, const char *text)
{
    char path[COPY_PATH_SIZE];
    int ret = handle_folder_make(brick, gfid);

    new_handle_path(gfid, path);
    return ret < 0 ? ret : env_symlinkat(text, brick->store, path);
}

/* --- the heal index --------------------------------------------------------------------------- */

static void index_path(const char *kind, const gfid_t *gfid, char *path, size_t size)
{
    char text[UUID_TEXT_SIZE];

    snprintf(path, size, "indices/%s/%s", kind, gfid_format(gfid, text));
}

/* An entry is a link to a base file. Eight bases keep each below the file system's link limit. */
static int index_add(const struct new_brick *brick, const char *kind, const gfid_t *gfid)
{
    const gfid_t number = { .bytes[15] = gfid->bytes[0] % 8 + 1 };
    char base[80], entry[80], text[UUID_TEXT_SIZE];

    snprintf(base, sizeof(base), "indices/%s/%s-%s", kind, kind, gfid_format(&number, text));
    index_path(kind, gfid, entry, sizeof(entry));
    int ret = env_mknodat(brick->store, base, S_IFREG, 0);
    if (ret == 0 || ret == -EEXIST)
        ret = env_linkat(brick->store, base, brick->store, entry, 0);
    return ret == -EEXIST ? 0 : ret;
}

/* The record of which names a replica has missed is not copied. A data counter on the directory
 * makes self-heal compare all of them. */
static int mark_note(const struct new_brick *brick, const gfid_t *gfid, bool is_dir,
                     const char *name, char *value, size_t bytes)
{
    const bool is_replicas = strncmp(name, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0;
    uint32_t counters[COUNTERS];
    size_t zeros = 0;

    if (!is_replicas && strcmp(name, "trusted.ec.dirty") != 0)
        return 0;
    while (zeros < bytes && value[zeros] == 0)
        zeros++;
    if (zeros == bytes)
        return 0;
    if (strcmp(name, MARKS_PREFIX "dirty") == 0)
        return index_add(brick, "dirty", gfid);
    if (is_replicas && is_dir && bytes == sizeof(counters)) {
        memcpy(counters, value, bytes);
        if (counters[COUNTER_ENTRY] && !counters[COUNTER_DATA])
            counters[COUNTER_DATA] = htobe32(1);
        memcpy(value, counters, bytes);
    }
    return index_add(brick, "xattrop", gfid);
}

/* --- attributes ------------------------------------------------------------------------------- */

static int xattrs_copy(const struct new_brick *brick, const gfid_t *gfid, bool is_dir,
                       const struct object *from, const struct object *to)
{
    AUTO_FREE char *names = NULL;
    size_t names_bytes = 0;
    int ret = object_listxattr_for_copy(from, &names, &names_bytes);

    for (size_t at = 0; ret == 0 && at < names_bytes; at += strlen(names + at) + 1) {
        const char *name = names + at;
        AUTO_FREE char *value = NULL;
        size_t bytes;
        if (strncmp(name, "trusted.SGI_ACL_", 16) == 0) /* XFS's second names for the ACLs */
            continue;
        ret = object_getxattr_all(from, name, &value, &bytes);
        if (ret == 0)
            ret = mark_note(brick, gfid, is_dir, name, value, bytes);
        if (ret == 0)
            ret = object_setxattr(to, name, value, bytes, 0);
    }
    return ret;
}

/* The owner first, because a change of it clears set-ID bits and capabilities. */
static int attributes_copy(const struct new_brick *brick, const gfid_t *gfid,
                           const struct object *from, const struct stat *st,
                           const struct object *to)
{
    int ret = object_chown(to, st->st_uid, st->st_gid);

    if (ret == 0)
        ret = xattrs_copy(brick, gfid, S_ISDIR(st->st_mode), from, to);
    if (ret == 0 && !S_ISLNK(st->st_mode))
        ret = object_chmod(to, st->st_mode & 07777);
    return ret < 0 ? ret : object_utimes(to, (struct timespec[]){ st->st_atim, st->st_mtim });
}

/* --- contents --------------------------------------------------------------------------------- */

static int range_copy(const struct new_brick *brick, int from, int to, int64_t at, int64_t end)
{
    while (at < end) {
        ssize_t bytes = space_check(brick);
        if (bytes == 0)
            bytes = env_copy_file_range(from, (uint64_t)at, to, (uint64_t)at,
                                        (size_t)MIN(end - at, CHUNK_BYTES));
        if (bytes <= 0)
            return bytes < 0 ? (int)bytes : -EIO;
        at += bytes;
    }
    return 0;
}

static int range_reserve(const struct new_brick *brick, int to, uint64_t at, uint64_t end)
{
    int ret = 0;

    for (; ret == 0 && at < end; at += CHUNK_BYTES)
        ret = space_check(brick) ?: env_fallocate(to, 0, at, MIN(end - at, (uint64_t)CHUNK_BYTES));
    return ret;
}

/* Seeking takes the unwritten parts of a preallocated file for holes. */
static int space_reserve(const struct new_brick *brick, int from, int to, uint64_t size)
{
    AUTO_FREE struct env_extent *extents = calloc(EXTENTS_AT_ONCE, sizeof(*extents));
    int ret = extents ? 0 : -ENOMEM, count = EXTENTS_AT_ONCE;

    for (uint64_t at = 0; ret == 0 && count == EXTENTS_AT_ONCE && at < size;) {
        count = env_extents(from, at, extents, EXTENTS_AT_ONCE);
        for (int i = 0; ret == 0 && i < count; i++) {
            at = extents[i].offset + extents[i].bytes;
            if (!extents[i].is_written && !extents[i].is_delayed)
                ret = range_reserve(brick, to, extents[i].offset, MIN(at, size));
        }
    }
    return ret == -EOPNOTSUPP ? 0 : ret;
}

static int extents_copy(const struct new_brick *brick, int from, int to, int64_t at, int64_t limit)
{
    int ret = 0;

    while (ret == 0 && at < limit) {
        const int64_t start = env_lseek(from, at, SEEK_DATA);
        if (start == -ENXIO || start >= limit)
            break;
        at = start < 0 ? start : env_lseek(from, start, SEEK_HOLE);
        ret = at < 0 ? (int)at : range_copy(brick, from, to, start, MIN(at, limit));
    }
    return ret < 0 ? ret : env_fsync(to, true);
}

/* A later write to the copy would clear set-ID bits and capabilities. */
static bool goes_by_regions(int from, const struct stat *st)
{
    const uint64_t size = (uint64_t)st->st_size;

    return size > CLONE_REGION_BYTES && size <= PARTIAL_BYTES_MAX &&
           !(st->st_mode & (S_ISUID | S_ISGID)) &&
           env_fgetxattr(from, "security.capability", NULL, 0) == -ENODATA;
}

/* 1: only the first region. */
static int data_copy(const struct new_brick *brick, int from, int to, const struct stat *st)
{
    const int64_t size = st->st_size;
    const bool is_partial = goes_by_regions(from, st);
    int ret = env_ftruncate(to, (uint64_t)size);

    if (ret == 0)
        ret = space_reserve(brick, from, to, (uint64_t)size);
    if (ret == 0)
        ret = extents_copy(brick, from, to, 0, is_partial ? (int64_t)CLONE_REGION_BYTES : size);
    return ret < 0 ? ret : is_partial;
}

/* EAGAIN and others would be taken for states of the capture. */
static int clone_result(const gfid_t *gfid, int ret)
{
    char text[UUID_TEXT_SIZE];

    if (ret == 0 || ret == -ENOSPC || ret == -EDQUOT)
        return ret;
    log_warn("snapshot", ret, "cannot clone gfid %s: the snapshot fails", gfid_format(gfid, text));
    return -EMEDIUMTYPE;
}

/* 1: only the first region. */
static int data_clone(const gfid_t *gfid, int from, int to, const struct stat *st)
{
    const uint64_t size = (uint64_t)st->st_size;

    if (!goes_by_regions(from, st))
        return clone_result(gfid, env_clone_file(from, to));
    return clone_result(gfid,
                        env_clone_range(from, to, 0, CLONE_REGION_BYTES) ?: env_ftruncate(to, size))
               ?: 1;
}

static int original_open(const struct object *object)
{
    assert(object->form == OBJECT_AT);
    return env_openat(object->at, object->path, O_RDONLY | O_NOFOLLOW | O_NOATIME | O_CLOEXEC, 0);
}

int new_region_clone(const struct new_brick *brick, const gfid_t *gfid, const struct object *from,
                     const struct partial_file *file, bool skips_holes, uint64_t *region)
{
    const uint64_t last = partial_last_region(file);
    char path[COPY_PATH_SIZE];

    assert(*region <= last);
    new_handle_path(gfid, path);
    AUTO_FD source = space_check(brick) ?: original_open(from);
    if (source >= 0 && skips_holes) {
        const int64_t data = env_lseek(source, (int64_t)(*region * CLONE_REGION_BYTES), SEEK_DATA);
        if (data < 0 && data != -ENXIO)
            return (int)data;
        const uint64_t found = data < 0 ? last : MIN((uint64_t)data / CLONE_REGION_BYTES, last);
        if (found > *region) {
            *region = found - 1;
            return 0;
        }
    }
    AUTO_FD to = source < 0 ? source : env_openat(brick->store, path, O_WRONLY | O_CLOEXEC, 0);
    if (to < 0)
        return to;
    const uint64_t start = *region * CLONE_REGION_BYTES;
    const uint64_t bytes = MIN(file->size - start, CLONE_REGION_BYTES);
    const struct object target = object_fd(to);
    const int ret = brick->is_full
                        ? extents_copy(brick, source, to, (int64_t)start, (int64_t)(start + bytes))
                        : clone_result(gfid, env_clone_range(source, to, start, bytes));
    return ret ?: object_utimes(&target, file->times);
}

static int regular_copy(const struct new_brick *brick, const gfid_t *gfid, const char *path,
                        const struct object *object, const struct stat *st)
{
    AUTO_FD to = env_openat(brick->store, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    AUTO_FD from = to < 0 ? to : original_open(object);
    const struct object source = object_fd(from), target = object_fd(to);
    int ret = MIN(from, 0);

    if (ret == 0 && st->st_size > 0)
        ret = brick->is_full ? data_copy(brick, from, to, st) : data_clone(gfid, from, to, st);
    if (ret < 0)
        return ret;
    return attributes_copy(brick, gfid, &source, st, &target)
               ?: new_sums_copy(brick, gfid, st, to) ?: ret;
}

static int special_make(const struct new_brick *brick, const char *path, const struct object *from,
                        const struct stat *st)
{
    char text[PATH_MAX + 1];

    if (!S_ISLNK(st->st_mode))
        return env_mknodat(brick->store, path, st->st_mode & S_IFMT, st->st_rdev);
    ssize_t bytes = env_readlinkat(from->at, from->path, text, PATH_MAX);
    if (bytes < 0)
        return (int)bytes;
    text[bytes] = '\0';
    return env_symlinkat(text, brick->store, path);
}

static int inode_copy(const struct new_brick *brick, const gfid_t *gfid, const struct object *from,
                      struct partial_file *ret_partial)
{
    char path[COPY_PATH_SIZE];
    const struct object to = object_at(brick->store, path);
    struct stat st;
    int ret = space_check(brick) ?: object_stat(from, &st);

    if (ret < 0)
        return ret;
    if (S_ISDIR(st.st_mode)) {
        new_directory_path(gfid, path);
        ret = gfid_is_root(gfid) ? 0 : env_mkdirat(brick->store, path, 0700);
        return ret < 0 && ret != -EEXIST ? ret : attributes_copy(brick, gfid, from, &st, &to);
    }
    *ret_partial = (struct partial_file){ (uint64_t)st.st_size, { st.st_atim, st.st_mtim } };
    new_handle_path(gfid, path);
    ret = handle_folder_make(brick, gfid);
    if (ret == 0 && S_ISREG(st.st_mode))
        ret = regular_copy(brick, gfid, path, from, &st);
    else if (ret == 0 && (ret = special_make(brick, path, from, &st)) == 0)
        ret = attributes_copy(brick, gfid, from, &st, &to);
    return ret;
}

int new_inode_copy(const struct new_brick *brick, const gfid_t *gfid, const struct object *from,
                   struct partial_file *ret_partial)
{
    int ret = inode_copy(brick, gfid, from, ret_partial);

    if (ret == -EEXIST)
        ret = new_inode_prune(brick, gfid) ?: inode_copy(brick, gfid, from, ret_partial);
    return ret == -EEXIST ? 0 : ret;
}

int new_inode_prune(const struct new_brick *brick, const gfid_t *gfid)
{
    char path[COPY_PATH_SIZE];
    struct stat st;

    new_handle_path(gfid, path);
    int ret = env_fstatat(brick->store, path, &st, AT_SYMLINK_NOFOLLOW);
    if (ret == 0 && st.st_nlink == 1)
        ret = env_unlinkat(brick->store, path, 0);
    return ret == -ENOENT ? 0 : ret;
}
