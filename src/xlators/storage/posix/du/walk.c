/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/du/walk.h"

#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "brick/dir_reader.h"
#include "core/map.h"
#include "fop/cluster_keys.h"
#include "fop/shard_names.h"
#include "fop/trash.h"
#include "xlators/storage/posix/census/census.h"
#include "xlators/storage/posix/du/contents.h"
#include "xlators/storage/posix/du/entry.h"
#include "xlators/storage/posix/du/links.h"
#include "xlators/storage/posix/du/names.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/migration.h"
#include "xlators/storage/posix/migration/seal.h"

enum {
    STEP_ACTIONS = 256,
    SECTOR_BYTES = 512,
};

struct level { /* an open directory */
    ino_t ino;
    int64_t serial; /* in the order in which directories are entered */
    struct du_names names;
    size_t names_above; /* bytes that the levels above hold */
    /* A further name of a file is added where it is found, and subtracted from the lowest directory
     * that has an earlier name too. So this may wrap around until the level ends. */
    struct du_usage usage;
};

struct du_walk {
    struct posix *posix;
    char *path;
    bool has_entries;
    const char *only;             /* in `path`, or NULL: the one name of the top that counts */
    struct du_contents *contents; /* NULL: entries have no data */
    bool lists_blocks, has_filter;
    struct map wanted; /* with a filter, by gfid */
    struct {
        char name[NAME_MAX + 1]; /* empty: none */
        struct du_entry entry;
    } pending; /* the file whose digest is being made */
    int64_t before_s;
    int64_t owner; /* negative: all */
    size_t names_bytes_max;
    struct du_links links;
    struct du_counts counts;
    int64_t serial;
    int top_fd, fd; /* the latter of the deepest level; negative if that has gone */
    bool is_listing;
    struct dir_reader reader;
    unsigned depth;
    struct level levels[DU_DEPTH_MAX];
};

static struct level *deepest(struct du_walk *walk)
{
    assert(walk->depth > 0);
    return &walk->levels[walk->depth - 1];
}

static void usage_add(struct du_usage *sum, const struct du_usage *part, int sign)
{
    sum->bytes += part->bytes * (uint64_t)sign;
    sum->unchanged_bytes += part->unchanged_bytes * (uint64_t)sign;
    sum->files += part->files * (uint64_t)sign;
}

/* What has been removed or replaced since it was listed is not missing from the figures. */
static void failure_note(struct du_walk *walk, int ret)
{
    walk->counts.skipped += ret != -ENOENT && ret != -ENOTDIR;
}

/* No other brick blames such a copy, so the backlogs do not show it. */
static void doubt_note(struct du_walk *walk, const struct object *object)
{
    uint32_t counters[3] = { 0 };

    if (object_getxattr(object, MARKS_DIRTY_XATTR, counters, sizeof(counters)) > 0)
        walk->counts.doubtful += be32toh(counters[0] | counters[2]) >= DIRTY_INTERRUPTED;
}

/* --- files ------------------------------------------------------------------------------------ */

static int64_t stored_mtime_s(const struct posix *posix, const struct object *object,
                              const struct stat *st)
{
    uint8_t bytes[MDATA_BYTES];
    struct mdata mdata;
    const ssize_t ret = posix->ctime ? object_getxattr(object, XATTR_MDATA, bytes, sizeof(bytes))
                                     : -ENODATA;

    return ret >= 0 && mdata_decode(bytes, (size_t)ret, &mdata) == 0 ? mdata.mtime.sec
                                                                     : st->st_mtim.tv_sec;
}

/* The time of a recent write is still in memory. */
static bool is_unchanged(const struct du_walk *walk, const struct object *object,
                         const struct stat *st)
{
    struct mdata mdata;
    gfid_t gfid;

    if (stored_mtime_s(walk->posix, object, st) >= walk->before_s)
        return false;
    AUTO(inode)
    inode = object_gfid(object, &gfid) == 0 ? inode_find(walk->posix->xl->graph->inodes, &gfid)
                                            : NULL;
    struct node *node = inode ? node_find(walk->posix, inode) : NULL;
    return !node || !mdata_get(walk->posix, node, &mdata) || mdata.mtime.sec < walk->before_s;
}

static bool is_passed_over(struct du_walk *walk, const struct object *object, const struct stat *st)
{
    if (!object_is_linkto(object, st))
        return false;
    walk->counts.migrating += object_getxattr(object, MIGRATION_XATTR, NULL, 0) > 0;
    return true;
}

static void link_count(struct du_walk *walk, const struct stat *st, const struct du_usage *usage)
{
    struct level *level = deepest(walk);
    const int64_t earlier = du_links_swap(&walk->links, st->st_ino, level->serial);

    if (earlier < 0)
        walk->counts.repeated_bytes += usage->bytes;
    if (earlier <= 0)
        return;
    while (level->serial > earlier)
        level--;
    assert(level >= walk->levels);
    usage_add(&level->usage, usage, -1);
}

static void file_count(struct du_walk *walk, const struct object *object, const struct stat *st)
{
    if (is_passed_over(walk, object, st) || (walk->owner >= 0 && st->st_uid != walk->owner))
        return;
    const uint64_t bytes = census_file_bytes(walk->posix, object, st);
    const struct du_usage usage = { bytes, bytes && is_unchanged(walk, object, st) ? bytes : 0, 1 };

    usage_add(&deepest(walk)->usage, &usage, 1);
    doubt_note(walk, object);
    if (st->st_nlink > 2) /* one is the handle */
        link_count(walk, st, &usage);
}

/* --- directories ------------------------------------------------------------------------------ */

/* A sharded file's figure includes its blocks. */
static bool is_internal(const struct du_walk *walk, const struct object *object, const char *name,
                        const struct stat *st)
{
    gfid_t gfid;

    return st->st_ino == walk->posix->handle_ino || is_parking_name(name) ||
           (object_gfid(object, &gfid) == 0 &&
            ((!walk->lists_blocks && gfid_is(&gfid, SHARD_DIR_GFID)) ||
             (walk->has_entries && trash_owns(&gfid))));
}

/* Returns a descriptor. -ENOENT also for what clients do not see. -ENOTDIR also for a symlink. */
static int child_open(const struct du_walk *walk, int dir, ino_t dir_ino, const char *name,
                      ino_t *ret_ino)
{
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_NOATIME | O_CLOEXEC,
                            0);
    struct stat st;
    const int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0)
        return ret == -ELOOP ? -ENOTDIR : ret;
    if (st.st_dev != walk->posix->root_dev)
        return -EXDEV;
    const struct object object = object_fd(fd);
    if (dir_ino == walk->posix->root_ino && is_internal(walk, &object, name, &st))
        return -ENOENT;
    *ret_ino = st.st_ino;
    return TAKE_FD(fd);
}

static void fd_replace(int *fd, int with)
{
    if (*fd >= 0)
        env_close(*fd);
    *fd = with;
}

static void listing_begin(struct du_walk *walk)
{
    struct level *level = deepest(walk);
    const size_t left = walk->names_bytes_max - MIN(level->names_above, walk->names_bytes_max);

    du_names_begin(&level->names, left / 2);
    walk->reader.fd = walk->fd;
    walk->reader.at = walk->reader.bytes = 0;
    walk->is_listing = true;
}

static int entry_append(const char *name, const struct du_entry *entry, json_t *events)
{
    return json_array_append_new(events, du_entry_to_json(name, entry)) < 0 ? -ENOMEM : 0;
}

/* Takes the result of the latest step of its digest. A block of zeros is as good as none. */
static int pending_follow(struct du_walk *walk, int ret, json_t *events)
{
    const struct object object = object_at(walk->fd, walk->pending.name);
    const struct du_contents *contents = walk->contents;
    struct du_entry *entry = &walk->pending.entry;

    walk->counts.read_bytes = contents->read_bytes;
    if (ret > 0)
        return 0;
    if (ret == 0 && (!walk->lists_blocks || contents->digest != 0))
        ret = du_entry_add_data(&object, contents->digest, contents->is_exact, entry)
                  ?: entry_append(walk->pending.name, entry, events);
    *walk->pending.name = '\0';
    if (ret < 0)
        failure_note(walk, ret);
    return ret == -ENOMEM ? ret : 0;
}

/* A block is listed under the gfid of its file, with which its name begins. */
static bool block_owner(const char *name, gfid_t *ret_gfid)
{
    char text[UUID_TEXT_SIZE] = "";

    memcpy(text, name, strnlen(name, sizeof(text) - 1));
    return gfid_parse(text, ret_gfid) == 0 && name[sizeof(text) - 1] == '.';
}

static bool is_wanted(const struct du_walk *walk, const gfid_t *gfid)
{
    return !walk->has_filter || map_get(&walk->wanted, gfid, sizeof(*gfid));
}

static int entry_digest(struct du_walk *walk, const struct object *object, const struct stat *st,
                        struct du_entry entry, json_t *events)
{
    const gfid_t own = entry.gfid;

    if (walk->lists_blocks) {
        entry.version = 0;
        if (!S_ISREG(st->st_mode) || !block_owner(object->path, &entry.gfid))
            return 0;
    }
    if (S_ISDIR(st->st_mode))
        return entry_append(object->path, &entry, events);
    if (!is_wanted(walk, &entry.gfid))
        return 0;
    snprintf(walk->pending.name, sizeof(walk->pending.name), "%s", object->path);
    walk->pending.entry = entry;
    return pending_follow(walk, du_contents_begin(walk->contents, object, st, &own), events);
}

static int entry_list(struct du_walk *walk, const char *name, json_t *events)
{
    const struct object object = object_at(walk->fd, name);
    struct du_entry entry;
    struct stat st;

    if (walk->lists_blocks && block_owner(name, &entry.gfid) && !is_wanted(walk, &entry.gfid))
        return 0;
    int ret = object_stat(&object, &st);
    if (ret == 0 && (is_passed_over(walk, &object, &st) ||
                     (S_ISDIR(st.st_mode) && deepest(walk)->ino == walk->posix->root_ino &&
                      is_internal(walk, &object, name, &st))))
        return 0;
    ret = ret ?: du_entry_read(walk->posix, &object, &st, &entry);
    if (ret == 0)
        return walk->contents ? entry_digest(walk, &object, &st, entry, events)
                              : entry_append(name, &entry, events);
    failure_note(walk, ret);
    return 0;
}

static int entry_read(struct du_walk *walk, json_t *events)
{
    struct du_names *names = &deepest(walk)->names;
    const bool is_repeated = names->current != NULL; /* the files have been counted */
    const struct dirent64 *entry = dir_reader_next(&walk->reader);
    struct stat st;

    if (!entry) {
        if (walk->reader.error < 0)
            failure_note(walk, walk->reader.error);
        du_names_sort(names);
        walk->is_listing = false;
        return 0;
    }
    walk->counts.entries++;
    if (walk->only && walk->depth == 1 && strcmp(entry->d_name, walk->only) != 0)
        return 0;
    if (walk->has_entries && !is_repeated && entry_list(walk, entry->d_name, events) < 0)
        return -ENOMEM;
    if (entry->d_type == DT_DIR)
        return du_names_offer(names, entry->d_name);
    if ((is_repeated || walk->has_entries) && entry->d_type != DT_UNKNOWN)
        return 0;
    const struct object object = object_at(walk->fd, entry->d_name);
    const int ret = object_stat(&object, &st);
    if (ret < 0)
        failure_note(walk, ret);
    else if (S_ISDIR(st.st_mode))
        return du_names_offer(names, entry->d_name);
    else if (!is_repeated && !walk->has_entries)
        file_count(walk, &object, &st);
    return 0;
}

static void level_push(struct du_walk *walk, int fd, ino_t ino)
{
    const size_t above = walk->depth ? deepest(walk)->names_above + deepest(walk)->names.bytes : 0;

    walk->levels[walk->depth++] = (struct level){ ino, ++walk->serial, .names_above = above };
    fd_replace(&walk->fd, fd);
    if (fd >= 0)
        doubt_note(walk, &(struct object){ .form = OBJECT_FD, .at = fd, .path = "" });
    listing_begin(walk);
}

static int level_enter(struct du_walk *walk, json_t *events)
{
    const struct level *parent = deepest(walk);
    ino_t ino;
    const int fd = walk->depth == DU_DEPTH_MAX
                       ? -E2BIG
                       : child_open(walk, walk->fd, parent->ino, parent->names.current, &ino);

    if (fd < 0) {
        failure_note(walk, fd);
        return 0;
    }
    level_push(walk, fd, ino);
    return json_array_append_new(events, du_enter_to_json(parent->names.current)) < 0 ? -ENOMEM : 0;
}

/* Opens the deepest level from its former child. If that has been moved, ".." is another directory,
 * and the names lead there from the top. */
static int level_reopen(struct du_walk *walk)
{
    ino_t ino = 0;
    AUTO_FD fd = walk->fd < 0 ? walk->fd : child_open(walk, walk->fd, 0, "..", &ino);

    if (fd >= 0 && ino == deepest(walk)->ino)
        return TAKE_FD(fd);
    fd_replace(&fd, child_open(walk, walk->top_fd, 0, ".", &ino));
    for (unsigned i = 0; fd >= 0 && i + 1 < walk->depth; i++)
        fd_replace(&fd, child_open(walk, fd, ino, walk->levels[i].names.current, &ino));
    deepest(walk)->ino = fd < 0 ? 0 : ino;
    return TAKE_FD(fd);
}

static int level_leave(struct du_walk *walk, json_t *events)
{
    const struct du_usage usage = deepest(walk)->usage;

    du_names_fini(&deepest(walk)->names);
    if (--walk->depth > 0) {
        usage_add(&deepest(walk)->usage, &usage, 1);
        fd_replace(&walk->fd, level_reopen(walk));
        if (walk->fd < 0)
            failure_note(walk, walk->fd);
    }
    return json_array_append_new(events, du_leave_to_json(&usage)) < 0 ? -ENOMEM : 0;
}

static int walk_advance(struct du_walk *walk, json_t *events)
{
    struct du_names *names = &deepest(walk)->names;

    if (*walk->pending.name)
        return pending_follow(walk, du_contents_advance(walk->contents), events);
    if (walk->is_listing)
        return entry_read(walk, events);
    if (walk->fd >= 0 && du_names_next(names))
        return level_enter(walk, events);
    if (walk->fd < 0 || !names->has_more)
        return level_leave(walk, events);
    const int64_t ret = env_lseek(walk->fd, 0, SEEK_SET);
    listing_begin(walk);
    return (int)MIN(ret, 0);
}

/* --- life ------------------------------------------------------------------------------------- */

static int top_open(struct du_walk *walk, json_t *events)
{
    char *rest = walk->path;
    ino_t ino = 0;
    AUTO_FD fd = child_open(walk, walk->posix->root_fd, 0, ".", &ino);

    for (const char *name; fd >= 0 && (name = strsep(&rest, "/"));)
        if (*name)
            fd_replace(&fd, child_open(walk, fd, ino, name, &ino));
    if (fd == -ENOENT || fd == -ENOTDIR)
        walk->counts.top_error = fd;
    else if ((walk->top_fd = fd < 0 ? fd : child_open(walk, fd, 0, ".", &ino)) < 0)
        return walk->top_fd;
    level_push(walk, fd < 0 ? fd : TAKE_FD(fd), ino);
    return walk->has_entries && !walk->only ? entry_list(walk, DU_ROOT_NAME, events) : 0;
}

struct du_walk *du_walk_new(struct posix *posix, const char *path, int64_t before_s, size_t memory)
{
    struct du_walk *walk = calloc(1, sizeof(*walk));

    if (!walk || !(walk->path = strdup(path))) {
        free(walk);
        return NULL;
    }
    walk->posix = posix;
    walk->before_s = before_s;
    walk->owner = -1;
    walk->wanted = map_of(sizeof(bool));
    walk->names_bytes_max = memory / 4;
    walk->links.bytes_max = memory;
    walk->top_fd = walk->fd = -1;
    return walk;
}

void du_walk_list(struct du_walk *walk)
{
    char *slash = strrchr(walk->path, '/');

    walk->has_entries = true;
    walk->only = slash ? slash + 1 : NULL;
    if (slash)
        *slash = '\0';
}

int du_walk_digest(struct du_walk *walk, const json_t *request)
{
    const json_t *generation = json_object_get(request, "sums");
    const json_t *files = json_object_get(request, "files");
    gfid_t gfid;

    walk->lists_blocks = json_is_true(json_object_get(request, "blocks"));
    walk->has_filter = json_is_array(files);
    for (size_t i = 0; i < json_array_size(files); i++)
        if (gfid_parse(json_string_value(json_array_get(files, i)) ?: "", &gfid) == 0 &&
            !map_put(&walk->wanted, &gfid, sizeof(gfid)))
            return -ENOMEM;
    walk->contents = du_contents_new(walk->posix,
                                     json_is_integer(generation) ? json_integer_value(generation)
                                                                 : -1,
                                     json_is_true(json_object_get(request, "exact")));
    return walk->contents ? 0 : -ENOMEM;
}

void du_walk_select(struct du_walk *walk, uint32_t owner)
{
    walk->owner = owner;
}

int du_walk_step(struct du_walk *walk, json_t *events)
{
    int ret = walk->serial ? 0 : top_open(walk, events);

    for (unsigned i = 0; ret == 0 && walk->depth > 0 && i < STEP_ACTIONS; i++)
        ret = walk_advance(walk, events);
    return ret < 0 ? ret : walk->depth > 0;
}

struct du_counts du_walk_counts(const struct du_walk *walk)
{
    return walk->counts;
}

void du_walk_free(struct du_walk *walk)
{
    if (!walk)
        return;
    while (walk->depth > 0)
        du_names_fini(&walk->levels[--walk->depth].names);
    fd_replace(&walk->fd, -1);
    fd_replace(&walk->top_fd, -1);
    du_links_fini(&walk->links);
    du_contents_free(walk->contents);
    map_clear(&walk->wanted, NULL);
    free(walk->path);
    free(walk);
}
