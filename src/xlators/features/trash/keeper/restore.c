/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Puts the newest entry of each path back. Nothing is replaced, and no symlink is followed.
 * A tree comes back as it was when its removal began, without what had been deleted before.
 *
 * A directory stays private to root until its contents are back. Its gfid derives from that of its
 * record, which goes last, so that the same command completes an interrupted restore. */
#include "xlators/features/trash/keeper/keeper.h"

#define SQLITE_JOURNAL "-journal"

enum {
    COMMIT_MAX_S = 600,
    LEFT_OUT = 1, /* a result */
};

struct directory {
    int ret;
    gfid_t gfid;
    struct trash_entry record; /* with a name of its own; NULL: the directory needs no attributes */
};

struct restore {
    struct trash_job *job;
    const struct trash_io *io;
    const struct trash_scan *scan;
    struct map directories; /* by their new paths, parents first */
    struct map removals;    /* when each began, by the old path of its directory */
};

/* --- directories ------------------------------------------------------------------------------ */

static gfid_t gfid_derive(const struct trash_entry *record)
{
    gfid_t gfid = record->gfid;

    gfid.bytes[sizeof(gfid) - 1] ^= 0xff;
    return gfid;
}

static int directory_create(const struct restore *restore, const gfid_t *parent, const char *name,
                            const struct trash_entry *record, struct iatt *ret_stat)
{
    gfid_t gfid = record ? gfid_derive(record) : gfid_null;
    const int found = record ? trash_lookup(restore->io, &gfid, "", ret_stat) : 0;

    if (found < 0 && !trash_is_gone(found))
        return found;
    if (found == 0)
        gfid_generate(&gfid);
    *ret_stat = (struct iatt){ .gfid = gfid, .mode = S_IFDIR | 0700 };
    const int ret = trash_mkdir(restore->io, parent, name, ret_stat);
    restore->job->bare_directories += ret == 0 && !record;
    return ret;
}

/* The record of a directory above the path that was asked for. */
static int record_find(struct trash_scan *scan, const struct trash_entry **ret_record)
{
    const int ret = trash_scan_all(scan);

    for (size_t i = 0; !*ret_record && i < scan->count; i++)
        if (scan->entries[i].kind == TRASH_DIRECTORY)
            *ret_record = &scan->entries[i];
    return ret;
}

/* Quota limits are stored by gfid, so glusterd has to move them to the new directories. */
static int successor_note(struct trash_job *job, const struct directory *dir)
{
    char former[UUID_TEXT_SIZE], present[UUID_TEXT_SIZE];

    gfid_format(&dir->record.former, former);
    if (!json_object_get(json_object_get(job->request, "limited"), former))
        return 0;
    gfid_format(&dir->gfid, present);
    HOLD(&job->keeper->mutex);
    return json_object_set_new(job->successors, former, json_string(present)) < 0 ? -ENOMEM : 0;
}

static int directory_ensure(const struct restore *restore, const gfid_t *parent,
                            const struct trash_entry *record, struct directory *dir)
{
    struct trash_job *job = restore->job;
    const char *path = map_key(&restore->directories, dir), *name = strrchr(path, '/') + 1;
    TRASH_SCAN above = { restore->io, path, .is_shallow = true, .steps = &job->steps };
    struct iatt stat;
    int ret = trash_lookup(restore->io, parent, name, &stat);
    const bool is_missing = ret == -ENOENT;

    if (ret < 0 && !is_missing)
        return ret;
    ret = 0;
    if (!job->destination && strlen(path) < strlen(job->path) && (is_missing || stat.uid == 0))
        ret = record_find(&above, &record);
    if (ret == 0 && is_missing)
        ret = directory_create(restore, parent, name, record, &stat);
    if (ret < 0 || !S_ISDIR(stat.mode) || trash_owns(&stat.gfid))
        return ret ?: S_ISDIR(stat.mode) ? -EPERM : -ENOTDIR;
    dir->gfid = stat.gfid;
    if (!record)
        return 0;
    const gfid_t derived = gfid_derive(record);
    if (!is_missing && !gfid_equal(&stat.gfid, &derived))
        return 0;
    dir->record = *record;
    dir->record.path = (char *)path;
    dir->record.name = strdup(record->name);
    return dir->record.name ? successor_note(job, dir) : -ENOMEM;
}

/* The directory at the first `bytes` of a path. record: its own, or NULL. */
static int directory_get(struct restore *restore, const char *path, size_t bytes,
                         const struct trash_entry *record, gfid_t *ret_gfid)
{
    *ret_gfid = gfid_root;
    for (size_t at = 0; at < bytes;) {
        at += 1 + strcspn(path + at + 1, "/");
        struct directory *dir = map_get(&restore->directories, path, at);
        if (!dir && (dir = map_put(&restore->directories, path, at)))
            dir->ret = directory_ensure(restore, ret_gfid, at == bytes ? record : NULL, dir);
        if (!dir || dir->ret < 0)
            return dir ? dir->ret : -ENOMEM;
        *ret_gfid = dir->gfid;
    }
    return 0;
}

static int xattrs_restore(const struct trash_io *io, const gfid_t *dir, const struct dict *saved)
{
    const size_t prefix = strlen(TRASH_SAVED_PREFIX);
    AUTO(inode) inode = trash_inode(io, dir);
    AUTO(dict) xattrs = dict_new();
    const struct dict_value *value;
    const char *key;
    int ret = inode && xattrs ? trash_drop_acls(io, dir) : -ENOMEM;

    for (uint32_t i = 0; ret == 0 && (key = dict_at(saved, i, &value)); i++)
        if (value->data && strncmp(key, TRASH_SAVED_PREFIX, prefix) == 0)
            ret = dict_set_bytes(xattrs, key + prefix, value->data, value->bytes);
    if (ret < 0 || dict_count(xattrs) == 0)
        return ret;
    return trash_call(io, FOP_SETXATTR, &(struct setxattr_args){ .inode = inode, .dict = xattrs },
                      NULL);
}

static int directory_finish(const struct trash_io *io, const struct directory *dir)
{
    const int32_t valid = VALID_UID | VALID_GID | VALID_MODE | VALID_ATIME | VALID_MTIME;
    AUTO(dict) saved = NULL;
    struct trash_record record;
    int ret = trash_getxattr(io, &dir->record.gfid, "", &saved) ?: trash_record_get(saved, &record);

    record.stat.gfid = dir->gfid;
    ret = ret ?: xattrs_restore(io, &dir->gfid, saved);
    ret = ret ?: trash_setattr(io, &record.stat, valid);
    return ret ?: trash_erase(io, &dir->record.parent, dir->record.name, false);
}

static void directory_fini(void *dir)
{
    free(((struct directory *)dir)->record.name);
}

/* --- entries ---------------------------------------------------------------------------------- */

static int link_restore(const struct trash_io *io, const struct trash_entry *entry,
                        const gfid_t *dir, const char *name)
{
    AUTO(dict) xattrs = NULL;
    struct trash_record record;
    struct iatt stat;
    int ret = trash_getxattr(io, &entry->gfid, TRASH_RECORD_XATTR, &xattrs);

    ret = ret ?: trash_record_get(xattrs, &record);
    ret = ret ?: trash_lookup(io, &record.stat.gfid, "", &stat);
    if (ret != 0 || stat.nlink == 0)
        return ret == 0 || ret == -ESTALE ? -ENOENT : ret;
    ret = trash_link(io, &record.stat.gfid, dir, name);
    if (ret == -EEXIST && trash_lookup(io, dir, name, &stat) == 0 &&
        gfid_equal(&stat.gfid, &record.stat.gfid))
        ret = 0;
    return ret ?: trash_erase(io, &entry->parent, entry->name, false);
}

/* A rename that a power cut has interrupted can leave both names. The file is then back already. */
static int file_restore(const struct trash_io *io, const struct trash_entry *entry,
                        const gfid_t *dir, const char *name)
{
    const int ret = trash_move(io, &entry->parent, entry->name, dir, name, NULL);
    struct iatt stat;

    if (ret != -EEXIST || trash_lookup(io, dir, name, &stat) < 0 ||
        !gfid_equal(&stat.gfid, &entry->gfid) || stat.nlink < 2)
        return ret;
    return trash_erase(io, &entry->parent, entry->name, false);
}

/* Whether it was gone before the removal of the nearest directory above it began. */
static bool predates_removal(const struct restore *restore, const struct trash_entry *entry)
{
    const char *path = entry->path;

    for (const char *slash = strrchr(path, '/'); slash && slash > path;
         slash = memrchr(path, '/', (size_t)(slash - path))) {
        const struct iatt_time *began = map_get(&restore->removals, path, (size_t)(slash - path));
        if (began)
            return iatt_time_compare(entry->latest, *began) < 0;
    }
    return false;
}

/* Whether the trash still has a file of the removal that this record belongs to. */
static bool removal_has_files(const struct trash_scan *scan, const struct trash_entry *record)
{
    const struct trash_entry *end = scan->entries + scan->count;
    const size_t bytes = strlen(record->path);

    for (const struct trash_entry *at = record;
         at < end && strncmp(at->path, record->path, bytes) == 0; at++)
        if (at->path[bytes] == '/' && at->kind != TRASH_DIRECTORY &&
            iatt_time_compare(at->latest, record->series_began) >= 0)
            return true;
    return false;
}

/* A record stays in the trash if another directory has its name. It must not hold earlier deletions
 * back for ever. */
static int removal_note(struct restore *restore, const struct trash_entry *entry, bool is_used)
{
    if (!entry->series_began.sec || (!is_used && !removal_has_files(restore->scan, entry)))
        return 0;
    struct iatt_time *began = map_put(&restore->removals, entry->path, strlen(entry->path));
    if (!began)
        return -ENOMEM;
    *began = entry->series_began;
    return 0;
}

/* SQLite commits by deleting its journal. Beside its database, it would undo that transaction. */
static int journal_check(const struct restore *restore, const struct trash_entry *entry,
                         const gfid_t *dir, const char *name)
{
    const char *suffix = strrchr(name, '-');
    char database[NAME_MAX + 1];
    struct iatt stat;

    if (!suffix || suffix == name || strcmp(suffix, SQLITE_JOURNAL) != 0 || entry->size == 0 ||
        entry->time.sec - COMMIT_MAX_S > entry->written.sec ||
        strcmp(entry->path, restore->job->path) == 0)
        return 0;
    snprintf(database, sizeof(database), "%.*s", (int)(suffix - name), name);
    const int ret = trash_lookup(restore->io, dir, database, &stat);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    return S_ISREG(stat.mode) ? LEFT_OUT : 0;
}

static int entry_restore(struct restore *restore, const struct trash_entry *entry)
{
    const struct trash_job *job = restore->job;
    char *text;
    gfid_t dir;

    if (predates_removal(restore, entry))
        return LEFT_OUT;
    if (asprintf(&text, "%s%s", job->destination ?: job->path, entry->path + strlen(job->path)) < 0)
        return -ENOMEM;
    AUTO_FREE char *path = text;
    if (entry->kind == TRASH_DIRECTORY) {
        const int got = directory_get(restore, path, strlen(path), entry, &dir);
        const struct directory *made = map_get(&restore->directories, path, strlen(path));
        return removal_note(restore, entry, got < 0 || (made && made->record.name)) ?: got;
    }
    const char *slash = strrchr(path, '/');
    const int ret = slash ? directory_get(restore, path, (size_t)(slash - path), NULL, &dir)
                          : -EEXIST;
    if (ret != 0)
        return ret;
    if (entry->kind == TRASH_LINK)
        return link_restore(restore->io, entry, &dir, slash + 1);
    return journal_check(restore, entry, &dir, slash + 1)
               ?: file_restore(restore->io, entry, &dir, slash + 1);
}

int trash_restore(struct trash_job *job, const struct trash_scan *scan)
{
    struct restore restore = { job, &job->keeper->io, scan, map_of(sizeof(struct directory)),
                               map_of(sizeof(struct iatt_time)) };
    struct trash_pacing pacing = { .job = &job->claim.job };
    const char *previous = "";
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < scan->count; i++) {
        const struct trash_entry *entry = &scan->entries[i];
        if (!trash_job_covers(job, entry) || entry->kind == TRASH_DAMAGED ||
            strcmp(entry->path, previous) == 0)
            continue;
        previous = entry->path;
        job_progress(&job->claim.job, i, scan->count);
        const int result = entry_restore(&restore, entry);
        if (result == LEFT_OUT)
            job->earlier++;
        else if (result < 0 || entry->kind != TRASH_DIRECTORY)
            trash_job_note(job, entry, result);
        (void)trash_pace(job->keeper, &pacing); /* when space gets short, it hurries on */
        ret = result == -ENOTCONN ? result : trash_scan_step(scan);
    }
    for (struct directory *dir; ret == 0 && (dir = map_last(&restore.directories));) {
        if (dir->record.name)
            trash_job_note(job, &dir->record, directory_finish(restore.io, dir));
        directory_fini(dir);
        map_remove(&restore.directories, dir);
        ret = trash_scan_step(scan);
    }
    map_clear(&restore.directories, directory_fini);
    map_clear(&restore.removals, NULL);
    return ret;
}
