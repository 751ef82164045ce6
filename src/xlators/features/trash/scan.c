/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the entries at and below a path. It enters only directories that the trash has made. */
#include "xlators/features/trash/scan.h"

#include <fcntl.h>

#include "core/env.h"
#include "xlators/features/trash/notes.h"
#include "xlators/features/trash/sets.h"

enum {
    LISTING_BYTES = 128 << 10
};

typedef int visit_fn(void *arg, const gfid_t *dir, const char *name, const struct iatt *stat);

/* --- listings --------------------------------------------------------------------------------- */

static int dirent_visit(const struct trash_io *io, const gfid_t *dir,
                        const struct dirent_entry *entry, visit_fn *visit, void *arg)
{
    struct iatt stat = *entry->stat;

    if (strcmp(entry->name, ".") == 0 || strcmp(entry->name, "..") == 0)
        return 0;
    const bool is_known = !gfid_is_null(&stat.gfid) && stat.mode;
    const int ret = is_known ? 0 : trash_lookup(io, dir, entry->name, &stat);
    if (ret == -EIO) /* one damaged file must not block the rest */
        log_warn(io->xl, ret, "cannot read %s in the trash", entry->name);
    if (trash_is_gone(ret) || ret == -ENODATA || ret == -EIO)
        return 0;
    return ret ?: visit(arg, dir, entry->name, &stat);
}

static int directory_list(const struct trash_io *io, gfid_t dir, visit_fn *visit, void *arg)
{
    AUTO(inode) inode = trash_inode(io, &dir);
    AUTO(fd) fd = inode ? fd_new(inode, O_RDONLY | O_DIRECTORY, io->call.pid) : NULL;
    struct readdirp_args in = { .fd = fd, .size = LISTING_BYTES };
    struct iatt stat;

    if (!fd)
        return -ENOMEM;
    fd->is_dir = true;
    int ret = trash_sets_check_up(io) ?: trash_lookup(io, &dir, "", &stat);
    if (ret == 0)
        ret = trash_call(io, FOP_OPENDIR, &(struct opendir_args){ .inode = inode, .fd = fd }, NULL);
    for (bool has_more = true; ret == 0 && has_more;) {
        struct readdirp_reply out = { 0 };
        ret = trash_call(io, FOP_READDIRP, &in, &out) ?: trash_sets_check_up(io);
        has_more = out.entries.first;
        for (const struct dirent_entry *at = out.entries.first; ret == 0 && at; at = at->next) {
            in.offset = at->off;
            ret = dirent_visit(io, &dir, at, visit, arg);
        }
        readdirp_reply_fini(&out);
    }
    return trash_is_gone(ret) ? 0 : ret;
}

/* Makes room for one more item, by doubling. */
static void *array_grow(void *items, size_t count, size_t item_bytes)
{
    return count & (count - 1) ? items : reallocarray(items, count ? 2 * count : 1, item_bytes);
}

/* --- batches ---------------------------------------------------------------------------------- */

struct folders {
    const struct trash_io *io;
    struct trash_folder *list;
    size_t count;
};

static int folder_add(void *arg, const gfid_t *bin, const char *name, const struct iatt *stat)
{
    struct folders *folders = arg;
    struct trash_folder folder = { .bin = *bin, .gfid = stat->gfid, .uid = stat->uid };

    if (!trash_is_inner(&stat->gfid) || trash_batch_parse(name, &folder.batch) < 0)
        return 0;
    struct trash_folder *list = array_grow(folders->list, folders->count, sizeof(folder));
    if (!list)
        return -ENOMEM;
    folder.born_s = folder.batch.began_s;
    folders->list = list;
    list[folders->count++] = folder;
    return 0;
}

static int bin_visit(void *arg, const gfid_t *top, const char *name, const struct iatt *stat)
{
    const struct folders *folders = arg;

    (void)top, (void)name;
    return trash_is_inner(&stat->gfid) ? directory_list(folders->io, stat->gfid, folder_add, arg)
                                       : 0;
}

static int folder_compare(const void *left, const void *right)
{
    const struct trash_folder *a = left, *b = right;

    return (a->born_s > b->born_s) - (a->born_s < b->born_s);
}

void trash_folders_sort(struct trash_folder *folders, size_t count)
{
    if (folders)
        qsort(folders, count, sizeof(*folders), folder_compare);
}

int trash_folders_list(const struct trash_io *io, struct trash_folder **ret_folders,
                       size_t *ret_count)
{
    struct folders folders = { .io = io };
    const int ret = directory_list(io, trash_top, bin_visit, &folders);

    trash_folders_sort(folders.list, folders.count);
    *ret_folders = folders.list;
    *ret_count = folders.count;
    return ret;
}

/* --- entries ---------------------------------------------------------------------------------- */

struct walk {
    struct trash_scan *scan;
    const struct trash_folder *folder;
    const char *path;      /* of the directory that is being listed */
    const char *only;      /* the name that is wanted in it, or NULL */
    struct iatt_time born; /* when it was made, or 0 */
};

int trash_scan_step(const struct trash_scan *scan)
{
    if (scan->steps)
        ++*scan->steps;
    if (trash_is_stopping(scan->io))
        return -ECANCELED;
    return scan->lock ? trash_lock_restore(scan->io, scan->lock) : 0;
}

static int entry_add(const struct walk *walk, struct trash_entry entry, const char *name,
                     const char *former)
{
    struct trash_scan *scan = walk->scan;
    struct trash_entry *entries = array_grow(scan->entries, scan->count, sizeof(entry));

    if (!entries)
        return -ENOMEM;
    scan->entries = entries;
    entry.name = strdup(name);
    if (!entry.name ||
        asprintf(&entry.path, "%s%s%s", walk->path, *former ? "/" : "", former) < 0) {
        free(entry.name);
        return -ENOMEM;
    }
    entry.uid = walk->folder->uid;
    entries[scan->count++] = entry;
    return 0;
}

static int record_read(const struct trash_io *io, struct trash_entry *entry,
                       struct trash_name *name)
{
    AUTO(dict) xattrs = NULL;
    struct trash_record record;
    const int ret = trash_getxattr(io, &entry->gfid, TRASH_RECORD_XATTR, &xattrs)
                        ?: trash_record_get(xattrs, &record);

    entry->kind = TRASH_DAMAGED;
    if (ret != 0)
        return ret == -ENODATA || ret == -EBADMSG ? 0 : ret;
    entry->kind = S_ISDIR(record.stat.mode) ? TRASH_DIRECTORY : TRASH_LINK;
    entry->former = record.stat.gfid;
    entry->owner = record.stat.uid;
    entry->series_began = record.stat.ctime;
    memcpy(name->stem, record.name, sizeof(name->stem));
    return 0;
}

static int entry_visit(void *arg, const gfid_t *dir, const char *text, const struct iatt *stat)
{
    const struct walk *walk = arg;
    const struct trash_batch *batch = &walk->folder->batch;
    const bool is_dir = S_ISDIR(stat->mode);
    struct trash_name name = trash_name_parse(text, batch->id);
    const char *former = is_dir ? text : name.stem;
    struct trash_entry entry = {
        .kind = is_dir ? TRASH_MIRROR : TRASH_FILE,
        .parent = *dir,
        .gfid = stat->gfid,
        .owner = stat->uid,
        .serial = name.serial,
        .born = stat->atime,
        .written = stat->mtime,
        .size = is_dir ? 0 : stat->size,
        .used_bytes = is_dir ? 0 : stat->blocks * 512,
        .time = { MIN(MAX(stat->ctime.sec, batch->began_s), batch->began_s + TRASH_BATCH_S),
                  stat->ctime.sec < batch->began_s ? 0 : stat->ctime.nsec },
    };
    int ret = trash_scan_step(walk->scan);

    if (ret < 0 || (is_dir && !trash_is_inner(&stat->gfid)) ||
        (walk->only && strncmp(former, walk->only, TRASH_RECORD_STEM_MAX) != 0))
        return ret;
    /* A copy that self-heal has moved here has the ctime from before its deletion. */
    entry.latest = iatt_time_compare(stat->ctime, walk->born) >= 0
                       ? stat->ctime
                       : (struct iatt_time){ .sec = batch->began_s + TRASH_BATCH_S };
    if (!is_dir && name.is_record)
        ret = record_read(walk->scan->io, &entry, &name);
    if (ret < 0 || (walk->only && strcmp(former, walk->only) != 0))
        return trash_is_gone(ret) ? 0 : ret;
    return entry_add(walk, entry, text, former);
}

/* Adds the entries of the scan's path itself. The root's mirror is the batch. */
static int start_find(struct trash_scan *scan, const struct trash_folder *folder)
{
    const char *slash = strrchr(scan->path, '/');
    AUTO_FREE char *parent = strndup(scan->path, slash ? (size_t)(slash - scan->path) : 0);
    struct walk walk = { scan, folder, parent, .only = slash ? slash + 1 : NULL };
    struct iatt at = { .gfid = folder->gfid };
    char name[NAME_MAX + 1];

    if (!parent)
        return -ENOMEM;
    if (!slash) {
        const struct trash_entry root = { TRASH_MIRROR, .parent = folder->bin, .gfid = at.gfid };
        trash_batch_format(&folder->batch, name);
        return entry_add(&walk, root, name, "");
    }
    for (const char *rest = parent; *rest; rest = strchrnul(rest + 1, '/')) {
        const gfid_t dir = at.gfid;
        if (snprintf(name, sizeof(name), "%.*s", (int)strcspn(rest + 1, "/"), rest + 1) > NAME_MAX)
            return -ENAMETOOLONG;
        const int ret = trash_lookup(scan->io, &dir, name, &at);
        if (ret < 0 || !trash_is_inner(&at.gfid))
            return trash_is_gone(ret) ? 0 : ret;
    }
    return directory_list(scan->io, at.gfid, entry_visit, &walk);
}

int trash_scan_folder(struct trash_scan *scan, const struct trash_folder *folder)
{
    size_t next = scan->count;
    int ret = trash_scan_step(scan) ?: start_find(scan, folder);

    for (; ret == 0 && !scan->is_shallow && next < scan->count; next++) {
        const struct trash_entry entry = scan->entries[next];
        struct walk walk = { scan, folder, entry.path, .born = entry.born };
        if (entry.kind == TRASH_MIRROR)
            ret = directory_list(scan->io, entry.gfid, entry_visit, &walk);
    }
    return ret;
}

static struct iatt_time corrected_time(const struct trash_entry *entry)
{
    return (struct iatt_time){ entry->time.sec - entry->clock_error_s, entry->time.nsec };
}

static int entry_compare(const void *left, const void *right)
{
    const struct trash_entry *a = left, *b = right;

    return strcmp(a->path, b->path) ?: iatt_time_compare(corrected_time(b), corrected_time(a))
               ?: (a->serial < b->serial) - (a->serial > b->serial);
}

static void entries_sort(struct trash_scan *scan)
{
    if (scan->entries)
        qsort(scan->entries, scan->count, sizeof(*scan->entries), entry_compare);
}

/* By how much the clock of the batch's client was off, if that is certain. The keeper's own clock
 * may have been wrong instead, which its log shows. */
static int clock_error_of(const struct trash_io *io, const struct trash_notes *notes,
                          const struct trash_folder *folder, int64_t *ret_s)
{
    const int64_t named_s = folder->batch.began_s, now_s = env_wallclock().tv_sec;
    int64_t born_s;
    const int ret = trash_note_read(io, &folder->gfid, TRASH_BORN_XATTR, &born_s);

    if (ret < 0)
        return trash_is_gone(ret) || ret == -EIO ? 0 : ret;
    const bool is_unlisted = !born_s && notes->listed_s;
    const int64_t counted_s = born_s ? age_correct(&notes->ages, born_s) : now_s;
    if (is_unlisted ? named_s < notes->listed_s - TRASH_BATCH_S || named_s > now_s + TRASH_BATCH_S
                    : born_s && llabs(born_s - named_s) > TRASH_BATCH_S &&
                          llabs(counted_s - named_s) > TRASH_BATCH_S)
        *ret_s = named_s - counted_s;
    return 0;
}

static int scan_corrected(struct trash_scan *scan, const struct trash_notes *notes,
                          const struct trash_folder *folder)
{
    const size_t first = scan->count;
    int64_t error_s = 0;
    int ret = trash_scan_folder(scan, folder);

    if (ret == 0 && scan->count > first)
        ret = clock_error_of(scan->io, notes, folder, &error_s);
    for (size_t i = first; i < scan->count; i++)
        scan->entries[i].clock_error_s = error_s;
    return ret;
}

int trash_scan_all(struct trash_scan *scan)
{
    AUTO_FREE struct trash_folder *folders = NULL;
    struct trash_notes notes;
    size_t count;
    int ret = trash_folders_list(scan->io, &folders, &count);

    if (ret == 0 && count > 0)
        ret = trash_notes_read(scan->io, &notes);
    for (size_t i = 0; ret == 0 && i < count; i++)
        ret = scan_corrected(scan, &notes, &folders[i]);
    entries_sort(scan);
    return ret;
}

void trash_scan_prune(struct trash_scan *scan)
{
    entries_sort(scan);
    for (size_t i = scan->count; i-- > 0 && trash_scan_step(scan) == 0;) {
        const struct trash_entry *entry = &scan->entries[i];
        if (entry->kind == TRASH_MIRROR) /* one that stays expires later */
            (void)trash_erase(scan->io, &entry->parent, entry->name, true);
    }
}

void trash_scan_fini(struct trash_scan *scan)
{
    for (size_t i = 0; i < scan->count; i++) {
        free(scan->entries[i].path);
        free(scan->entries[i].name);
    }
    free(scan->entries);
}
