/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The source's side of a copy. It changes nothing, and keeps nothing between requests. */
#include <endian.h>
#include <errno.h>
#include <limits.h>

#include "brick/changed_paths.h"
#include "brick/dir_reader.h"
#include "brick/layout.h"
#include "brick/own_files.h"
#include "core/env_extents.h"
#include "mgmt/features/placement/move/tree.h"

enum { /* of one reply */
    ENTRIES_MAX = 128,
    LISTING_BYTES_MAX = 256 << 10,
    PIECES_MAX = 16,
    AHEAD_BYTES_MAX = 256 << 10,
    AHEAD_LEVELS = 2,
    ENTRY_BYTES = 256,
    AHEAD_RANGE_BYTES_MAX = 64 << 10,
    RECORDS_BYTES = 2 * CHANGED_PATH_BYTES_MAX,
};

/* --- directories ------------------------------------------------------------------------------ */

/* Returns the gfid's text if the inode is that gfid's handle, or else "". */
static const char *handle_find(int root, int fd, const struct stat *st, char text[UUID_TEXT_SIZE])
{
    char own[FD_PATH_SIZE], path[BRICK_HANDLE_PATH_SIZE];
    struct stat handle;
    gfid_t gfid;

    if (S_ISDIR(st->st_mode) || env_getxattr(tree_fd_path(fd, own), "trusted.gfid", &gfid,
                                             sizeof(gfid), true) != sizeof(gfid))
        return "";
    brick_handle_path(gfid_format(&gfid, text), path);
    return env_fstatat(root, path, &handle, AT_SYMLINK_NOFOLLOW) == 0 && handle.st_ino == st->st_ino
               ? text
               : "";
}

/* Returns about its bytes. */
static int entry_append(int root, int dir, const char *name, json_t *list)
{
    AUTO_FD fd = env_openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
    json_auto_t *xattrs = json_array();
    char target[PATH_MAX], gfid[UUID_TEXT_SIZE];
    struct stat st;
    const int bytes = fd < 0 ? fd : env_fstat(fd, &st) ?: tree_xattrs_read(fd, xattrs);

    if (bytes < 0)
        return bytes;
    const ssize_t length = S_ISLNK(st.st_mode) ? env_readlinkat(fd, "", target, sizeof(target)) : 0;
    if (length < 0)
        return (int)length;
    json_t *entry = json_pack("{s:o, s:o, s:s, s:O}", "name", json_string_nocheck(name), "target",
                              json_stringn_nocheck(target, (size_t)length), "handle",
                              handle_find(root, fd, &st, gfid), "xattrs", xattrs);
    const struct {
        const char *key;
        json_int_t value;
    } numbers[] = {
        { "inode", (json_int_t)st.st_ino },
        { "links", (json_int_t)st.st_nlink },
        { "mode", st.st_mode },
        { "uid", st.st_uid },
        { "gid", st.st_gid },
        { "device", (json_int_t)st.st_rdev },
        { "size", st.st_size },
        { "atime", st.st_atim.tv_sec },
        { "atime-ns", st.st_atim.tv_nsec },
        { "mtime", st.st_mtim.tv_sec },
        { "mtime-ns", st.st_mtim.tv_nsec },
        { "ctime", st.st_ctim.tv_sec },
    };
    int ret = 0;
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
        ret |= json_object_set_new(entry, numbers[i].key, json_integer(numbers[i].value));
    return json_array_append_new(list, entry) < 0 || ret ? -ENOMEM
                                                         : bytes + (int)length + ENTRY_BYTES;
}

/* The last entry of the last part is ".". Returns about its bytes. */
static int directory_list(int root, int dir, const json_t *request, json_t *reply)
{
    json_t *items = json_object_get(reply, "items");
    struct dir_reader reader = { .fd = dir };
    const int64_t start = env_lseek(dir, field_number(request, "offset"), SEEK_SET);
    int bytes = 0;

    if (start < 0)
        return (int)start;
    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));) {
        const int ret = entry_append(root, dir, entry->d_name, items);
        if (ret < 0 && ret != -ENOENT)
            return ret;
        bytes += MAX(ret, 0);
        if (json_array_size(items) == ENTRIES_MAX || bytes > LISTING_BYTES_MAX)
            return json_object_set_new(reply, "next", json_integer(entry->d_off)) < 0 ? -ENOMEM
                                                                                      : bytes;
    }
    const int ret = reader.error ?: entry_append(root, dir, ".", items);
    return ret < 0 ? ret : bytes + ret;
}

static int absent_list(int dir, const json_t *request, json_t *items)
{
    struct stat st;

    for_each_in(name, request, "names") {
        const char *text = json_string_value(name) ?: "";
        const int ret = tree_name_is_valid(text) ? env_fstatat(dir, text, &st, AT_SYMLINK_NOFOLLOW)
                                                 : -EBADMSG;
        if (ret < 0 && ret != -ENOENT)
            return ret;
        if (ret < 0 && json_array_append(items, name) < 0)
            return -ENOMEM;
    }
    return 0;
}

/* --- files ------------------------------------------------------------------------------------ */

/* Only lseek says where data is. The extents are hints, because they lag behind the page cache.
 * Returns the piece's length. */
static int64_t piece_append(int fd, int64_t offset, int64_t end, json_t *items)
{
    const int64_t data = env_lseek(fd, offset, SEEK_DATA);
    int64_t change = data == offset   ? env_lseek(fd, offset, SEEK_HOLE)
                     : data == -ENXIO ? end
                                      : data;
    struct env_extent extent = { .offset = (uint64_t)end };
    json_t *sum = NULL;

    if (change < 0 && change != -ENXIO)
        return change;
    if (change <= offset) /* the data has just been removed, and reads as zeros */
        change = end;
    const bool is_allocated = env_extents(fd, (uint64_t)offset, &extent, 1) > 0 &&
                              extent.offset == (uint64_t)offset;
    int64_t bytes = MIN(change, end) - offset;
    bytes = MIN(bytes, is_allocated ? (int64_t)extent.bytes : (int64_t)extent.offset - offset);
    if (data == offset) {
        bytes = MIN(bytes, (int64_t)PIECE_BYTES_MAX);
        if (bytes > PIECE_ALIGNMENT) /* only whole blocks can be shared */
            bytes -= bytes % PIECE_ALIGNMENT;
        const int ret = piece_read(fd, (uint64_t)offset, (uint64_t)bytes, true, &sum);
        if (ret < 0)
            return ret;
    }
    json_t *piece = json_pack("{s:I, s:I, s:b, s:b, s:I, s:o?}", "offset", (json_int_t)offset,
                              "bytes", (json_int_t)bytes, "allocated", is_allocated, "shared",
                              extent.is_shared, "address",
                              (json_int_t)(is_allocated ? extent.address : 0), "sum", sum);
    return json_array_append_new(items, piece) < 0 ? -ENOMEM : bytes;
}

static int file_serve(int root, const json_t *request, json_t *items)
{
    int64_t offset = field_number(request, "offset");
    const int64_t end = field_number(request, "end");
    struct stat st;
    AUTO_FD fd = tree_open_file(root, field_text(request, "path"), O_RDONLY, &st);
    json_t *data = NULL;

    if (fd < 0 || offset < 0 || (json_int_t)st.st_ino != field_number(request, "inode"))
        return fd < 0 ? fd : -ESTALE;
    if (field_is(request, "op", "read"))
        return piece_read(fd, (uint64_t)offset, (uint64_t)field_number(request, "bytes"), false,
                          &data)
                   ?: json_array_append_new(items, data) < 0 ? -ENOMEM
                                                             : 0;
    env_drop_reserved_pages(fd, (uint64_t)offset);
    while (offset < end && json_array_size(items) < PIECES_MAX) {
        const int64_t bytes = piece_append(fd, offset, end, items);
        if (bytes < 0)
            return (int)bytes;
        offset += bytes;
    }
    return 0;
}

/* --- changed paths ---------------------------------------------------------------------------- */

/* A small range travels with its entry, as the reply to its "map". Returns its bytes. */
static int range_attach(int root, json_t *item, json_t *entry)
{
    const long long end = MIN(field_number(item, "end"), field_number(entry, "size"));
    const long long bytes = end - field_number(item, "offset");

    if (!S_ISREG(field_number(entry, "mode")) || bytes <= 0 || bytes > AHEAD_RANGE_BYTES_MAX)
        return 0;
    json_auto_t *request = json_copy(item), *map = json_pack("{s:[]}", "items");
    field_put(request, "inode", json_integer(field_number(entry, "inode")));
    field_put(request, "end", json_integer(end));
    if (file_serve(root, request, json_object_get(map, "items")) < 0)
        return 0;
    field_put(request, "op", json_string("read"));
    for_each_in(piece, map, "items") {
        json_auto_t *data = json_pack("{s:[]}", "items");
        if (field_is_known(piece, "sum") && json_object_update(request, piece) == 0 &&
            file_serve(root, request, json_object_get(data, "items")) == 0)
            json_object_set(piece, "reply", data);
    }
    json_object_set(entry, "map", map);
    return (int)bytes;
}

/* An item without an entry is gone. Returns about its bytes. */
static int change_append(int root, const struct changed_path *record, json_t *items)
{
    json_auto_t *entries = json_array();
    json_t *item = json_pack("{s:o, s:I, s:I, s:I}", "path", json_string_nocheck(record->path),
                             "kind", (json_int_t)record->kind, "offset",
                             (json_int_t)MIN(record->start, (uint64_t)INT64_MAX), "end",
                             (json_int_t)MIN(record->end, (uint64_t)INT64_MAX));
    const int own_bytes = ENTRY_BYTES + (int)strlen(record->path);
    const char *name;

    if (json_array_append_new(items, item) < 0)
        return -ENOMEM;
    AUTO_FD dir = tree_open_parent(root, record->path, 0, &name);
    const int bytes = dir < 0 ? dir : entry_append(root, dir, name, entries);
    if (bytes < 0)
        return tree_is_absent(bytes) ? own_bytes : bytes;
    if (json_object_set(item, "entry", json_array_get(entries, 0)) < 0)
        return -ENOMEM;
    return own_bytes + bytes + range_attach(root, item, json_array_get(entries, 0));
}

/* The last part has only the root's entry. -ENODATA: the brick has no list of that period. */
static int changes_list(int root, const json_t *request, json_t *reply)
{
    AUTO_FD fd = tree_open(root, CHANGED_PATHS_FILE, O_RDONLY);
    AUTO_FREE uint8_t *bytes = malloc(RECORDS_BYTES);
    uint64_t token;
    const uint64_t start = MAX((uint64_t)field_number(request, "offset"), sizeof(token));

    if (fd < 0 || file_read_at(fd, &token, sizeof(token), 0) != sizeof(token) ||
        (json_int_t)be64toh(token) != field_number(request, "token"))
        return -ENODATA;
    const ssize_t count = bytes ? file_read_at(fd, bytes, RECORDS_BYTES, start) : -ENOMEM;
    if (count <= 0)
        return (int)count ?: entry_append(root, root, ".", json_object_get(reply, "items"));
    struct reader r = reader_of(bytes, (size_t)count);
    struct changed_path record;
    uint64_t next = start;
    for (int used = 0; used < LISTING_BYTES_MAX && changed_path_read(&r, &record) == 0;) {
        const int ret = change_append(root, &record, json_object_get(reply, "items"));
        if (ret < 0)
            return ret;
        used += ret;
        next = start + (uint64_t)count - reader_left(&r);
    }
    if (next == start)
        return -ENODATA;
    return json_object_set_new(reply, "next", json_integer((json_int_t)next)) < 0 ? -ENOMEM : 0;
}

/* --- requests --------------------------------------------------------------------------------- */

static int request_serve(int root, const json_t *request, json_t *reply)
{
    struct stat own, top;

    if (field_is(request, "op", "changes"))
        return changes_list(root, request, reply);
    if (field_is(request, "op", "map") || field_is(request, "op", "read"))
        return file_serve(root, request, json_object_get(reply, "items"));
    AUTO_FD dir = tree_open(root, field_text(request, "path"), O_DIRECTORY | O_NOATIME);
    const int ret = dir < 0 ? dir : env_fstat(dir, &own) ?: env_fstat(root, &top);
    if (ret != 0 || own.st_dev != top.st_dev)
        return ret ?: -EXDEV;
    return field_is(request, "op", "list")
               ? directory_list(root, dir, request, reply)
               : absent_list(dir, request, json_object_get(reply, "items"));
}

/* Most directories of a brick are small, so their listings travel with their parent's. So do the
 * small files among its own, which clients wait for in the last pass. */
static void listings_attach(int root, const json_t *parent, json_t *reply, unsigned levels,
                            int *budget)
{
    const bool is_own = command_truth(parent, "own");

    for_each_in(entry, reply, "items") {
        const char *name = field_text(entry, "name");
        AUTO_FREE char *path = NULL;
        if (*budget <= 0 || strcmp(name, ".") == 0 || (is_own && tree_name_is_bulky(name)) ||
            asprintf(&path, "%s/%s", field_text(parent, "path"), name) < 0)
            continue;
        json_auto_t *request = json_pack("{s:s, s:o, s:b, s:I}", "op", "list", "path",
                                         json_string_nocheck(path), "own", is_own, "end",
                                         (json_int_t)INT64_MAX);
        if (is_own)
            *budget -= range_attach(root, request, entry);
        if (levels == 0 || !S_ISDIR(field_number(entry, "mode")))
            continue;
        json_auto_t *listing = json_pack("{s:[]}", "items");
        const int bytes = request && listing ? request_serve(root, request, listing) : -ENOMEM;
        if (bytes < 0)
            continue;
        *budget -= bytes;
        listings_attach(root, request, listing, levels - 1, budget);
        json_object_set(entry, "reply", listing);
    }
}

json_t *tree_read(int root, const json_t *request)
{
    json_auto_t *reply = json_pack("{s:i, s:I, s:[]}", "error", 0, "time",
                                   (json_int_t)env_wallclock().tv_sec, "items");
    const int ret = reply ? request_serve(root, request, reply) : -ENOMEM;

    if (ret >= 0 && field_is(request, "op", "list"))
        listings_attach(root, request, reply, AHEAD_LEVELS, &(int){ AHEAD_BYTES_MAX });
    return ret < 0 ? json_pack("{s:i}", "error", -ret) : TAKE(reply);
}
