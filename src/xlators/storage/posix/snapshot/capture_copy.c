/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copy before write. The first change to an inode copies it first, and the first change to a name
 * records what the name meant. The walk therefore finds each name and inode either unchanged or
 * saved. It checks for a record after it has read a name, because a change may come in between.
 * A large file is cloned in the same way by regions, and the walk ends with those that are left.
 *
 * Keeps:  a record of each directory, and of each name and inode that has changed. Each is in
 *         the log before it takes effect, so that the next process can go on.
 * Locks:  an inode's stripe while it is copied, on workers only and before any lock of the brick;
 *         `mutex` over the records. Preserving holds `running` shared, so that the end can wait. */
#include "xlators/storage/posix/snapshot/capture_copy.h"

#include <errno.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "brick/dir_reader.h"
#include "fop/fop_codec.h"
#include "graph/footprint.h"
#include "job/job.h"
#include "job/pacer.h"
#include "xlators/storage/posix/ranges/ranges.h"
#include "xlators/storage/posix/snapshot/capture_inode.h"
#include "xlators/storage/posix/snapshot/capture_log.h"

enum {
    DENTS_BYTES = 4096,
    MANY_NAMES = 1 << 17, /* so many need 86% of the handle folders */
};

/* A large file that is cloned by regions. It changes under its stripe and `mutex`. */
struct partial {
    gfid_t gfid;
    struct partial_file file;
    struct partial *next;
    uint64_t first_unsaved;
    uint8_t is_saved[]; /* a bit for each region from there on */
};

struct record {
    gfid_t gfid;      /* of the inode, or of the name's directory */
    const char *name; /* "": a record of the inode, which is saved or did not exist */
    struct record *next_of_all;
    /* of an inode */
    struct record *names;
    struct partial *partial; /* or NULL */
    bool is_dir, may_be_gone, is_queued;
    /* of a name */
    struct record *next_name;
    struct meaning {
        gfid_t gfid; /* null: the name did not exist */
        bool is_dir;
    } was;
    char text[];
};

struct directory {
    gfid_t gfid, parent;
    char *name;
    struct timespec times[2];
};

struct copy {
    _Atomic unsigned refs;
    struct posix *posix;
    struct new_brick to;
    struct capture_log log;
    _Atomic int error;
    _Atomic bool is_walked, is_finished;
    _Atomic uint64_t names_done, names_total;
    struct frwlock running;
    pthread_mutex_t stripes[STRIPES], mutex;
    void *tree; /* of records, for tsearch */
    struct record *records;
    struct partial *partials; /* the newest first */
    char stray[NAME_BYTES_MAX + 1];
    struct directory *directories; /* the walk's own; parents come before their children */
    size_t directory_count, directory_room;
    size_t begun_count; /* of directories; all but the last are complete */
    bool is_resumed;
    struct pacer pacer;
};

/* --- records ---------------------------------------------------------------------------------- */

static int record_compare(const void *one, const void *other)
{
    const struct record *a = one, *b = other;

    return memcmp(&a->gfid, &b->gfid, sizeof(a->gfid)) ?: strcmp(a->name, b->name);
}

static struct record *record_find_locked(struct copy *copy, const gfid_t *gfid, const char *name)
{
    const struct record key = { .gfid = *gfid, .name = name };
    struct record *const *found = tfind(&key, &copy->tree, record_compare);

    return found ? *found : NULL;
}

static bool is_recorded(struct copy *copy, const gfid_t *gfid, const char *name)
{
    HOLD(&copy->mutex);
    return record_find_locked(copy, gfid, name);
}

static struct record *record_add_locked(struct copy *copy, const gfid_t *gfid, const char *name)
{
    struct record *record = calloc(1, sizeof(*record) + strlen(name) + 1);

    if (!record)
        return NULL;
    record->gfid = *gfid;
    record->name = strcpy(record->text, name);
    if (!tsearch(record, &copy->tree, record_compare)) {
        free(record);
        return NULL;
    }
    record->next_of_all = copy->records;
    return copy->records = record;
}

static int directory_append(struct directory **list, size_t *count, size_t *room,
                            const struct directory *directory)
{
    if (*count == *room) {
        struct directory *larger = reallocarray(*list, 2 * *room + 16, sizeof(**list));
        if (!larger)
            return -ENOMEM;
        *list = larger;
        *room = 2 * *room + 16;
    }
    (*list)[(*count)++] = *directory;
    return 0;
}

static int inode_apply_locked(struct copy *copy, const struct copy_event *event)
{
    struct record *record = record_find_locked(copy, &event->gfid, "")
                                ?: record_add_locked(copy, &event->gfid, "");

    if (record)
        record->is_dir = event->flag;
    return record ? 0 : -ENOMEM;
}

static int begun_apply_locked(struct copy *copy, const struct copy_event *event)
{
    const struct partial_file file = { event->size, { event->times[0], event->times[1] } };

    if (file.size <= CLONE_REGION_BYTES || file.size > PARTIAL_BYTES_MAX ||
        record_find_locked(copy, &event->gfid, ""))
        return -EBADMSG;
    AUTO_FREE struct partial *partial = calloc(1, sizeof(*partial) +
                                                      partial_last_region(&file) / CHAR_BIT + 1);
    struct record *record = partial ? record_add_locked(copy, &event->gfid, "") : NULL;
    if (!record)
        return -ENOMEM;
    *partial = (struct partial){ event->gfid, file, copy->partials, .first_unsaved = 1 };
    copy->partials = record->partial = TAKE(partial);
    return 0;
}

static bool region_is_saved(const struct partial *partial, uint64_t region)
{
    return region < partial->first_unsaved ||
           (partial->is_saved[region / CHAR_BIT] >> region % CHAR_BIT & 1);
}

static int region_apply_locked(struct copy *copy, const struct copy_event *event)
{
    const struct record *record = record_find_locked(copy, &event->gfid, "");
    struct partial *partial = record ? record->partial : NULL;

    if (!partial || event->region > partial_last_region(&partial->file))
        return -EBADMSG;
    partial->is_saved[event->region / CHAR_BIT] |= 1 << event->region % CHAR_BIT;
    if (event->flag)
        partial->first_unsaved = MAX(partial->first_unsaved, event->region);
    while (partial->first_unsaved <= partial_last_region(&partial->file) &&
           region_is_saved(partial, partial->first_unsaved))
        partial->first_unsaved++;
    return 0;
}

/* Whoever records a name first has read it before any change. */
static int name_apply_locked(struct copy *copy, const struct copy_event *event)
{
    struct record *directory = record_find_locked(copy, &event->parent, "");
    struct record *inode = record_find_locked(copy, &event->gfid, "");

    if (!directory || (event->flag && !inode))
        return -EBADMSG;
    if (record_find_locked(copy, &event->parent, event->name))
        return 0;
    struct record *record = record_add_locked(copy, &event->parent, event->name);
    if (!record)
        return -ENOMEM;
    record->was = (struct meaning){ event->gfid, event->flag };
    record->next_name = directory->names;
    directory->names = record;
    if (event->flag)
        inode->may_be_gone = true;
    return 0;
}

static int queued_apply_locked(struct copy *copy, const struct copy_event *event)
{
    struct record *record = record_find_locked(copy, &event->gfid, "");

    if (!record || record->is_queued)
        return record ? 0 : -EBADMSG;
    const struct directory directory = { .gfid = event->gfid,
                                         .parent = event->parent,
                                         .name = strdup(event->name) };
    record->is_queued = directory.name &&
                        directory_append(&copy->directories, &copy->directory_count,
                                         &copy->directory_room, &directory) == 0;
    if (!record->is_queued)
        free(directory.name);
    return record->is_queued ? 0 : -ENOMEM;
}

static int event_apply(struct copy *copy, const struct copy_event *event)
{
    HOLD(&copy->mutex);

    switch (event->kind) {
    case COPY_PREPARED:
        copy->to.is_full = event->flag;
        return directory_append(&copy->directories, &copy->directory_count, &copy->directory_room,
                                &(struct directory){ .gfid = gfid_root });
    case COPY_INODE_SAVED:
        return inode_apply_locked(copy, event);
    case COPY_FILE_BEGUN:
        return begun_apply_locked(copy, event);
    case COPY_REGION_SAVED:
        return region_apply_locked(copy, event);
    case COPY_NAME_SAVED:
        return name_apply_locked(copy, event);
    case COPY_DIR_QUEUED:
        return queued_apply_locked(copy, event);
    case COPY_DIR_BEGUN:
        if (copy->begun_count == copy->directory_count)
            return -EBADMSG;
        memcpy(copy->directories[copy->begun_count++].times, event->times, sizeof(event->times));
        copy->names_done = event->names_done;
        return 0;
    case COPY_WALKED:
        copy->is_walked = true;
        return 0;
    case COPY_FINISHED:
        copy->is_walked = copy->is_finished = true;
        return 0;
    }
    abort();
}

static int event_record(struct copy *copy, const struct copy_event *event)
{
    return capture_log_append(&copy->log, event) ?: event_apply(copy, event);
}

static int name_record(struct copy *copy, const gfid_t *parent, const char *name,
                       const struct meaning *was)
{
    return event_record(copy, &(struct copy_event){ COPY_NAME_SAVED, was->is_dir, was->gfid,
                                                    *parent, .name = name });
}

static bool may_be_gone(struct copy *copy, const gfid_t *dir)
{
    HOLD(&copy->mutex);
    return record_find_locked(copy, dir, "")->may_be_gone;
}

/* --- saving ----------------------------------------------------------------------------------- */

/* The first error stops all further work. */
static void copy_fail(struct copy *copy, int error)
{
    int none = 0;

    if (error < 0)
        atomic_compare_exchange_strong(&copy->error, &none, error);
}

static int stray_note(struct copy *copy, const char *name)
{
    HOLD(&copy->mutex);

    if (!copy->stray[0])
        snprintf(copy->stray, sizeof(copy->stray), "%s", name);
    return -EUCLEAN;
}

static pthread_mutex_t *stripe_of(struct copy *copy, const gfid_t *gfid)
{
    return &copy->stripes[gfid->bytes[15] % STRIPES];
}

static int inode_record(struct copy *copy, const gfid_t *gfid, bool is_dir)
{
    return event_record(copy, &(struct copy_event){ COPY_INODE_SAVED, is_dir, .gfid = *gfid });
}

static struct stripes stripe_lock(struct copy *copy, const gfid_t *gfid)
{
    pthread_mutex_lock(stripe_of(copy, gfid));
    return (struct stripes){ .mutex = { stripe_of(copy, gfid) } };
}

/* Under the stripe. 1: it is a large file, which has got its record. */
static int object_save(struct copy *copy, const gfid_t *gfid, const struct object *object)
{
    struct partial_file file;
    const int ret = new_inode_copy(&copy->to, gfid, object, &file);

    if (ret <= 0)
        return ret;
    return event_record(copy,
                        &(struct copy_event){ COPY_FILE_BEGUN, .gfid = *gfid, .size = file.size,
                                              .times = { file.times[0], file.times[1] } })
               ?: 1;
}

/* The first unsaved region of the file that a change of this range affects. Beyond the end it
 * affects the last one, which can be cloned only while the file ends there. NULL: there is none. */
static struct partial *unsaved_find(struct copy *copy, const gfid_t *gfid,
                                    const struct data_change *range, uint64_t *ret_region)
{
    HOLD(&copy->mutex);
    const struct record *record = record_find_locked(copy, gfid, "");
    struct partial *partial = record && range->start < range->end ? record->partial : NULL;

    if (!partial)
        return NULL;
    const uint64_t last = partial_last_region(&partial->file);
    for (*ret_region = MAX(MIN(range->start / CLONE_REGION_BYTES, last), partial->first_unsaved);
         *ret_region <= MIN((range->end - 1) / CLONE_REGION_BYTES, last); ++*ret_region)
        if (!region_is_saved(partial, *ret_region))
            return partial;
    return NULL;
}

static const struct data_change whole_file = { .end = RANGE_END };

/* 1: it has saved one region of the range, or a run of holes. 0: none was left. */
static int region_save(struct copy *copy, const gfid_t *gfid, const struct data_change *range)
{
    STRIPES_HELD held = stripe_lock(copy, gfid);
    struct copy_event event = { COPY_REGION_SAVED, .gfid = *gfid };
    const struct partial *partial = unsaved_find(copy, gfid, range, &event.region);

    if (!partial)
        return 0;
    AUTO(inode) inode = inode_get(copy->posix->xl->graph->inodes, gfid);
    LOCATED located = {};
    int ret = inode ? locate(copy->posix, inode, &located) : -ENOMEM;
    event.flag = event.region == partial->first_unsaved;
    assert(!region_is_saved(partial, event.region));
    ret = ret
              ?: new_region_clone(&copy->to, gfid, &located.object, &partial->file, event.flag,
                                  &event.region);
    return ret ?: event_record(copy, &event) ?: 1;
}

/* Other changes get the stripe in between. */
static int regions_save(struct copy *copy, const gfid_t *gfid, const struct data_change *range)
{
    int ret = 1;

    while (ret > 0)
        ret = region_save(copy, gfid, range);
    return ret;
}

/* A gfid that does not exist is recorded too: what gets it later is no part of the copy. */
static int inode_save(struct copy *copy, const gfid_t *gfid)
{
    STRIPES_HELD held = stripe_lock(copy, gfid);

    if (is_recorded(copy, gfid, ""))
        return 0;
    AUTO(inode) inode = inode_get(copy->posix->xl->graph->inodes, gfid);
    LOCATED located = {};
    int ret = inode ? locate(copy->posix, inode, &located) : -ENOMEM;
    if (ret == -ESTALE || (ret == 0 && located.is_unlinked))
        return inode_record(copy, gfid, false);
    if (ret == 0)
        ret = object_save(copy, gfid, &located.object);
    return ret != 0 ? MIN(ret, 0) : inode_record(copy, gfid, S_ISDIR(located.st.st_mode));
}

/* Reading the brick's handle costs a seek. A file's second link is normally that handle. If it is
 * another name instead, the copy has the gfid already when that name is read. */
static bool has_foreign_gfid(struct copy *copy, const gfid_t *gfid, const struct stat *st)
{
    char path[HANDLE_PATH_SIZE], copied[COPY_PATH_SIZE];
    struct stat handle;

    new_handle_path(gfid, copied);
    if (st->st_nlink == 2 &&
        env_fstatat(copy->to.store, copied, &handle, AT_SYMLINK_NOFOLLOW) == -ENOENT)
        return false;
    handle_path(gfid, path);
    return env_fstatat(copy->posix->handle_fd, path, &handle, AT_SYMLINK_NOFOLLOW) == 0 &&
           handle.st_ino != st->st_ino;
}

/* -EUCLEAN: it has no gfid, or that of another file. */
static int entry_read(struct copy *copy, int dir, const char *name, struct meaning *ret_entry)
{
    const struct object object = object_at(dir, name);
    struct stat st;
    int ret = object_stat(&object, &st);

    *ret_entry = (struct meaning){ 0 };
    if (ret == -ENOENT || ret == -ENAMETOOLONG)
        return 0;
    if (ret == 0)
        ret = object_gfid(&object, &ret_entry->gfid);
    if (ret < 0)
        return ret == -ENODATA ? -EUCLEAN : ret;
    ret_entry->is_dir = S_ISDIR(st.st_mode);
    return !ret_entry->is_dir && has_foreign_gfid(copy, &ret_entry->gfid, &st) ? -EUCLEAN : 0;
}

/* An inode without a record still has all its names, and keeps them while its stripe is held. The
 * walk records only directories: for a file, a copy with a name shows that it is saved. */
static int entry_save(struct copy *copy, int dir, const char *name, const struct meaning *entry,
                      bool will_change)
{
    const struct object object = object_at(dir, name);
    STRIPES_HELD held = stripe_lock(copy, &entry->gfid);

    if (is_recorded(copy, &entry->gfid, ""))
        return 0;
    int ret = object_save(copy, &entry->gfid, &object);
    if (ret != 0 || !(will_change || entry->is_dir))
        return MIN(ret, 0);
    return inode_record(copy, &entry->gfid, entry->is_dir);
}

static bool is_store(const gfid_t *parent, const char *name)
{
    return gfid_is_root(parent) && strcmp(name, HANDLE_DIR) == 0;
}

static bool is_entry(const gfid_t *parent, const char *name)
{
    return name[0] && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && !strchr(name, '/') &&
           !is_store(parent, name);
}

static int name_save(struct copy *copy, const gfid_t *parent, int dir, const char *name)
{
    struct meaning was;

    if (!is_entry(parent, name))
        return 0;
    int ret = entry_read(copy, dir, name, &was);
    if (is_recorded(copy, parent, name))
        return 0;
    if (ret == 0 && !gfid_is_null(&was.gfid)) /* it may be deleted */
        ret = entry_save(copy, dir, name, &was, true) ?: regions_save(copy, &was.gfid, &whole_file);
    if (ret == -EUCLEAN)
        return stray_note(copy, name);
    return ret < 0 ? ret : name_record(copy, parent, name, &was);
}

/* For a listing of its own. -ESTALE: it is gone. */
static int live_open(struct copy *copy, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(copy->posix->xl->graph->inodes, gfid);
    AUTO(desc) desc = NULL;
    int ret = inode ? dir_get(copy->posix, inode, &desc) : -ENOMEM;

    if (ret == 0)
        ret = env_openat(desc->fd, ".", O_RDONLY | O_DIRECTORY | O_NOATIME | O_CLOEXEC, 0);
    return ret == -ENOENT || ret == -ENOTDIR ? -ESTALE : ret;
}

/* Before a directory is removed with all that is in it. */
static int tree_save(struct copy *copy, const gfid_t *top)
{
    AUTO_FREE struct directory *todo = NULL;
    size_t count = 0, room = 0;
    int ret = directory_append(&todo, &count, &room, &(struct directory){ .gfid = *top });

    while (ret == 0 && count > 0) {
        const gfid_t gfid = todo[--count].gfid;
        ret = inode_save(copy, &gfid);
        AUTO_FD dir = ret < 0 ? ret : live_open(copy, &gfid);
        struct dir_reader reader = { .fd = dir };
        for (const struct dirent64 *entry; ret == 0 && (entry = dir_reader_next(&reader));) {
            struct meaning now;
            ret = name_save(copy, &gfid, dir, entry->d_name);
            if (ret == 0 && is_entry(&gfid, entry->d_name) &&
                entry_read(copy, dir, entry->d_name, &now) == 0 && now.is_dir)
                ret = directory_append(&todo, &count, &room,
                                       &(struct directory){ .gfid = now.gfid });
        }
        if (ret == 0 && reader.error != -ESTALE && reader.error != -ENOENT)
            ret = reader.error;
    }
    return ret;
}

/* --- before a change -------------------------------------------------------------------------- */

struct change {
    struct copy *copy;
    struct footprint footprint;
    gfid_t inodes[2]; /* null: none */
    bool removes_tree;
    struct data_change range; /* of the first inode */
};

/* The bytes that must be saved first. They include those that an extension adds. */
static struct data_change range_at_risk(enum fop op, const union fop_args *in)
{
    switch (op) {
    case FOP_WRITEV:
    case FOP_DISCARD:
    case FOP_ZEROFILL:
    case FOP_COPY_FILE_RANGE:
    case FOP_TRUNCATE:
    case FOP_FTRUNCATE:
    case FOP_FALLOCATE:
        return data_change_of(op, in);
    case FOP_XATTROP:
    case FOP_FXATTROP:
    case FOP_SETATTR:
    case FOP_FSETATTR:
        return (struct data_change){ 0 };
    default:
        return whole_file;
    }
}

static int change_save_name(const struct change *change, const gfid_t *parent, const char *name)
{
    struct copy *copy = change->copy;
    struct meaning now;
    int ret = inode_save(copy, parent);
    AUTO_FD dir = ret < 0 ? ret : live_open(copy, parent);

    if (dir < 0)
        return dir == -ESTALE ? 0 : dir; /* the operation will fail too */
    ret = name_save(copy, parent, dir, name);
    if (ret == 0 && change->removes_tree && is_entry(parent, name) &&
        entry_read(copy, dir, name, &now) == 0 && now.is_dir)
        ret = tree_save(copy, &now.gfid);
    return ret;
}

static void change_save(void *arg)
{
    const struct change *change = arg;
    const struct footprint *footprint = &change->footprint;
    struct copy *copy = change->copy;

    for (unsigned i = 0; i < ARRAY_SIZE(change->inodes) && !copy->error; i++)
        if (!gfid_is_null(&change->inodes[i]))
            copy_fail(copy, inode_save(copy, &change->inodes[i])
                                ?: regions_save(copy, &change->inodes[i],
                                                i == 0 ? &change->range : &whole_file));
    for (unsigned i = 0; i < footprint->name_count && !copy->error; i++)
        if (footprint->parent[i] && footprint->name[i])
            copy_fail(copy,
                      change_save_name(change, &footprint->parent[i]->gfid, footprint->name[i]));
    if (copy->error)
        capture_log_void(&copy->log);
}

void copy_preserve(struct copy *copy, enum fop op, const void *args)
{
    const union fop_args *in = args;
    struct change change = { .copy = copy, .removes_tree = op == FOP_RMDIR && in->rmdir.flags };
    uint64_t region;

    if (copy->log.is_void || !footprint_of(op, args, &change.footprint))
        return;
    change.inodes[0] = op == FOP_LINK ? in->link.inode->gfid : change.footprint.gfid;
    change.range = range_at_risk(op, in);
    if (change.footprint.name_count == 0 && is_recorded(copy, &change.inodes[0], "") &&
        !unsaved_find(copy, &change.inodes[0], &change.range, &region))
        return;
    if (dict_get_gfid(*fop_args_xdata(op, args), "gfid-req", &change.inodes[1]) < 0)
        change.inodes[1] = gfid_null;
    frwlock_read(&copy->running);
    if (!copy->is_walked)
        hop(pool_data(), change_save, &change);
    frwlock_unlock(&copy->running);
}

/* --- the walk --------------------------------------------------------------------------------- */

struct walk {
    struct copy *copy;
    size_t index; /* of the directory */
    int live, target;
    bool is_listed;
    bool is_resumed; /* the previous process has begun it */
};

/* A name may come twice, from the listing and from a later record or process. */
static int subdirectory_add(struct copy *copy, const gfid_t *parent, const char *name,
                            const gfid_t *gfid)
{
    char text[HANDLE_TEXT_SIZE], found[HANDLE_TEXT_SIZE] = "", path[COPY_PATH_SIZE];

    handle_text(parent, name, text);
    new_handle_path(gfid, path);
    int ret = new_handle_symlink(&copy->to, gfid, text);
    if (ret == -EEXIST) {
        const bool is_same = env_readlinkat(copy->to.store, path, found, sizeof(found) - 1) > 0 &&
                             strcmp(found, text) == 0;
        ret = is_same ? 0 : stray_note(copy, name);
    }
    return ret
               ?: event_record(copy, &(struct copy_event){ .kind = COPY_DIR_QUEUED,
                                                           .gfid = *gfid,
                                                           .parent = *parent,
                                                           .name = name });
}

static int entry_add(struct walk *walk, const char *name, const struct meaning *entry)
{
    struct copy *copy = walk->copy;
    const gfid_t parent = copy->directories[walk->index].gfid;
    char path[COPY_PATH_SIZE];

    if (gfid_is_null(&entry->gfid))
        return 0;
    if (entry->is_dir)
        return subdirectory_add(copy, &parent, name, &entry->gfid);
    new_handle_path(&entry->gfid, path);
    STRIPES_HELD held = stripe_lock(copy, &entry->gfid); /* a change may be copying it again */
    int ret = env_linkat(copy->to.store, path, walk->target, name, 0);
    return ret == -ENOENT ? stray_note(copy, name) : ret == -EEXIST ? 0 : ret;
}

static int live_entry_add(struct walk *walk, const char *name)
{
    struct copy *copy = walk->copy;
    const gfid_t parent = copy->directories[walk->index].gfid;
    struct meaning entry;

    if (!is_entry(&parent, name))
        return 0;
    copy->names_done++;
    if (walk->is_resumed &&
        env_fstatat(walk->target, name, &(struct stat){ 0 }, AT_SYMLINK_NOFOLLOW) == 0)
        return 0;
    int ret = entry_read(copy, walk->live, name, &entry);
    if (is_recorded(copy, &parent, name))
        return 0;
    if (ret == 0 && !gfid_is_null(&entry.gfid))
        ret = entry_save(copy, walk->live, name, &entry, false);
    if (ret == -EUCLEAN)
        return stray_note(copy, name);
    return ret < 0 ? ret : entry_add(walk, name, &entry);
}

static int recorded_entries_add(struct walk *walk)
{
    struct copy *copy = walk->copy;
    const struct record *record;
    int ret = 0;
    {
        HOLD(&copy->mutex);
        record = record_find_locked(copy, &copy->directories[walk->index].gfid, "")->names;
    }
    for (; record && ret == 0; record = record->next_name)
        ret = entry_add(walk, record->name, &record->was);
    return ret;
}

static int directory_begin(struct walk *walk)
{
    struct copy *copy = walk->copy;
    struct directory *directory = &copy->directories[walk->index];
    char path[COPY_PATH_SIZE];
    struct stat st;
    int ret = inode_save(copy, &directory->gfid);

    new_directory_path(&directory->gfid, path);
    walk->target = ret ?: env_openat(copy->to.store, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    ret = walk->target < 0 ? walk->target : env_fstat(walk->target, &st);
    if (ret < 0)
        return ret == -ENOENT ? stray_note(copy, directory->name ?: "/") : ret;
    if (!walk->is_resumed)
        ret = event_record(copy, &(struct copy_event){ .kind = COPY_DIR_BEGUN,
                                                       .names_done = copy->names_done,
                                                       .times = { st.st_atim, st.st_mtim } });
    walk->live = ret ?: live_open(copy, &directory->gfid);
    return walk->live == -ESTALE ? 0 : MIN(walk->live, 0);
}

/* One buffer of entries. A directory can be gone only after all its names were recorded. */
static int directory_step(struct walk *walk)
{
    alignas(struct dirent64) char dents[DENTS_BYTES];
    int ret = walk->target < 0 ? directory_begin(walk) : 0;

    if (ret < 0)
        return ret;
    ssize_t bytes = walk->live < 0 ? -ENOENT : env_getdents(walk->live, dents, sizeof(dents));
    if (bytes == -ENOENT) {
        const struct directory *directory = &walk->copy->directories[walk->index];
        if (!may_be_gone(walk->copy, &directory->gfid))
            return stray_note(walk->copy, directory->name ?: "/");
        bytes = 0;
    }
    for (ssize_t at = 0; at < bytes && ret == 0;) {
        const struct dirent64 *dent = (const void *)(dents + at);
        at += dent->d_reclen;
        ret = live_entry_add(walk, dent->d_name);
    }
    walk->is_listed = bytes == 0;
    return walk->is_listed ? recorded_entries_add(walk) : ret ?: (int)MIN(bytes, 0);
}

static void walk_step(void *arg)
{
    struct walk *walk = arg;

    copy_fail(walk->copy, directory_step(walk));
}

static bool goes_on(struct copy *copy)
{
    HOLD(&copy->posix->mutex);

    return !copy->posix->stopping && !copy->error;
}

/* Each file changes the inode of a random handle folder. If the folders are made together, those
 * inodes share few blocks, and are not scattered among the inodes of the files. */
static void prepare_job(void *arg)
{
    struct copy *copy = arg;

    copy->names_total = brick_estimate_inodes(copy->posix->root_fd);
    if (copy->names_total < MANY_NAMES || copy->begun_count > 0)
        return;
    copy_fail(copy, inode_save(copy, &gfid_root)); /* copy_load needs a record to resume */
    for (unsigned first = 0; first <= UINT8_MAX && goes_on(copy); first++)
        copy_fail(copy, new_handle_folders_make(&copy->to, (uint8_t)first));
}

void copy_progress(const struct copy *copy, uint64_t *ret_done, uint64_t *ret_total)
{
    *ret_done = copy->names_done;
    *ret_total = copy->is_walked ? *ret_done : MAX(*ret_done, (uint64_t)copy->names_total);
}

static void stage_end(struct copy *copy, enum copy_event_kind kind)
{
    if (!copy->error)
        copy_fail(copy, event_record(copy, &(struct copy_event){ .kind = kind }));
    if (copy->error) {
        capture_log_void(&copy->log);
        best_effort(event_apply(copy, &(struct copy_event){ .kind = kind })); /* cannot fail */
    }
}

static void walked_job(void *copy)
{
    stage_end(copy, COPY_WALKED);
}

static bool pause_must_end(void *copy)
{
    return !goes_on(copy);
}

/* Changes cost more until the walk ends, so it is urgent. */
static void walk_advance(struct walk *walk, struct job *job)
{
    struct copy *copy = walk->copy;
    const uint64_t before = copy->names_done;

    job_progress(job, before, copy->names_total);
    hop(pool_default(), walk_step, walk);
    pacer_pause(&copy->pacer, &(struct pace){
                                  .owner = copy->posix->xl,
                                  .bytes = (copy->names_done - before) * PACER_ENTRY_BYTES,
                                  .is_urgent = true,
                                  .must_end = pause_must_end,
                                  .arg = copy,
                                  .is_in_brick = true,
                                  .job = job,
                              });
}

struct region_step {
    struct copy *copy;
    const struct partial *partial;
    int ret;
};

static void region_step_job(void *arg)
{
    struct region_step *step = arg;

    step->ret = region_save(step->copy, &step->partial->gfid, &whole_file);
    copy_fail(step->copy, step->ret);
}

static const struct partial *partials_first(struct copy *copy)
{
    HOLD(&copy->mutex);
    return copy->partials;
}

/* After the walk of the names, which has begun every file of the copy. false: the brick stops. */
static bool partials_complete(struct copy *copy)
{
    struct region_step step = { copy, partials_first(copy), 0 };

    while (step.partial && goes_on(copy)) {
        hop(pool_data(), region_step_job, &step);
        if (step.ret == 0)
            step.partial = step.partial->next;
    }
    return !step.partial || copy->error;
}

bool copy_walk(struct copy *copy, struct job *job)
{
    if (copy->is_walked)
        return true;
    hop(pool_default(), prepare_job, copy);
    for (size_t i = MAX(copy->begun_count, 1u) - 1; i < copy->directory_count && !copy->error;
         i++) {
        struct walk walk = { copy, i, -1, -1, .is_resumed = i < copy->begun_count };
        while (!walk.is_listed && goes_on(copy))
            walk_advance(&walk, job);
        close_auto(&walk.live);
        close_auto(&walk.target);
        if (!walk.is_listed && !copy->error)
            return false;
    }
    if (!partials_complete(copy))
        return false;
    frwlock_write(&copy->running);
    hop(pool_default(), walked_job, copy);
    frwlock_unlock(&copy->running);
    return true;
}

/* --- the end ---------------------------------------------------------------------------------- */

/* The previous process may have done the step already. */
static int unless_repeated(const struct copy *copy, int ret)
{
    return copy->is_resumed && ret == -ENOENT ? 0 : ret;
}

static int directory_place(const struct copy *copy, const struct directory *directory)
{
    const struct new_brick *to = &copy->to;
    char from[COPY_PATH_SIZE], parent[COPY_PATH_SIZE], path[COPY_PATH_SIZE + NAME_BYTES_MAX + 1];

    new_directory_path(&directory->gfid, from);
    if (!directory->name)
        return env_utimensat(to->store, from, directory->times, 0);
    new_directory_path(&directory->parent, parent);
    snprintf(path, sizeof(path), "%s/%s", parent, directory->name);
    int ret = unless_repeated(copy, env_renameat2(to->store, from, to->store, path, 0));
    return ret < 0 ? ret : env_utimensat(to->store, path, directory->times, AT_SYMLINK_NOFOLLOW);
}

/* Children move first, while their parents are still found by gfid. A saved directory that no name
 * leads to stays in STAGING and fails the copy. */
static void finish_job(void *arg)
{
    struct copy *copy = arg;

    for (size_t i = copy->directory_count; i-- > 0 && !copy->error;) {
        if (!goes_on(copy) && !copy->error)
            return;
        copy_fail(copy, unless_repeated(copy, directory_place(copy, &copy->directories[i])));
    }
    for (const struct record *one = copy->records; one && !copy->error; one = one->next_of_all)
        if (!one->name[0] && !one->is_dir)
            copy_fail(copy, new_inode_prune(&copy->to, &one->gfid));
    if (!copy->error)
        copy_fail(copy, unless_repeated(copy, env_unlinkat(copy->to.store, STAGING, AT_REMOVEDIR)));
    new_brick_close(&copy->to);
    stage_end(copy, COPY_FINISHED);
}

void copy_finish(struct copy *copy)
{
    assert(copy->is_walked);
    if (!copy->is_finished)
        hop(pool_default(), finish_job, copy);
}

int copy_result(struct copy *copy, const char **ret_stray)
{
    if (!copy->is_finished)
        return -EINPROGRESS;
    *ret_stray = copy->error == -EUCLEAN && copy->stray[0] ? copy->stray : NULL;
    return copy->error;
}

/* --- life ------------------------------------------------------------------------------------- */

static struct copy *copy_alloc(struct posix *posix)
{
    struct copy *copy = calloc(1, sizeof(*copy));

    if (!copy)
        return NULL;
    copy->refs = 1;
    copy->posix = posix;
    copy->to = (struct new_brick){ -1, -1, false, &copy->error, posix->root_fd };
    capture_log_init(&copy->log, posix);
    pacer_init(&copy->pacer);
    frwlock_init(&copy->running);
    pthread_mutex_init(&copy->mutex, NULL);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_init(&copy->stripes[i], NULL);
    return copy;
}

struct opening {
    struct copy *copy;
    struct copy_event first;
};

static void open_job(void *arg)
{
    const struct opening *opening = arg;
    struct copy *copy = opening->copy;
    const int ret = new_brick_open(&copy->to, opening->first.name)
                        ?: capture_log_create(&copy->log);

    copy_fail(copy, ret ?: event_record(copy, &opening->first));
}

int copy_new(struct posix *posix, const gfid_t *id, const char *target, bool is_full,
             struct copy **ret_copy)
{
    AUTO(copy) copy = copy_alloc(posix);

    if (!copy)
        return -ENOMEM;
    hop(pool_default(), open_job,
        &(struct opening){ copy, { COPY_PREPARED, is_full, *id, .name = target } });
    if (copy->error)
        return copy->error;
    *ret_copy = TAKE(copy);
    return 0;
}

static int event_replay(const struct copy_event *event, void *arg)
{
    struct opening *opening = arg;
    struct copy *copy = opening->copy;

    if ((event->kind == COPY_PREPARED) != (copy->directory_count == 0))
        return -EBADMSG;
    if (event->kind != COPY_PREPARED)
        return event_apply(copy, event);
    opening->first.gfid = event->gfid;
    return new_brick_reopen(&copy->to, event->name) ?: event_apply(copy, event);
}

int copy_load(struct posix *posix, gfid_t *ret_id, struct copy **ret_copy)
{
    AUTO(copy) copy = copy_alloc(posix);
    struct opening opening = { .copy = copy };
    const int ret = copy ? capture_log_replay(&copy->log, event_replay, &opening) : -ENOMEM;

    if (ret < 0 || !copy->records) /* only a record proves that the instant had come */
        return ret ?: -ESTALE;
    copy->is_resumed = true;
    *ret_id = opening.first.gfid;
    *ret_copy = TAKE(copy);
    return 0;
}

static void suspend_job(void *log)
{
    capture_log_suspend(log);
}

void copy_suspend(struct copy *copy)
{
    hop(pool_default(), suspend_job, &copy->log);
}

static void void_job(void *log)
{
    capture_log_void(log);
}

void copy_cancel(struct copy *copy)
{
    copy_fail(copy, -ECANCELED);
    hop(pool_default(), void_job, &copy->log);
}

struct copy *copy_ref(struct copy *copy)
{
    copy->refs++;
    return copy;
}

void copy_unref(struct copy *copy)
{
    if (!copy || --copy->refs > 0)
        return;
    new_brick_close(&copy->to);
    capture_log_fini(&copy->log);
    tdestroy(copy->tree, free);
    for (struct partial *partial = copy->partials, *next; partial; partial = next) {
        next = partial->next;
        free(partial);
    }
    for (size_t i = 0; i < copy->directory_count; i++)
        free(copy->directories[i].name);
    free(copy->directories);
    pacer_fini(&copy->pacer);
    frwlock_fini(&copy->running);
    free(copy);
}

struct posix *copy_brick(const struct copy *copy)
{
    return copy->posix;
}
