/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/contents.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "brick/dir_reader.h"
#include "brick/layout.h"
#include "brick/own_files.h"
#include "core/env.h"
#include "core/uuid.h"
#include "fop/shard_names.h"

#define LANDFILL BRICK_STORE "/landfill"
#define ROOT_HANDLE "00000000-0000-0000-0000-000000000001"
#define NAME_XATTR_PREFIX "trusted.gfid2path."

enum {
    DENTS_BYTES = 4096,
    HANDLE_FOLDERS = 256,
    SAMPLE_FILES = 1024,        /* that each start looks at */
    SAMPLE_USED = 256,          /* directories with handles, for an estimate */
    SAMPLE_VISITED = 1024,      /* and all that it may read */
    SAMPLE_DIRECTORY_COST = 32, /* in files; this also bounds the recursion */
};

int brick_folder_open(int dir, const char *path)
{
    return env_openat(dir, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

typedef int name_fn(int dir, const char *name);

/* The first result of fn that is not 0. A directory that does not exist is empty. */
static int names_search(int parent, const char *path, name_fn *fn)
{
    AUTO_FD dir = brick_folder_open(parent, path);
    struct dir_reader reader = { .fd = dir };
    int ret = 0;

    if (dir == -ENOENT || dir == -ENOTDIR)
        return 0;
    for (const struct dirent64 *entry; ret == 0 && (entry = dir_reader_next(&reader));)
        ret = fn(dir, entry->d_name);
    return ret ?: reader.error;
}

static int is_of_volume(int dir, const char *name)
{
    (void)dir;
    return strcmp(name, BRICK_STORE) != 0 && strcmp(name, "lost+found") != 0;
}

static int is_handle(int dir, const char *name)
{
    (void)dir;
    return strcmp(name, ROOT_HANDLE) != 0;
}

static int has_handles_in(int dir, const char *name)
{
    return names_search(dir, name, is_handle);
}

static int handles_search(int root, name_fn *fn)
{
    char path[sizeof(BRICK_STORE "/00")];
    int ret = 0;

    for (unsigned i = 0; i < HANDLE_FOLDERS && ret == 0; i++) {
        snprintf(path, sizeof(path), BRICK_STORE "/%02x", i);
        ret = names_search(root, path, fn);
    }
    return ret;
}

int brick_has_names(int root)
{
    return names_search(root, ".", is_of_volume);
}

static int is_block(int dir, const char *name)
{
    (void)dir;
    return name[0] != '.';
}

int brick_has_blocks(int root)
{
    return names_search(root, SHARD_DIR_NAME, is_block);
}

static int is_data(int dir, const char *name)
{
    if (strcmp(name, SHARD_DIR_NAME) == 0)
        return brick_has_blocks(dir);
    return is_of_volume(dir, name) && strcmp(name, ".trashcan") != 0;
}

int brick_has_data(int root)
{
    return names_search(root, ".", is_data);
}

int brick_has_contents(int root)
{
    int ret = brick_has_names(root);

    return ret != 0 ? ret : handles_search(root, has_handles_in);
}

static int exists(int root, const char *path)
{
    struct stat st;
    int ret = env_fstatat(root, path, &st, AT_SYMLINK_NOFOLLOW);

    return ret == -ENOENT ? 0 : ret < 0 ? ret : 1;
}

/* A brick makes the handle of its root at its first start. */
static int has_run(int root)
{
    return exists(root, BRICK_STORE "/00");
}

int brick_is_unused(int root)
{
    int ret = exists(root, BRICK_STORE);

    if (ret <= 0)
        return ret;
    ret = has_run(root);
    return ret != 0 ? MIN(ret, 0) : env_fgetxattr(root, "trusted.gfid", NULL, 0) == -ENODATA;
}

int brick_has_only_root(int root)
{
    const int ret = brick_has_contents(root);

    return ret != 0 ? MIN(ret, 0) : exists(root, BRICK_STORE "/00/00/" ROOT_HANDLE);
}

int brick_has_lost_blocks(int root)
{
    int ret = exists(root, SHARD_DIR_NAME);

    if (ret == 0) /* an older client's subdirectory mount has created it there */
        ret = exists(root, BRICK_STORE "/be/31/" SHARD_DIR_GFID "/.") > 0;
    if (ret != 0)
        return MIN(ret, 0);
    ret = has_run(root);
    if (ret != 0)
        return ret < 0 ? ret : exists(root, BRICK_STORE "/be/31/" SHARD_DIR_GFID);
    ret = brick_is_unused(root);
    return ret < 0 ? ret : !ret;
}

static int is_visible(int dir, const char *name)
{
    return name[0] != '.' && is_of_volume(dir, name);
}

/* A directory's handle is a symlink with one link. Any other shares its inode with a name. */
static int is_orphan(int dir, const char *name)
{
    struct stat st;
    int ret = env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW);

    if (ret < 0 || st.st_nlink != 1)
        return ret;
    return !S_ISLNK(st.st_mode) || env_fstatat(dir, name, &st, 0) == -ENOENT;
}

static int has_orphans_in(int dir, const char *name)
{
    return names_search(dir, name, is_orphan);
}

/* The shell's wildcard spares names that begin with a dot, such as .shard. */
int brick_was_emptied(int root)
{
    int ret = names_search(root, ".", is_visible);

    if (ret != 0)
        return MIN(ret, 0);
    ret = names_search(root, ".", is_of_volume);
    return ret < 0 ? ret : handles_search(root, ret ? has_orphans_in : has_handles_in);
}

static uint64_t names_count(int parent, const char *path)
{
    AUTO_FD dir = brick_folder_open(parent, path);
    struct dir_reader reader = { .fd = dir };
    uint64_t count = 0;

    while (dir_reader_next(&reader))
        count++;
    return count;
}

/* Apart from a few in the first folder, handles fall into random directories, but up to 64 at once.
 * So the sample is measured in directories, and a small brick is counted in full. */
uint64_t brick_estimate_inodes(int root)
{
    char path[sizeof(BRICK_STORE "/00")];
    uint64_t count = 0;
    unsigned folders = 0, used = 0, visited = 0;

    while (folders < HANDLE_FOLDERS - 1 && used < SAMPLE_USED && visited < SAMPLE_VISITED) {
        snprintf(path, sizeof(path), BRICK_STORE "/%02x", (uint8_t)++folders);
        AUTO_FD dir = brick_folder_open(root, path);
        struct dir_reader reader = { .fd = dir };
        for (const struct dirent64 *entry; (entry = dir_reader_next(&reader)); visited++) {
            const uint64_t handles = names_count(dir, entry->d_name);
            count += handles;
            used += handles > 0;
        }
    }
    return count * HANDLE_FOLDERS / folders;
}

uint64_t brick_estimate_names(int root)
{
    return 2 * brick_estimate_inodes(root) +
           HANDLE_FOLDERS * (1 + names_count(root, BRICK_STORE "/01"));
}

static void sizes_add(int parent, const char *path, struct size_sample *sample)
{
    AUTO_FD dir = brick_folder_open(parent, path);
    struct dir_reader reader = { .fd = dir };
    struct stat st;

    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));)
        if (env_fstatat(dir, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode)) {
            sample->files++;
            sample->filled += st.st_size > 0;
        }
}

struct size_sample brick_sample_sizes(int root)
{
    char path[sizeof(BRICK_STORE "/00")];
    struct size_sample sample = { 0 };

    for (unsigned i = 0; i < HANDLE_FOLDERS && sample.files < SAMPLE_FILES; i++) {
        snprintf(path, sizeof(path), BRICK_STORE "/%02x", i);
        AUTO_FD dir = brick_folder_open(root, path);
        struct dir_reader reader = { .fd = dir };
        for (const struct dirent64 *entry;
             sample.files < SAMPLE_FILES && (entry = dir_reader_next(&reader));)
            sizes_add(dir, entry->d_name, &sample);
    }
    return sample;
}

struct sample {
    int root;
    gfid_t gfid;
};

static int sample_take(const char *name, void *arg)
{
    struct sample *sample = arg;
    struct stat st;

    if (!is_visible(sample->root, name) ||
        env_fstatat(sample->root, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
        !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)))
        return 0;
    AUTO_FD fd = env_openat(sample->root, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    const ssize_t bytes = fd < 0 ? fd
                                 : env_fgetxattr(fd, "trusted.gfid", &sample->gfid, sizeof(gfid_t));
    return bytes == sizeof(gfid_t) ? -ECANCELED : 0;
}

gfid_t brick_sample_gfid(int root)
{
    struct sample sample = { .root = root };

    return dir_names_each(root, sample_take, &sample) == -ECANCELED ? sample.gfid : gfid_null;
}

bool brick_has_orphan(int root, const gfid_t *gfid)
{
    char path[BRICK_HANDLE_PATH_SIZE], text[UUID_TEXT_SIZE];

    gfid_format(gfid, text);
    brick_handle_path(text, path);
    return is_orphan(root, path) > 0;
}

/* Whether one of the first few files lacks the link that is its handle. */
static bool has_unlinked_file(int parent, const char *path, unsigned *budget)
{
    alignas(struct dirent64) char dents[DENTS_BYTES / 4];
    AUTO_FD dir = brick_folder_open(parent, path);
    ssize_t bytes;
    struct stat st;

    while (dir >= 0 && *budget > 0 && (bytes = env_getdents(dir, dents, sizeof(dents))) > 0) {
        for (ssize_t at = 0; at<bytes && * budget> 0;) {
            const struct dirent64 *entry = (const void *)(dents + at);
            at += entry->d_reclen;
            if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
                !is_of_volume(dir, entry->d_name) ||
                env_fstatat(dir, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                continue;
            *budget -= MIN(*budget, S_ISDIR(st.st_mode) ? SAMPLE_DIRECTORY_COST : 1u);
            if (S_ISDIR(st.st_mode) ? has_unlinked_file(dir, entry->d_name, budget)
                                    : S_ISREG(st.st_mode) && st.st_nlink == 1)
                return true;
        }
    }
    return false;
}

/* Whether the name that a handle has recorded, as "PARENT/NAME", is a file that claims to be it. */
static bool is_impostor(int dir, const char *handle, const char *record)
{
    char path[sizeof("../../00/00/") + UUID_TEXT_SIZE + NAME_MAX];
    gfid_t gfid, carried;
    struct stat st;

    snprintf(path, sizeof(path), "../../%.2s/%.2s/%s", record, record + 2, record);
    if (gfid_parse(handle, &gfid) < 0 || env_fstatat(dir, path, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISREG(st.st_mode))
        return false;
    AUTO_FD fd = env_openat(dir, path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_fgetxattr(fd, "trusted.gfid", &carried, sizeof(carried));
    return bytes == -ENODATA || (bytes == sizeof(carried) && gfid_equal(&carried, &gfid));
}

static int is_replaced(int dir, const char *name)
{
    char keys[DENTS_BYTES], record[UUID_TEXT_SIZE + NAME_MAX + 1];
    struct stat st;

    if (env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode) ||
        st.st_nlink != 1)
        return 0;
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    const ssize_t bytes = fd < 0 ? fd : env_flistxattr(fd, keys, sizeof(keys));
    for (ssize_t at = 0; at < bytes; at += (ssize_t)strlen(keys + at) + 1) {
        memset(record, 0, sizeof(record));
        if (strncmp(keys + at, NAME_XATTR_PREFIX, strlen(NAME_XATTR_PREFIX)) == 0 &&
            env_fgetxattr(fd, keys + at, record, sizeof(record) - 1) > UUID_TEXT_SIZE &&
            is_impostor(dir, name, record))
            return 1;
    }
    return 0;
}

static int has_replaced_in(int dir, const char *name)
{
    return names_search(dir, name, is_replaced);
}

/* A backup without .glusterfs leaves the standing alone, but puts new inodes under the names. */
int brick_was_unpacked_over(int root)
{
    unsigned budget = SAMPLE_FILES;

    return has_unlinked_file(root, ".", &budget) ? handles_search(root, has_replaced_in) : 0;
}

enum {
    HANDLE_LABELLED = 1,
    HANDLE_UNLABELLED
};

/* Only the handle of a regular file is the file itself. */
static int handle_classify(int dir, const char *name)
{
    struct stat st;
    int ret = env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW);

    if (ret < 0 || !S_ISREG(st.st_mode))
        return ret;
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_fgetxattr(fd, "trusted.gfid", NULL, 0);
    if (bytes == -ENODATA)
        return HANDLE_UNLABELLED;
    return bytes < 0 ? (int)bytes : HANDLE_LABELLED;
}

static int handles_classify_in(int dir, const char *name)
{
    return names_search(dir, name, handle_classify);
}

/* In a backup without xattrs the files get new gfids, and their old handles would lead to them
 * still. The brick empties its landfill, and makes a new handle for each name that is looked up. */
int brick_discard_unlabelled_handles(int root)
{
    char path[sizeof(BRICK_STORE "/00")], target[sizeof(LANDFILL "/") + UUID_TEXT_SIZE];
    char text[UUID_TEXT_SIZE];
    int ret = handles_search(root, handles_classify_in);

    if (ret != HANDLE_UNLABELLED)
        return MIN(ret, 0);
    ret = env_mkdirat(root, LANDFILL, 0755);
    for (unsigned i = HANDLE_FOLDERS; i-- > 0 && (ret == 0 || ret == -EEXIST || ret == -ENOENT);) {
        gfid_t unique;
        gfid_generate(&unique);
        snprintf(path, sizeof(path), BRICK_STORE "/%02x", (uint8_t)i);
        snprintf(target, sizeof(target), LANDFILL "/%s", gfid_format(&unique, text));
        ret = env_renameat2(root, path, root, target, 0);
    }
    return ret == -ENOENT ? 0 : ret;
}
