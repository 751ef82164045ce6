/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: a list that has its token names every change of that period. After any failure there is
 *           no such list, and the next pass compares everything. */
#include "xlators/storage/posix/changed_paths.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "brick/changed_paths.h"
#include "brick/sums_format.h"
#include "fop/range_map.h"
#include "graph/footprint.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/ranges/ranges.h"

enum {
    WEIGHT_MAX = 1 << 19,
    WEIGHT_SHRUNK = WEIGHT_MAX / 4 * 3,
    BUFFER_BYTES = 1 << 20,
};

/* --- recording -------------------------------------------------------------------------------- */

static void ranges_clear(void *ranges)
{
    range_map_clear(ranges);
}

static void period_clear(struct change_period *period)
{
    map_clear(&period->inodes, ranges_clear);
    map_clear(&period->names, NULL);
    period->token = 0;
}

/* A few busy images must not void the list: the pass that follows would last long enough for them
 * to do so again. Each inode keeps at least one word. */
static void period_shrink(struct change_period *period)
{
    struct range_map *ranges;

    if (period->names.count + 2 * period->inodes.count > WEIGHT_SHRUNK)
        return;
    while (period->weight > WEIGHT_SHRUNK) {
        map_each(&period->inodes, ranges) {
            const uint32_t before = ranges->count;
            if (before > 1 && !range_map_coarsen(ranges))
                return;
            period->weight -= before - ranges->count;
        }
    }
}

/* NULL: nothing is recorded any more. */
static void *entry_get_locked(struct changed_paths *paths, struct map *map, const void *key,
                              size_t bytes)
{
    const size_t before = map->count;

    if (paths->is_on && paths->period.weight >= WEIGHT_MAX)
        period_shrink(&paths->period);
    void *entry = paths->is_on && paths->period.weight < WEIGHT_MAX ? map_put(map, key, bytes)
                                                                    : NULL;

    paths->period.weight += map->count - before;
    if (!entry) {
        paths->is_on = false;
        period_clear(&paths->period);
    }
    return entry;
}

void changed_inode_note(struct posix *posix, const gfid_t *gfid, uint64_t start, uint64_t end)
{
    struct changed_paths *paths = &posix->changed_paths;

    if (!paths->is_on)
        return;
    HOLD(&paths->mutex);
    struct range_map *ranges = entry_get_locked(paths, &paths->period.inodes, gfid, sizeof(*gfid));
    if (!ranges || start >= end)
        return;
    paths->period.weight -= ranges->count;
    range_map_add(ranges, start, end, RANGE_SLOTS_MAX);
    paths->period.weight += ranges->count;
}

static void name_note(struct posix *posix, const gfid_t *parent, const char *name,
                      enum path_change kind)
{
    struct changed_paths *paths = &posix->changed_paths;
    char key[sizeof(*parent) + NAME_BYTES_MAX + 1];

    if (!paths->is_on || !name || !*name || strlen(name) > NAME_BYTES_MAX || strchr(name, '/') ||
        strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return;
    const char *end = stpcpy(mempcpy(key, parent, sizeof(*parent)), name);
    changed_inode_note(posix, parent, 0, 0);
    HOLD(&paths->mutex);
    enum path_change *entry = entry_get_locked(paths, &paths->period.names, key,
                                               (size_t)(end - key));
    if (entry && kind == PATH_TREE)
        *entry = kind;
}

void changed_name_note(struct posix *posix, const gfid_t *parent, const char *name)
{
    name_note(posix, parent, name, PATH_ENTRY);
}

void changed_operation_note(struct posix *posix, enum fop op, const void *args)
{
    const union fop_args *in = args;
    struct footprint footprint;

    if (!posix->changed_paths.is_on || !footprint_of(op, args, &footprint))
        return;
    for (unsigned i = 0; i < footprint.name_count; i++)
        if (footprint.parent[i])
            name_note(posix, &footprint.parent[i]->gfid, footprint.name[i],
                      op == FOP_RENAME || op == FOP_MKDIR ? PATH_TREE : PATH_ENTRY);
    if (op == FOP_CREATE && in->create.fd && in->create.fd->inode) /* it may have existed */
        changed_inode_note(posix, &in->create.fd->inode->gfid, 0,
                           in->create.flags & O_TRUNC ? RANGE_END : 0);
    if (footprint.name_count > 0)
        return;
    const struct data_change data = data_change_of(op, args);
    changed_inode_note(posix, &footprint.gfid, data.start, op == FOP_IPC ? RANGE_END : data.end);
}

/* --- the list, on a worker -------------------------------------------------------------------- */

struct listing {
    struct posix *posix;
    struct change_period period;
    struct writer buffer;
    uint64_t offset;
    int fd;
};

static int buffer_flush(struct listing *listing)
{
    struct writer *w = &listing->buffer;
    const int ret = writer_ok(w) ? file_write_at(listing->fd, w->data, w->used, listing->offset)
                                 : -ENOMEM;

    listing->offset += w->used;
    w->used = 0;
    return ret;
}

static int record_add(struct listing *listing, struct changed_path record)
{
    if (strlen(record.path) > CHANGED_PATH_BYTES_MAX)
        return -ENAMETOOLONG;
    changed_path_write(&listing->buffer, &record);
    return listing->buffer.used < BUFFER_BYTES ? 0 : buffer_flush(listing);
}

/* *ret_path stays NULL if it is no directory any more. Its removal or its running rename has a note
 * of its own. */
static int path_find(struct posix *posix, const gfid_t *dir, const char *name, char **ret_path)
{
    AUTO_FREE char *parent = NULL;
    const int ret = dir_path(posix, dir, &parent);

    if (ret < 0)
        return ret == -ENOENT || ret == -ENOTDIR ? 0 : ret;
    return asprintf(ret_path, "%s%s%s", parent, parent[1] && *name ? "/" : "", name) < 0 ? -ENOMEM
                                                                                         : 0;
}

static int path_compare(const void *a, const void *b)
{
    return strcmp(((const struct changed_path *)a)->path, ((const struct changed_path *)b)->path);
}

/* A directory comes before its names. */
static int names_list(struct listing *listing)
{
    const struct map *names = &listing->period.names;
    AUTO_FREE struct changed_path *records = calloc(names->count + 1, sizeof(*records));
    const enum path_change *kind;
    size_t count = 0;
    int ret = 0;

    if (!records)
        return -ENOMEM;
    map_each(names, kind) {
        const gfid_t *parent = map_key(names, kind);
        records[count].kind = *kind;
        ret = ret
                  ?: path_find(listing->posix, parent, (const char *)(parent + 1),
                               &records[count].path);
        count += ret == 0 && records[count].path;
    }
    qsort(records, count, sizeof(*records), path_compare);
    for (size_t i = 0; i < count; i++) {
        ret = ret ?: record_add(listing, records[i]);
        free(records[i].path);
    }
    return ret;
}

static int inode_list(struct listing *listing, const gfid_t *gfid, struct range_map *ranges)
{
    char text[UUID_TEXT_SIZE], handle[1 + BRICK_HANDLE_PATH_SIZE] = "/";
    struct changed_path record = { PATH_RANGE, .path = handle };
    AUTO_FREE char *path = NULL;
    struct stat st;
    int ret = 0;

    brick_handle_path(gfid_format(gfid, text), handle + 1);
    range_map_sort(ranges);
    record.start = range_map_next(ranges, 0);
    do { /* once with an empty range, if no data has changed */
        record.end = range_map_next_gap(ranges, record.start);
        ret = record_add(listing, record);
        record.start = range_map_next(ranges, record.end);
    } while (ret == 0 && record.start != RANGE_END);
    /* A user's symlink has a second link. */
    if (ret < 0 || env_fstatat(listing->posix->root_fd, handle + 1, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISLNK(st.st_mode) || st.st_nlink > 1 || gfid_is_root(gfid))
        return ret;
    ret = path_find(listing->posix, gfid, "", &path);
    return ret < 0 || !path
               ? ret
               : record_add(listing, (struct changed_path){ PATH_ENTRY, .path = path });
}

static int checksums_list(const char *folder, void *arg)
{
    static const char *const suffixes[] = { SUMS_TABLE_SUFFIX, "" };
    struct listing *listing = arg;
    char table[SUMS_PATH_SIZE], path[sizeof(BRICK_OWN_DIR "///") + NAME_BYTES_MAX + sizeof(table)];
    const struct range_map *ranges;
    int ret = 0;

    if (strncmp(folder, SUMS_DIR_PREFIX, strlen(SUMS_DIR_PREFIX)) != 0)
        return 0;
    map_each(&listing->period.inodes, ranges) {
        for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
            snprintf(path, sizeof(path), "/" BRICK_OWN_DIR "/%s/%s", folder,
                     sums_table_path(map_key(&listing->period.inodes, ranges), suffixes[i], table));
            ret = ret ?: record_add(listing, (struct changed_path){ PATH_ENTRY, .path = path });
        }
    }
    return ret;
}

/* The token comes last, so an incomplete list has none. */
static int list_write(struct listing *listing)
{
    const uint64_t token = htobe64(listing->period.token);
    AUTO_FD own = env_openat(listing->posix->mortar_fd, ".", O_DIRECTORY | O_CLOEXEC, 0);
    AUTO_FD fd = listing->fd = env_openat(listing->posix->unlink_fd, CHANGED_PATHS_NAME,
                                          O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    struct range_map *ranges;

    writer_u64(&listing->buffer, 0);
    int ret = own < 0 ? own : fd < 0 ? fd : names_list(listing);
    map_each(&listing->period.inodes, ranges)
        ret = ret ?: inode_list(listing, map_key(&listing->period.inodes, ranges), ranges);
    ret = ret ?: dir_names_each(own, checksums_list, listing);
    ret = ret ?: buffer_flush(listing) ?: env_fsync(fd, true);
    return ret ?: file_write_at(fd, &token, sizeof(token), 0);
}

static void holders_await(pthread_mutex_t *locks)
{
    for (unsigned i = 0; i < STRIPES; i++) {
        pthread_mutex_lock(&locks[i]);
        pthread_mutex_unlock(&locks[i]);
    }
}

static void list_job(void *arg)
{
    struct listing *listing = arg;
    struct posix *posix = listing->posix;

    holders_await(posix->name_lock);
    holders_await(posix->inode_lock);
    best_effort(env_unlinkat(posix->unlink_fd, CHANGED_PATHS_NAME, 0)); /* or the open fails */
    const int ret = listing->period.token ? list_write(listing) : 0;
    if (ret < 0)
        log_warn(posix->xl, ret, "cannot list the changes for the move: it compares all files");
    writer_fini(&listing->buffer);
    period_clear(&listing->period);
}

static void period_end(struct posix *posix, uint64_t next_token)
{
    struct changed_paths *paths = &posix->changed_paths;
    struct listing listing = { .posix = posix };
    {
        HOLD(&paths->mutex);
        listing.period = paths->period;
        paths->period = (struct change_period){ next_token, map_of(sizeof(struct range_map)),
                                                map_of(sizeof(enum path_change)), 0 };
        paths->is_on = next_token != 0;
    }
    hop(pool_default(), list_job, &listing);
}

void changed_paths_ask(struct posix *posix, const json_t *request)
{
    const uint64_t token = (uint64_t)json_integer_value(json_object_get(request, "token"));

    if (!token) { /* the move is over, so nobody needs the list */
        HOLD(&posix->changed_paths.mutex);
        posix->changed_paths.period.token = 0;
    }
    period_end(posix, token);
}

void changed_paths_stop(struct posix *posix)
{
    if (posix->changed_paths.is_on)
        period_end(posix, 0);
}
