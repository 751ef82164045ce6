/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "trees.h"

#include <fcntl.h>
#include <stdlib.h>

#include "../hosts.h"
#include "fop/checksum.h"
#include "library.h"
#include "restore/client.h"
#include "rpc/json_fields.h"

#define XATTR "user.note"

enum {
    DEPTH_MAX = 3,
    NAMES = 3,
    PATH_SIZE = 256,
    PIECE_BYTES = 80 << 10,              /* enough for a clone */
    FAR_OFFSET = (4 << 20) - (40 << 10), /* such a piece has two shards */
    DATA_BYTES_MAX = FAR_OFFSET + PIECE_BYTES,
    USER = 4001,
};

/* --- changes; most fail, because the name is missing or taken --------------------------------- */

static void path_choose(const char *top, char path[PATH_SIZE])
{
    char *end = stpcpy(path, top);

    for (unsigned left = 1 + chance(DEPTH_MAX); left > 0; left--)
        end = stpcpy(end, (char[]){ '/', (char)('a' + chance(NAMES)), '\0' });
}

/* In half of the cases, the mtime stays as it was. */
static void file_write(glfs_t *fs, const char *path)
{
    static char piece[PIECE_BYTES];
    struct stat before;
    const bool hides = glfs_lstat(fs, path, &before) == 0 && chance(2);
    glfs_fd_t *fd = glfs_creat(fs, path, O_WRONLY | O_NOFOLLOW, 0644);

    if (!fd)
        return;
    memset(piece, 1 + (int)chance(255), sizeof(piece));
    must(result_of(glfs_pwrite(fd, piece, chance(3) ? 1 + chance(5000) : PIECE_BYTES,
                               chance(12) ? 0 : FAR_OFFSET, 0, NULL, NULL)),
         "write");
    must(result_of(glfs_fsync(fd, NULL, NULL)) ?: result_of(glfs_close(fd)), "close");
    if (hides)
        must(result_of(
                 glfs_utimens(fs, path, (struct timespec[]){ before.st_atim, before.st_mtim })),
             "set the times");
}

static void change_try(glfs_t *fs, const char *path, const char *other)
{
    const unsigned kind = chance(20);

    if (kind < 5)
        file_write(fs, path);
    else if (kind < 10)
        glfs_mkdir(fs, path, 0755);
    else if (kind < 12)
        glfs_rename(fs, path, other);
    else if (kind < 14)
        glfs_link(fs, path, other);
    else if (kind == 14)
        glfs_symlink(fs, chance(2) ? "/nowhere" : "/elsewhere", path);
    else if (kind == 15)
        glfs_chmod(fs, path, 0700 + chance(0100));
    else if (kind == 16)
        glfs_lchown(fs, path, USER + chance(2), USER);
    else if (kind == 17)
        glfs_lsetxattr(fs, path, XATTR, &(char){ (char)('0' + chance(10)) }, 1, 0);
    else if (glfs_unlink(fs, path) < 0)
        glfs_rmdir(fs, path);
}

struct changes {
    const char *top;
    unsigned count;
};

static void changes_run(glfs_t *fs, void *arg)
{
    const struct changes *changes = arg;
    char path[PATH_SIZE], other[PATH_SIZE];

    glfs_mkdir(fs, changes->top, 0755);
    for (unsigned i = 0; i < changes->count; i++) {
        path_choose(changes->top, path);
        path_choose(changes->top, other);
        change_try(fs, path, other);
    }
}

void tree_change(const char *top, unsigned count)
{
    library_call(changes_run, &(struct changes){ top, count });
}

/* --- descriptions ----------------------------------------------------------------------------- */

static json_t *data_describe(glfs_t *fs, const char *path, const struct stat *st)
{
    static char data[DATA_BYTES_MAX];
    ssize_t bytes = S_ISLNK(st->st_mode) ? glfs_readlink(fs, path, data, sizeof(data)) : 0;

    if (S_ISREG(st->st_mode)) {
        glfs_fd_t *fd = glfs_open(fs, path, O_RDONLY);
        bytes = fd ? glfs_pread(fd, data, sizeof(data), 0, 0, NULL) : -1;
        must(result_of(bytes) ?: result_of(glfs_close(fd)), "read a file");
    }
    must(result_of(bytes), "read a link");
    return json_sprintf("%o %zd %llx", st->st_mode & S_IFMT, bytes,
                        (unsigned long long)checksum_of(data, (size_t)bytes, 0));
}

static json_t *object_describe(glfs_t *fs, const char *path)
{
    char note[2] = "";
    struct stat st;

    must(result_of(glfs_lstat(fs, path, &st)), "find a listed name");
    if (!S_ISLNK(st.st_mode) && glfs_lgetxattr(fs, path, XATTR, note, 1) < 0 && errno != ENODATA)
        must(-errno, "read an xattr");
    const bool is_directory = S_ISDIR(st.st_mode);
    return json_pack("{s:o, s:i, s:i, s:i, s:s, s:I, s:o}", "data", data_describe(fs, path, &st),
                     "mode", (int)st.st_mode, "uid", (int)st.st_uid, "gid", (int)st.st_gid, "note",
                     note, "mtime",
                     is_directory ? 0
                                  : (json_int_t)st.st_mtim.tv_sec * (json_int_t)NS_PER_S +
                                        st.st_mtim.tv_nsec,
                     "first", json_sprintf("%llx", (unsigned long long)st.st_ino));
}

static void names_append(glfs_t *fs, const char *path, const char *below, json_t *queue)
{
    glfs_fd_t *dir = glfs_opendir(fs, path);

    must(dir ? 0 : -errno, "open a directory");
    for (const struct dirent *entry; (entry = glfs_readdir(dir));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            json_array_append_new(queue, json_sprintf("%s/%s", below, entry->d_name));
    must(-errno ?: result_of(glfs_closedir(dir)), "list a directory");
}

static void links_name(json_t *tree)
{
    json_auto_t *firsts = json_object();
    const char *path;
    json_t *row;

    json_object_foreach(tree, path, row)
    {
        const char *ino = field_text(row, "first");
        if (!field_is_known(firsts, ino) || strcmp(path, field_text(firsts, ino)) < 0)
            field_put(firsts, ino, json_string(path));
    }
    json_object_foreach(tree, path, row)
        json_object_set(row, "first", json_object_get(firsts, field_text(row, "first")));
}

struct description {
    const char *top;
    json_t *tree;
};

static void description_run(glfs_t *fs, void *arg)
{
    const struct description *description = arg;
    json_auto_t *queue = json_pack("[s]", "");

    for (size_t i = 0; i < json_array_size(queue); i++) {
        const char *below = json_string_value(json_array_get(queue, i));
        json_auto_t *path = json_sprintf("%s%s", description->top, below);
        json_t *row = object_describe(fs, json_string_value(path));
        field_put(description->tree, below, row);
        if (S_ISDIR(field_number(row, "mode")))
            names_append(fs, json_string_value(path), below, queue);
    }
    links_name(description->tree);
}

json_t *tree_describe(const char *top)
{
    struct description description = { top, json_object() };

    library_call(description_run, &description);
    return description.tree;
}

void tree_check(const char *top, const json_t *expected, const char *what)
{
    json_auto_t *found = tree_describe(top), *all = json_copy(found);
    const char *path;
    json_t *unused;

    json_object_update(all, (json_t *)expected);
    json_object_foreach(all, path, unused)
    {
        const json_t *is = json_object_get(found, path), *was = json_object_get(expected, path);
        if (!json_equal(is, was))
            wrong("%s: %s%s is %s, not %s", what, top, path, json_dumps(is, 0) ?: "missing",
                  json_dumps(was, 0) ?: "missing");
    }
}
