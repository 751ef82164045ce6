/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives the copy of a file its block checksums, so that neither a snapshot nor the quarantine
 * hides damage. A write waits for the snapshot's copy before it removes any. */
#include <endian.h>
#include <errno.h>
#include <inttypes.h>

#include "brick/own_files.h"
#include "brick/sums_format.h"
#include "xlators/storage/posix/snapshot/capture_inode.h"

enum {
    PIECE_BYTES = 4096
};

static int file_create(int dir, char *path)
{
    char *slash = strchr(path, '/');

    if (slash) {
        *slash = '\0';
        best_effort(env_mkdirat(dir, path, 0700)); /* the open tells */
        *slash = '/';
    }
    return env_openat(dir, path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
}

static bool is_present_run(int home, uint64_t run)
{
    AUTO_FD fd = env_openat(home, SUMS_PROGRESS_FILE, O_RDONLY | O_CLOEXEC, 0);
    uint64_t present = 0;

    return fd >= 0 && file_read_at(fd, &present, sizeof(present), 0) > 0 && present == run;
}

/* The snapshot is synced as a whole, so only an earlier crash leaves a table in doubt. */
static int table_copy(int home, const gfid_t *gfid, int new_dir, char *new_path)
{
    char path[SUMS_PATH_SIZE], piece[PIECE_BYTES];
    struct sums_header header;
    AUTO_FD from = env_openat(home, sums_table_path(gfid, path), O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = from < 0 ? from : file_read_at(from, &header, sizeof(header), 0);

    if (bytes != sizeof(header))
        return bytes == -ENOENT ? 0 : (int)MIN(bytes, 0);
    if (sums_names_run(&header) && is_present_run(home, header.pending))
        header.pending = 0;
    AUTO_FD to = file_create(new_dir, new_path);
    int ret = to < 0 ? to : file_write_at(to, &header, sizeof(header), 0);
    for (uint64_t at = sizeof(header); ret == 0 && bytes > 0; at += (uint64_t)bytes) {
        const int64_t data = env_lseek(from, (int64_t)at, SEEK_DATA);
        at = data < 0 ? at : (uint64_t)data;
        bytes = file_read_at(from, piece, sizeof(piece), at);
        ret = bytes <= 0 ? (int)bytes : file_write_at(to, piece, (size_t)bytes, at);
    }
    return ret;
}

static int damage_copy(int home, int new_home, const gfid_t *gfid)
{
    char path[SUMS_PATH_SIZE], text[UUID_TEXT_SIZE];

    snprintf(path, sizeof(path), SUMS_BAD_DIR "/%s", gfid_format(gfid, text));
    AUTO_FD fd = env_faccessat(home, path, F_OK, 0) ?: file_create(new_home, path);
    return fd == -ENOENT ? 0 : MIN(fd, 0);
}

/* Opens the directory of its checksums. -ENOENT: the anchor does not count for the original. */
static int home_open(int root, const struct sums_anchor *anchor, const struct stat *st,
                     char name[SUMS_PATH_SIZE])
{
    uint64_t salt = 0;

    snprintf(name, SUMS_PATH_SIZE, SUMS_DIR_PREFIX "%" PRIu32, be32toh(anchor->generation));
    AUTO_FD home = own_dir_find(root, name);
    const int ret = home < 0 ? home : sums_salt_read(home, &salt);
    return ret ?: be64toh(anchor->inode) == (st->st_ino ^ salt) ? TAKE_FD(home) : -ENOENT;
}

int kept_sums_copy(int root, const struct stat *st, int dir, const char *name)
{
    char path[SUMS_PATH_SIZE];
    struct sums_anchor anchor;
    gfid_t gfid;
    AUTO_FD kept = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    const ssize_t bytes = kept < 0 ? kept
                                   : env_fgetxattr(kept, SUMS_XATTR, &anchor, sizeof(anchor));

    if (bytes < SUMS_SHORT_ANCHOR_BYTES ||
        env_fgetxattr(kept, XATTR_GFID, &gfid, sizeof(gfid)) != sizeof(gfid))
        return 0;
    AUTO_FD home = home_open(root, &anchor, st, path);
    if (home < 0)
        return home == -ENOENT ? 0 : home;
    snprintf(path, sizeof(path), "%s" SUMS_KEPT_SUFFIX, name);
    const int ret = be32toh(anchor.kind) == SUMS_TABLE ? table_copy(home, &gfid, dir, path) : 0;
    anchor.inode = 0;
    return ret ?: env_fsetxattr(kept, SUMS_XATTR, &anchor, (size_t)bytes, 0);
}

int new_sums_copy(const struct new_brick *brick, const gfid_t *gfid, const struct stat *st, int to)
{
    char name[SUMS_PATH_SIZE], path[SUMS_PATH_SIZE];
    struct sums_anchor anchor;
    struct stat copy;
    const ssize_t bytes = env_fgetxattr(to, SUMS_XATTR, &anchor, sizeof(anchor));

    if (bytes < SUMS_SHORT_ANCHOR_BYTES)
        return bytes == -ENODATA || bytes == -ERANGE ? 0 : (int)MIN(bytes, 0);
    AUTO_FD home = home_open(brick->source, &anchor, st, name);
    if (home == -ENOENT)
        return env_fremovexattr(to, SUMS_XATTR);
    AUTO_FD new_home = home < 0 ? home : own_dir_open(brick->root, name);
    int ret = new_home < 0 ? new_home : env_fstat(to, &copy) ?: damage_copy(home, new_home, gfid);
    sums_table_path(gfid, path);
    if (ret == 0 && be32toh(anchor.kind) == SUMS_TABLE)
        ret = table_copy(home, gfid, new_home, path);
    if (ret < 0)
        return ret;
    anchor.inode = htobe64(copy.st_ino);
    return env_fsetxattr(to, SUMS_XATTR, &anchor, (size_t)bytes, 0);
}
