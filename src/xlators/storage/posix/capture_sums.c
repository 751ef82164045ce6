/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives the copy of a file its block checksums, so that a snapshot hides no damage. A write removes
 * its blocks' checksums before it gets here, and then waits for the copy, so those that are left
 * describe the copied data. */
#include <endian.h>
#include <errno.h>
#include <inttypes.h>

#include "graph/own_files.h"
#include "graph/sums_format.h"
#include "xlators/storage/posix/capture_inode.h"

enum {
    PIECE_BYTES = 4096
};

static int file_create(int dir, char *path)
{
    char *slash = strchr(path, '/');

    *slash = '\0';
    best_effort(env_mkdirat(dir, path, 0700)); /* the open tells */
    *slash = '/';
    return env_openat(dir, path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
}

static bool is_present_run(int home, uint64_t run)
{
    AUTO_FD fd = env_openat(home, SUMS_PROGRESS_FILE, O_RDONLY | O_CLOEXEC, 0);
    uint64_t present = 0;

    return fd >= 0 && file_read_at(fd, &present, sizeof(present), 0) > 0 && present == run;
}

/* The snapshot is synced as a whole, so only an earlier crash leaves a table in doubt. */
static int table_copy(int home, int new_home, const gfid_t *gfid)
{
    char path[SUMS_PATH_SIZE], piece[PIECE_BYTES];
    struct sums_header header;
    AUTO_FD from = env_openat(home, sums_table_path(gfid, path), O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = from < 0 ? from : file_read_at(from, &header, sizeof(header), 0);

    if (bytes != sizeof(header))
        return bytes == -ENOENT ? 0 : (int)MIN(bytes, 0);
    if (header.dirty_in && is_present_run(home, header.dirty_in))
        header.dirty_in = 0;
    AUTO_FD to = file_create(new_home, path);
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

int new_sums_copy(const struct new_brick *brick, const gfid_t *gfid, const struct stat *st, int to)
{
    char name[SUMS_PATH_SIZE];
    struct sums_anchor anchor;
    struct stat copy;
    uint64_t salt = 0;
    const ssize_t bytes = env_fgetxattr(to, SUMS_XATTR, &anchor, sizeof(anchor));

    if (bytes < SUMS_SHORT_ANCHOR_BYTES)
        return bytes == -ENODATA || bytes == -ERANGE ? 0 : (int)MIN(bytes, 0);
    snprintf(name, sizeof(name), SUMS_DIR_PREFIX "%" PRIu32, be32toh(anchor.generation));
    AUTO_FD home = own_dir_find(brick->source, name);
    int ret = home < 0 ? home : sums_salt_read(home, &salt);
    if (ret == -ENOENT || (ret == 0 && be64toh(anchor.inode) != (st->st_ino ^ salt)))
        return env_fremovexattr(to, SUMS_XATTR);
    AUTO_FD new_home = ret ?: own_dir_open(brick->root, name);
    ret = new_home < 0 ? new_home : env_fstat(to, &copy) ?: damage_copy(home, new_home, gfid);
    if (ret == 0 && be32toh(anchor.kind) == SUMS_TABLE)
        ret = table_copy(home, new_home, gfid);
    if (ret < 0)
        return ret;
    anchor.inode = htobe64(copy.st_ino);
    return env_fsetxattr(to, SUMS_XATTR, &anchor, (size_t)bytes, 0);
}
