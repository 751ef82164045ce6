/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The copying side: a stack of tasks, of which all but "finish" and "change" are requests to the
 * source. A task that has a "reply" has got it ahead.
 *
 *     list a directory -> its entries are made; "absent" finds those that must go
 *     map a file       -> "read" for each piece that differs; "finish" sets the attributes
 *     "changes"        -> a "change" for each path that the brick has listed
 *
 * All names of an inode are links to one *primary* name, which is its handle if it has one. So a
 * rename at the source copies no data. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "brick/changed_paths.h"
#include "brick/dir_reader.h"
#include "brick/layout.h"
#include "core/env_clone.h"
#include "fop/keys.h"
#include "mgmt/features/placement/move/tree.h"
#include "mgmt/features/snapshots/tree.h"

#define LINKS_NAME "links" /* primary names of inodes without a handle, for one pass */

enum {
    NAMES_MAX = 256,     /* in one request */
    WRITE_DELAY_S = 120, /* a write sets the ctime before its data arrives */
};

/* Pushes a copy of `base` with these fields, which it takes. */
static int task_push(struct tree_copy *copy, const json_t *base, json_t *fields)
{
    json_auto_t *task = base ? json_copy((json_t *)base) : json_object();

    return json_object_update_new(task, fields) < 0 || json_array_append(copy->tasks, task) < 0
               ? -ENOMEM
               : 0;
}

json_t *tree_copy_request(const struct tree_copy *copy)
{
    return json_array_get(copy->tasks, json_array_size(copy->tasks) - 1);
}

static json_t *task_pop(struct tree_copy *copy)
{
    json_t *task = json_incref(tree_copy_request(copy));

    json_array_remove(copy->tasks, json_array_size(copy->tasks) - 1);
    return task;
}

/* --- names ------------------------------------------------------------------------------------ */

static int name_remove(int dir, const char *name)
{
    const int ret = tree_name_is_valid(name) ? env_unlinkat(dir, name, 0) : -EBADMSG;

    return ret == -EISDIR ? tree_remove(dir, name, UINT64_MAX) : ret == -ENOENT ? 0 : ret;
}

static bool inode_fits(int dir, const char *name, const struct stat *st, const json_t *entry)
{
    char target[PATH_MAX + 1] = "";

    if (S_ISLNK(st->st_mode) && env_readlinkat(dir, name, target, PATH_MAX) < 0)
        return false;
    return (st->st_mode & S_IFMT) == (field_number(entry, "mode") & S_IFMT) &&
           (json_int_t)st->st_rdev == field_number(entry, "device") &&
           field_is(entry, "target", target) &&
           (S_ISDIR(st->st_mode) || st->st_nlink == 1 || field_number(entry, "links") > 1);
}

static int inode_make(int dir, const char *name, const json_t *entry, struct stat *ret_stat)
{
    const mode_t type = (mode_t)field_number(entry, "mode") & S_IFMT;

    if (env_fstatat(dir, name, ret_stat, AT_SYMLINK_NOFOLLOW) == 0 &&
        inode_fits(dir, name, ret_stat, entry))
        return 0;
    int ret = name_remove(dir, name);
    if (ret == 0 && S_ISDIR(type))
        ret = env_mkdirat(dir, name, 0700);
    else if (ret == 0 && S_ISLNK(type))
        ret = env_symlinkat(field_text(entry, "target"), dir, name);
    else if (ret == 0)
        ret = env_mknodat(dir, name, type | 0600, (dev_t)field_number(entry, "device"));
    return ret ?: env_fstatat(dir, name, ret_stat, AT_SYMLINK_NOFOLLOW);
}

static int link_make(const struct tree_copy *copy, int dir, const json_t *entry,
                     struct stat *ret_stat)
{
    const char *name = field_text(entry, "name"), *handle = field_text(entry, "handle");
    char folder[BRICK_HANDLE_PATH_SIZE] = LINKS_NAME, number[UUID_TEXT_SIZE];
    const char *primary = *handle ? handle : number;
    struct stat own;

    snprintf(number, sizeof(number), "%lld", field_number(entry, "inode"));
    if (*handle && (strlen(handle) != UUID_TEXT_SIZE - 1 || !tree_name_is_valid(handle)))
        return -EBADMSG;
    if (*handle)
        snprintf(folder, sizeof(folder), TREE_NAME "/" BRICK_STORE "/%.2s/%.2s", handle,
                 handle + 2);
    AUTO_FD parent = tree_open(copy->work, folder, O_DIRECTORY | O_CREAT);
    const int ret = parent < 0 ? parent : inode_make(parent, primary, entry, ret_stat);
    if (ret != 0 ||
        (env_fstatat(dir, name, &own, AT_SYMLINK_NOFOLLOW) == 0 && own.st_ino == ret_stat->st_ino))
        return ret;
    return name_remove(dir, name) ?: env_linkat(parent, primary, dir, name, 0);
}

static bool is_handle_path(const char *path, const char *handle)
{
    char own[BRICK_HANDLE_PATH_SIZE];

    brick_handle_path(handle, own);
    return strcmp(path + 1, own) == 0;
}

static bool is_unchanged(const struct tree_copy *copy, const json_t *entry)
{
    return field_number(entry, "ctime") < copy->complete.source_s - WRITE_DELAY_S;
}

static bool data_is_current(const struct tree_copy *copy, const struct stat *st,
                            const json_t *entry)
{
    return st->st_size == field_number(entry, "size") &&
           (st->st_size == 0 ||
            (st->st_mtim.tv_sec == field_number(entry, "mtime") &&
             st->st_mtim.tv_nsec == field_number(entry, "mtime-ns") && is_unchanged(copy, entry)));
}

/* Among the brick's own files, a pass over the changes leaves out those that grow with the volume.
 * The list covers the folders of handles and checksums, and GlusterFS's changelogs never change. */
static bool own_is_skipped(const struct tree_copy *copy, const json_t *entry)
{
    const char *name = field_text(entry, "name");

    return S_ISDIR(field_number(entry, "mode")) && tree_name_is_bulky(name) &&
           (strcmp(name, QUARANTINE_DIR_NAME) != 0 || is_unchanged(copy, entry));
}

static int map_push(struct tree_copy *copy, const char *path, const json_t *entry, long long offset,
                    long long end, json_t *reply)
{
    const long long size = field_number(entry, "size");

    if (offset < 0 || end < 0 || size < 0)
        return -EBADMSG;
    json_auto_t *empty = offset >= MIN(end, size) ? json_object() : NULL;
    return task_push(copy, NULL,
                     json_pack("{s:s, s:o, s:I, s:I, s:I, s:I, s:O*}", "op", "map", "path",
                               json_string_nocheck(path), "inode", field_number(entry, "inode"),
                               "size", size, "offset", offset, "end", MIN(end, size), "reply",
                               empty ?: reply));
}

/* Whatever lies beyond the copy's end is new too. */
static int range_push(struct tree_copy *copy, const char *path, const struct stat *st,
                      const json_t *change, const json_t *entry)
{
    const long long offset = field_number(change, "offset"), end = field_number(change, "end");
    const long long size = field_number(entry, "size");
    const int ret = st->st_size >= size || (offset <= st->st_size && end >= size)
                        ? 0
                        : map_push(copy, path, entry, st->st_size, size, NULL);

    return ret ?: map_push(copy, path, entry, offset, end, json_object_get(entry, "map"));
}

/* listing: the task that has found the entry, with the path of its directory. */
static int entry_apply(struct tree_copy *copy, int dir, const json_t *listing, json_t *entry)
{
    const int64_t kind = command_number(listing, "kind", PATH_TREE);
    const bool is_own = command_truth(listing, "own");
    const char *name = field_text(entry, "name"), *handle = field_text(entry, "handle");
    const bool is_linked = !S_ISDIR(field_number(entry, "mode")) &&
                           field_number(entry, "links") > 1;
    AUTO_FREE char *path = NULL;
    struct stat st;

    if (!tree_name_is_valid(name) ||
        asprintf(&path, "%s/%s", field_text(listing, "path"), name) < 0)
        return -EBADMSG;
    const int ret = is_linked ? link_make(copy, dir, entry, &st)
                              : inode_make(dir, name, entry, &st);
    if (ret != 0 || (is_own && own_is_skipped(copy, entry)))
        return ret;
    copy->visited_names++;
    if ((is_linked && *handle && !is_handle_path(path, handle)) ||
        strcmp(path, "/" CHANGED_PATHS_FILE) == 0)
        return 0;
    if (S_ISDIR(st.st_mode) && kind == PATH_TREE)
        return task_push(copy, NULL,
                         json_pack("{s:s, s:O*, s:o, s:b}", "op", "list", "reply",
                                   json_object_get(entry, "reply"), "path",
                                   json_string_nocheck(path), "own",
                                   is_own && strcmp(name, "landfill") != 0));
    if (!S_ISREG(st.st_mode) || (kind != PATH_RANGE && data_is_current(copy, &st, entry)))
        return attributes_write(dir, name, entry);
    return task_push(copy, listing, json_pack("{s:s, s:O}", "op", "finish", "entry", entry))
               ?: kind == PATH_RANGE
                  ? range_push(copy, path, &st, listing, entry)
                  : map_push(copy, path, entry, 0, INT64_MAX, json_object_get(entry, "map"));
}

/* Asks about the copy's next names. */
static int absent_push(struct tree_copy *copy, int dir, const json_t *task, int64_t offset)
{
    json_auto_t *names = json_array();
    struct dir_reader reader = { .fd = dir };

    if (env_lseek(dir, offset, SEEK_SET) < 0)
        return -EIO;
    for (const struct dirent64 *entry;
         json_array_size(names) < NAMES_MAX && (entry = dir_reader_next(&reader));) {
        if (json_array_append_new(names, json_string_nocheck(entry->d_name)) < 0)
            return -ENOMEM;
        offset = entry->d_off;
    }
    if (reader.error || json_array_size(names) == 0)
        return reader.error;
    return task_push(copy, task,
                     json_pack("{s:s, s:O, s:I}", "op", "absent", "names", names, "offset",
                               (json_int_t)offset));
}

static int absent_apply(struct tree_copy *copy, int dir, const json_t *task, const json_t *reply)
{
    int ret = 0;

    for_each_in(name, reply, "items")
        ret = ret ?: name_remove(dir, json_string_value(name) ?: "");
    return ret ?: absent_push(copy, dir, task, field_number(task, "offset"));
}

/* The copy has every listed name by now, so it has others only if it has more. */
static int listing_end(struct tree_copy *copy, int dir, const json_t *task, json_t *self,
                       long long listed)
{
    struct dir_reader reader = { .fd = dir };
    const int ret = task_push(copy, task, json_pack("{s:s, s:O}", "op", "finish", "entry", self));

    while (dir_reader_next(&reader))
        listed--;
    return ret ?: reader.error ?: listed == 0 ? 0 : absent_push(copy, dir, task, 0);
}

static int listing_apply(struct tree_copy *copy, int dir, const json_t *task, const json_t *reply)
{
    const long long count = field_number(task, "count") + (long long)field_count(reply, "items");
    const bool has_more = field_is_known(reply, "next");
    int ret = has_more ? task_push(copy, task,
                                   json_pack("{s:I, s:I}", "offset", field_number(reply, "next"),
                                             "count", count))
                       : 0;

    for_each_in(entry, reply, "items") {
        if (ret == 0 && field_is(entry, "name", "."))
            return listing_end(copy, dir, task, entry, count - 1);
        ret = ret ?: entry_apply(copy, dir, task, entry);
    }
    return ret ?: has_more ? 0 : -EBADMSG;
}

/* --- changed paths ---------------------------------------------------------------------------- */

static int change_apply(struct tree_copy *copy, int root, json_t *task)
{
    const char *path = field_text(task, "path"), *name;
    json_t *entry = json_object_get(task, "entry");
    AUTO_FD dir = tree_open_parent(root, path, entry ? O_CREAT : 0, &name);

    if (!entry)
        return dir >= 0 ? name_remove(dir, name) : tree_is_absent(dir) ? 0 : dir;
    if (dir < 0)
        return dir;
    json_t *folder = json_stringn_nocheck(path, (size_t)(name - 1 - path));
    return json_object_set_new(task, "path", folder) < 0 ? -ENOMEM
                                                         : entry_apply(copy, dir, task, entry);
}

/* After the last of them come the brick's own files and its root. */
static int changes_apply(struct tree_copy *copy, const json_t *task, const json_t *reply)
{
    if (!field_is_known(reply, "next"))
        return task_push(copy, NULL,
                         json_pack("{s:s, s:s, s:O}", "op", "finish", "path", "", "entry",
                                   json_array_get(json_object_get(reply, "items"), 0)))
                   ?: task_push(copy, NULL,
                                json_pack("{s:s, s:s, s:b}", "op", "list", "path", "/" BRICK_STORE,
                                          "own", true));
    int ret = task_push(copy, task, json_pack("{s:I}", "offset", field_number(reply, "next")));
    for (size_t i = field_count(reply, "items"); ret == 0 && i-- > 0;)
        ret = task_push(copy, json_array_get(json_object_get(reply, "items"), i),
                        json_pack("{s:s}", "op", "change"));
    return ret;
}

/* --- data ------------------------------------------------------------------------------------- */

/* Only a clone of a whole file shares its last, partial block. */
static int file_prepare(const struct tree_copy *copy, int fd, const struct stat *st, json_t *task)
{
    struct stat other;
    AUTO_FD similar = copy->similar < 0 || st->st_size > 0
                          ? -ENOENT
                          : tree_open_file(copy->similar, field_text(task, "path"), O_RDONLY,
                                           &other);

    if (similar >= 0 && other.st_size == field_number(task, "size"))
        (void)env_clone_file(similar, fd); /* each piece is compared anyway */
    const int ret = env_fstat(fd, &other);
    if (ret == 0 && other.st_size == 0) /* the tasks for the rest of its map inherit this */
        field_put(task, "blank", json_true());
    return ret < 0 || other.st_size == field_number(task, "size")
               ? ret
               : env_ftruncate(fd, (uint64_t)field_number(task, "size"));
}

static int map_apply(struct tree_copy *copy, int fd, const json_t *task, const json_t *reply)
{
    const long long end = field_number(task, "end");
    long long offset = field_number(task, "offset");
    int ret = 0;

    for_each_in(piece, reply, "items") {
        const long long bytes = field_number(piece, "bytes");
        if (field_number(piece, "offset") != offset || bytes <= 0 || bytes > end - offset)
            return -EBADMSG;
        offset += bytes;
        copy->visited_bytes += field_is_known(piece, "sum") ? (uint64_t)bytes : 0;
    }
    if (offset < end)
        ret = task_push(copy, task, json_pack("{s:I}", "offset", offset));
    for (size_t i = field_count(reply, "items"); ret == 0 && i-- > 0;) {
        const json_t *piece = json_array_get(json_object_get(reply, "items"), i);
        ret = piece_reuse(copy, fd, piece, command_truth(task, "blank"));
        if (ret > 0)
            ret = task_push(copy, piece,
                            json_pack("{s:s, s:O, s:I}", "op", "read", "path",
                                      json_object_get(task, "path"), "inode",
                                      field_number(task, "inode")));
    }
    return ret;
}

/* --- a pass ----------------------------------------------------------------------------------- */

static bool is_about_data(const json_t *task)
{
    return field_is(task, "op", "map") || field_is(task, "op", "read");
}

static int walk_push(struct tree_copy *copy)
{
    copy->is_full = true;
    return task_push(copy, NULL, json_pack("{s:s, s:s}", "op", "list", "path", ""));
}

static int task_apply(struct tree_copy *copy, json_t *task, const json_t *reply)
{
    AUTO_FD root = tree_open(copy->work, TREE_NAME, O_DIRECTORY);

    if (root < 0)
        return root;
    if (field_is(task, "op", "changes"))
        return changes_apply(copy, task, reply);
    if (field_is(task, "op", "change"))
        return change_apply(copy, root, task);
    const json_t *entry = json_object_get(task, "entry");
    const char *path = field_text(task, "path");
    struct stat st = { 0 };
    AUTO_FD fd = is_about_data(task) ? tree_open_file(root, path, O_RDWR, &st)
                                     : tree_open(root, path, O_DIRECTORY);

    if (fd < 0)
        return fd;
    if (field_is(task, "op", "list"))
        return listing_apply(copy, fd, task, reply);
    if (field_is(task, "op", "absent"))
        return absent_apply(copy, fd, task, reply);
    if (field_is(task, "op", "map"))
        return file_prepare(copy, fd, &st, task) ?: map_apply(copy, fd, task, reply);
    if (field_is(task, "op", "read"))
        return piece_write(copy, fd, task, json_array_get(json_object_get(reply, "items"), 0));
    if (!field_is(entry, "name", ".") && !tree_name_is_valid(field_text(entry, "name")))
        return -EBADMSG;
    return attributes_write(fd, field_text(entry, "name"), entry);
}

/* What has vanished or was replaced is left to the next pass. Such a file does not get its
 * mtime. */
static int task_run(struct tree_copy *copy, const json_t *reply, int error)
{
    json_auto_t *task = task_pop(copy);
    json_auto_t *attached = json_incref(json_object_get(task, "reply"));

    json_object_del(task, "reply");
    if (error && field_is(task, "op", "changes"))
        return error == -ENODATA ? walk_push(copy) : error;
    const int ret = error ?: task_apply(copy, task, attached ?: reply);
    if (copy->is_last || (!tree_is_absent(ret) && ret != -ESTALE))
        return ret;
    while (is_about_data(task)) {
        json_decref(task);
        task = task_pop(copy);
    }
    return 0;
}

/* If the source's clock was set back, a ctime proves nothing. */
static void time_note(struct tree_copy *copy, const json_t *reply)
{
    copy->began = (struct pass_time){ MAX(field_number(reply, "time"), 1), env_now_ns() };
    if (copy->began.source_s - copy->complete.source_s <
        (int64_t)((copy->began.own_ns - copy->complete.own_ns) / NS_PER_S) - WRITE_DELAY_S / 2)
        copy->complete.source_s = 0;
}

int tree_copy_apply(struct tree_copy *copy, const json_t *reply)
{
    const int64_t error = command_number(reply, "error", EBADMSG);

    assert(tree_copy_request(copy));
    if (!copy->began.source_s && error == 0)
        time_note(copy, reply);
    int ret = task_run(copy, reply, error < 0 || error > UINT8_MAX ? -EBADMSG : -(int)error);
    while (ret == 0 && (field_is(tree_copy_request(copy), "op", "finish") ||
                        field_is(tree_copy_request(copy), "op", "change") ||
                        field_is_known(tree_copy_request(copy), "reply")))
        ret = task_run(copy, NULL, 0);
    if (ret < 0 || tree_copy_request(copy))
        return ret;
    ret = tree_remove(copy->work, LINKS_NAME, UINT64_MAX) ?: env_syncfs(copy->work);
    copy->is_spoiled |= ret < 0;
    copy->complete = copy->began;
    return ret;
}

int tree_copy_begin(struct tree_copy *copy, bool is_last, int64_t token)
{
    AUTO_FD root = tree_open(copy->work, TREE_NAME, O_DIRECTORY | O_CREAT);

    assert(!copy->is_spoiled);
    json_decref(copy->tasks);
    copy->tasks = json_array();
    copy->is_last = is_last;
    copy->is_full = false;
    copy->visited_names = 0;
    copy->began = (struct pass_time){ 0 };
    const int ret = root < 0 ? root : tree_remove(copy->work, LINKS_NAME, UINT64_MAX);
    if (ret < 0 || !token)
        return ret ?: walk_push(copy);
    return task_push(copy, NULL,
                     json_pack("{s:s, s:I}", "op", "changes", "token", (json_int_t)token));
}

void tree_copy_fini(struct tree_copy *copy)
{
    const int fds[] = { copy->work, copy->blocks, copy->similar };

    for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
        if (fds[i] >= 0)
            env_close(fds[i]);
    json_decref(TAKE(copy->tasks));
}
