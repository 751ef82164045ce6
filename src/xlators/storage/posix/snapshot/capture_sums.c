/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives the copy of a file its block checksums, so that neither a snapshot nor the quarantine
 * hides damage. A write waits for the snapshot's copy before it changes any. */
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

static uint64_t present_run(int home)
{
    AUTO_FD fd = env_openat(home, SUMS_PROGRESS_FILE, O_RDONLY | O_CLOEXEC, 0);
    uint64_t run = 0;

    return fd >= 0 && file_read_at(fd, &run, sizeof(run), 0) > 0 ? be64toh(run) : 0;
}

/* The copy is synced as a whole, so only an earlier crash leaves it in doubt. */
static void anchor_close(int home, struct sums_anchor *anchor)
{
    if (anchor->run != SUMS_RUN_CLOSED)
        anchor->run = anchor->run == present_run(home) ? SUMS_RUN_CLOSED : SUMS_RUN_DOUBTED;
}

/* Keeps holes. A missing file is no error. */
static int file_copy(int home, const char *path, int new_dir, char *new_path)
{
    char piece[PIECE_BYTES];
    AUTO_FD from = env_openat(home, path, O_RDONLY | O_CLOEXEC, 0);
    AUTO_FD to = from < 0 ? from : file_create(new_dir, new_path);
    ssize_t bytes = 1;
    int ret = MIN(to, 0);

    for (uint64_t at = 0; ret == 0 && bytes > 0; at += (uint64_t)bytes) {
        const int64_t data = env_lseek(from, (int64_t)at, SEEK_DATA);
        at = data < 0 ? at : (uint64_t)data;
        bytes = data == -ENXIO ? 0 : file_read_at(from, piece, sizeof(piece), at);
        ret = bytes <= 0 ? (int)bytes : file_write_at(to, piece, (size_t)bytes, at);
    }
    return from == -ENOENT ? 0 : ret;
}

/* Opens the directory of its checksums. -ENOENT: the anchor does not count for the original. */
static int home_open(int root, const struct sums_anchor *anchor, const struct stat *st,
                     char name[SUMS_PATH_SIZE])
{
    uint64_t salt = 0;

    snprintf(name, SUMS_PATH_SIZE, SUMS_DIR_PREFIX "%" PRIu32, anchor->generation);
    AUTO_FD home = own_dir_find(root, name);
    const int ret = home < 0 ? home : sums_salt_read(home, &salt);
    return ret ?: anchor->inode == (st->st_ino ^ salt) ? TAKE_FD(home) : -ENOENT;
}

/* A file that is being converted keeps only its new table. */
int kept_sums_copy(int root, const struct stat *st, int dir, const char *name)
{
    char path[SUMS_PATH_SIZE], kept_path[SUMS_PATH_SIZE];
    struct sums_anchor anchor;
    gfid_t gfid;
    AUTO_FD kept = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);

    if (kept < 0 || sums_anchor_read(kept, &anchor) < 0 ||
        env_fgetxattr(kept, XATTR_GFID, &gfid, sizeof(gfid)) != sizeof(gfid))
        return 0;
    AUTO_FD home = home_open(root, &anchor, st, path);
    if (home < 0)
        return home == -ENOENT ? 0 : home;
    if (anchor.covered > 0)
        anchor.old = (struct old_sums){ 0 };
    snprintf(kept_path, sizeof(kept_path), "%s" SUMS_KEPT_SUFFIX, name);
    sums_table_path(&gfid, anchor.covered > 0 ? SUMS_TABLE_SUFFIX : "", path);
    const bool has_table = sums_has_table(&anchor) || anchor.old.kind == OLD_TABLE;
    anchor.inode = 0;
    anchor_close(home, &anchor);
    return (has_table ? file_copy(home, path, dir, kept_path) : 0)
               ?: sums_anchor_write(kept, &anchor);
}

int new_sums_copy(const struct new_brick *brick, const gfid_t *gfid, const struct stat *st, int to)
{
    char name[SUMS_PATH_SIZE], path[SUMS_PATH_SIZE], text[UUID_TEXT_SIZE];
    struct sums_anchor anchor;
    struct stat copy;
    int ret = sums_anchor_read(to, &anchor);

    if (ret < 0)
        return ret == -ENODATA ? 0 : ret;
    AUTO_FD home = home_open(brick->source, &anchor, st, name);
    if (home == -ENOENT)
        return env_fremovexattr(to, SUMS_XATTR);
    AUTO_FD new_home = home < 0 ? home : own_dir_open(brick->root, name);
    snprintf(path, sizeof(path), SUMS_BAD_DIR "/%s", gfid_format(gfid, text));
    ret = new_home < 0 ? new_home : env_fstat(to, &copy) ?: file_copy(home, path, new_home, path);
    if (ret == 0 && sums_has_table(&anchor))
        ret = file_copy(home, sums_table_path(gfid, SUMS_TABLE_SUFFIX, path), new_home, path);
    if (ret == 0 && anchor.old.kind == OLD_TABLE)
        ret = file_copy(home, sums_table_path(gfid, "", path), new_home, path);
    if (ret < 0)
        return ret;
    anchor.inode = copy.st_ino;
    anchor_close(home, &anchor);
    return sums_anchor_write(to, &anchor);
}
