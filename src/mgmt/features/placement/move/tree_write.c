/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives one inode of a copy its data and attributes. */
#include <errno.h>

#include "brick/sums_format.h"
#include "core/env_extents.h"
#include "fop/space_limits.h"
#include "mgmt/features/placement/move/tree.h"

/* --- attributes ------------------------------------------------------------------------------- */

static const char *xattr_name(const json_t *pair)
{
    return json_string_value(json_array_get(pair, 0)) ?: "";
}

static const json_t *xattr_find(const json_t *entry, const char *name)
{
    for_each_in(pair, entry, "xattrs")
        if (strcmp(xattr_name(pair), name) == 0)
            return json_array_get(pair, 1);
    return NULL;
}

/* Block checksums count only for the inode that their anchor names. */
static json_t *xattr_adapt(const json_t *pair, uint64_t old_inode, uint64_t new_inode)
{
    json_t *value = json_array_get(pair, 1);
    const size_t bytes = json_string_length(value);
    char anchor[SUMS_ANCHOR_BYTES_MAX];
    uint64_t inode;

    if (strcmp(xattr_name(pair), SUMS_XATTR) != 0 || bytes < SUMS_ANCHOR_BYTES_MIN ||
        bytes > sizeof(anchor))
        return json_incref(value);
    memcpy(anchor, json_string_value(value), bytes);
    memcpy(&inode, anchor + SUMS_ANCHOR_INODE_OFFSET, sizeof(inode));
    if (inode)
        inode ^= htobe64(old_inode ^ new_inode);
    memcpy(anchor + SUMS_ANCHOR_INODE_OFFSET, &inode, sizeof(inode));
    return json_stringn_nocheck(anchor, bytes);
}

static int xattrs_write(int fd, const struct stat *st, const json_t *entry)
{
    json_auto_t *present = json_pack("{s:[]}", "xattrs");
    int ret = MIN(tree_xattrs_read(fd, json_object_get(present, "xattrs")), 0);
    char path[FD_PATH_SIZE];

    tree_fd_path(fd, path);
    for_each_in(pair, present, "xattrs")
        if (ret == 0 && !xattr_find(entry, xattr_name(pair)) &&
            strcmp(xattr_name(pair), "security.selinux") != 0)
            ret = env_removexattr(path, xattr_name(pair), true);
    for_each_in(pair, entry, "xattrs") {
        json_auto_t *value = xattr_adapt(pair, (uint64_t)field_number(entry, "inode"), st->st_ino);
        if (!json_is_string(value))
            return -EBADMSG;
        if (ret == 0 && !json_equal(value, xattr_find(present, xattr_name(pair))))
            ret = env_setxattr(path, xattr_name(pair), json_string_value(value),
                               json_string_length(value), 0, true);
    }
    return ret;
}

/* A new owner clears capabilities, and an ACL changes the mode. The mtime comes last, because it
 * says that the data is complete. */
int attributes_write(int dir, const char *name, const json_t *entry)
{
    AUTO_FD fd = env_openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
    const struct timespec times[] = {
        { field_number(entry, "atime"), field_number(entry, "atime-ns") },
        { field_number(entry, "mtime"), field_number(entry, "mtime-ns") }
    };
    const uid_t uid = (uid_t)field_number(entry, "uid");
    const gid_t gid = (gid_t)field_number(entry, "gid");
    const mode_t mode = (mode_t)field_number(entry, "mode");
    struct stat st;
    int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret == 0 && (st.st_uid != uid || st.st_gid != gid))
        ret = env_fchownat(dir, name, uid, gid, AT_SYMLINK_NOFOLLOW);
    ret = ret ?: xattrs_write(fd, &st, entry) ?: env_fstat(fd, &st);
    if (ret == 0 && !S_ISLNK(st.st_mode) && st.st_mode != mode)
        ret = env_fchmodat(dir, name, mode & ALLPERMS, 0);
    if (ret == 0 &&
        (st.st_mtim.tv_sec != times[1].tv_sec || st.st_mtim.tv_nsec != times[1].tv_nsec))
        ret = env_utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW);
    return ret;
}

/* --- data ------------------------------------------------------------------------------------- */

static int space_check(int fd, uint64_t bytes)
{
    struct statvfs fs;
    const int ret = env_fstatvfs(fd, &fs);

    return ret
               ?: fs.f_blocks - fs.f_bfree + bytes / fs.f_frsize >
                      fs.f_blocks * SPACE_PLAN_PERCENT / 100
                  ? -ENOSPC
                  : 0;
}

static bool has_piece(int fd, uint64_t offset, const json_t *piece)
{
    json_auto_t *sum = NULL;

    return env_lseek(fd, (int64_t)offset, SEEK_DATA) == (int64_t)offset &&
           piece_read(fd, offset, (uint64_t)field_number(piece, "bytes"), true, &sum) == 0 &&
           json_equal(sum, json_object_get(piece, "sum"));
}

/* Its place in the file of shared blocks. 0: it has none. */
static uint64_t shared_offset(const struct tree_copy *copy, const json_t *piece)
{
    const uint64_t at = (uint64_t)field_number(piece, "address");

    return copy->blocks >= 0 && (at | (uint64_t)field_number(piece, "bytes")) % PIECE_ALIGNMENT == 0
               ? at
               : 0;
}

static int hole_write(int fd, uint64_t offset, uint64_t bytes, bool is_reserved, bool is_blank)
{
    const int64_t data = is_blank ? -ENXIO : env_lseek(fd, (int64_t)offset, SEEK_DATA);
    int ret = data < 0 && data != -ENXIO ? (int)data : 0;
    struct env_extent held;
    const bool is_trimmed = !is_blank && !is_reserved && env_extents(fd, offset, &held, 1) > 0 &&
                            held.offset < offset + bytes;

    if (is_trimmed || (data >= 0 && (uint64_t)data < offset + bytes))
        ret = env_fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, bytes);
    if (ret < 0 || !is_reserved ||
        env_allocated_bytes(fd, offset, offset + bytes) == (int64_t)bytes)
        return ret;
    ret = space_check(fd, bytes) ?: env_fallocate(fd, FALLOC_FL_KEEP_SIZE, offset, bytes);
    return ret == -EOPNOTSUPP ? 0 : ret;
}

int piece_reuse(const struct tree_copy *copy, int fd, const json_t *piece, bool is_blank)
{
    const uint64_t offset = (uint64_t)field_number(piece, "offset"),
                   shared = shared_offset(copy, piece);
    const size_t bytes = (size_t)field_number(piece, "bytes");

    if (json_is_null(json_object_get(piece, "sum")))
        return hole_write(fd, offset, bytes, command_truth(piece, "allocated"), is_blank);
    if (!is_blank && has_piece(fd, offset, piece))
        return 0;
    /* It may have been shared with a copy that has moved. The old disk may also have reused the
     * address, so the checksum decides. */
    return !shared || !has_piece(copy->blocks, shared, piece) ||
           env_copy_file_range(copy->blocks, shared, fd, offset, bytes) != (ssize_t)bytes;
}

int piece_write(struct tree_copy *copy, int fd, const json_t *piece, const json_t *data)
{
    const uint64_t offset = (uint64_t)field_number(piece, "offset"),
                   shared = shared_offset(copy, piece);
    const size_t bytes = json_string_length(data);

    if ((long long)bytes != field_number(piece, "bytes"))
        return -EBADMSG;
    const int ret = space_check(fd, bytes)
                        ?: file_write_at(fd, json_string_value(data), bytes, offset);
    if (ret == 0 && shared && command_truth(piece, "shared")) /* a failure costs only space */
        (void)env_copy_file_range(fd, offset, copy->blocks, shared, bytes);
    copy->written_bytes += bytes;
    return ret;
}
