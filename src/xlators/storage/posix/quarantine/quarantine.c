/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The quarantine's directory and its bounds. An entry is one file without a handle, which enters
 * by one rename, so a crash leaves it either in the volume or here. The list in memory is only an
 * index, which is read from the directory at first use. */
#include "xlators/storage/posix/quarantine/quarantine.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "brick/dir_reader.h"
#include "brick/sums_format.h"
#include "core/env_fs.h"
#include "fop/keys.h"
#include "graph/brick_age.h"
#include "xlators/storage/posix/snapshot/capture_inode.h"

enum {
    ENTRIES_MAX = 500000,
    ENTRY_BYTES_MIN = 4096,
    MARGIN_PERCENT = 2 /* of blocks and of inodes stay free, beyond storage.reserve */
};
static const char dir_name[] = QUARANTINE_DIR_NAME;

struct quarantine *quarantine_new(void)
{
    struct quarantine *quarantine = calloc(1, sizeof(*quarantine));

    if (!quarantine)
        return NULL;
    pthread_mutex_init(&quarantine->mutex, NULL);
    TAILQ_INIT(&quarantine->entries);
    quarantine->dir = -1;
    return quarantine;
}

static void entry_forget(struct quarantine *quarantine, struct quarantine_entry *entry)
{
    TAILQ_REMOVE(&quarantine->entries, entry, link);
    quarantine->count--;
    quarantine->bytes -= entry->bytes;
    free(entry);
}

static void index_clear(struct quarantine *quarantine)
{
    while (!TAILQ_EMPTY(&quarantine->entries))
        entry_forget(quarantine, TAILQ_FIRST(&quarantine->entries));
    if (quarantine->dir >= 0)
        env_close(quarantine->dir);
    quarantine->dir = -1;
}

void quarantine_free(struct quarantine *quarantine)
{
    if (quarantine)
        index_clear(quarantine);
    free(quarantine);
}

static uint64_t bytes_of(const struct stat *st)
{
    return MAX((uint64_t)st->st_blocks * 512, (uint64_t)ENTRY_BYTES_MIN);
}

static void entry_append(struct quarantine *quarantine, struct quarantine_entry *entry)
{
    TAILQ_INSERT_TAIL(&quarantine->entries, entry, link);
    quarantine->count++;
    quarantine->bytes += entry->bytes;
    quarantine->last_id = entry->name.id;
}

/* When it was kept, corrected for downtime and steps of the clock. */
static int64_t kept_s(struct posix *posix, const struct quarantine_entry *entry)
{
    return brick_age_correct(posix->xl, (int64_t)(entry->name.id / NS_PER_S));
}

/* --- reading the directory -------------------------------------------------------------------- */

static int entry_load(struct posix *posix, const char *text)
{
    struct quarantine_name name;
    struct stat st;

    if (quarantine_name_parse(text, &name) < 0 ||
        env_fstatat(posix->quarantine->dir, text, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return 0;
    struct quarantine_entry *entry = malloc(sizeof(*entry));
    if (!entry)
        return -ENOMEM;
    *entry = (struct quarantine_entry){ .name = name, .bytes = bytes_of(&st) };
    entry_append(posix->quarantine, entry);
    return 0;
}

struct dated_entry {
    struct quarantine_entry *entry;
    int64_t kept_s;
};

static int by_age(const void *left, const void *right)
{
    const struct dated_entry *a = left, *b = right;
    const uint64_t first = a->entry->name.id, second = b->entry->name.id;

    return (a->kept_s > b->kept_s) - (a->kept_s < b->kept_s) ?: (first > second) - (first < second);
}

static int index_sort(struct posix *posix)
{
    struct quarantine *quarantine = posix->quarantine;
    AUTO_FREE struct dated_entry *all = calloc(quarantine->count + 1, sizeof(*all));
    struct quarantine_entry *entry;
    size_t count = 0;

    if (!all)
        return -ENOMEM;
    TAILQ_FOREACH(entry, &quarantine->entries, link)
    all[count++] = (struct dated_entry){ entry, kept_s(posix, entry) };
    qsort(all, count, sizeof(*all), by_age);
    TAILQ_INIT(&quarantine->entries);
    for (size_t i = 0; i < count; i++)
        TAILQ_INSERT_TAIL(&quarantine->entries, all[i].entry, link);
    return 0;
}

static int index_load(struct posix *posix)
{
    const int dir = env_openat(posix->mortar_fd, dir_name,
                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    struct dir_reader reader = { .fd = dir };

    if (dir < 0)
        return dir == -ENOENT ? 0 : dir;
    posix->quarantine->dir = dir;
    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));)
        if (entry_load(posix, entry->d_name) < 0)
            return -ENOMEM;
    return reader.error ?: index_sort(posix);
}

static void index_ensure(struct posix *posix)
{
    struct quarantine *quarantine = posix->quarantine;

    if (quarantine->is_loaded)
        return;
    index_clear(quarantine);
    quarantine->is_loaded = index_load(posix) == 0;
    if (!quarantine->is_loaded) /* the next use tries again */
        index_clear(quarantine);
}

struct quarantine *quarantine_lock(struct posix *posix)
{
    pthread_mutex_lock(&posix->quarantine->mutex);
    index_ensure(posix);
    return posix->quarantine;
}

void quarantine_unlock(struct quarantine **quarantine)
{
    pthread_mutex_unlock(&(*quarantine)->mutex);
}

/* --- bounds ----------------------------------------------------------------------------------- */

struct space {
    uint64_t limit_bytes; /* of the quarantine */
    int64_t spare_bytes;  /* free beyond reserve and margin; negative: missing */
    int64_t spare_inodes;
    int64_t margin_bytes;
};

static uint64_t amount_bytes(const struct option_amount *amount, uint64_t disk_bytes)
{
    return amount->is_percent ? (uint64_t)((double)disk_bytes * amount->percent / 100)
                              : amount->bytes;
}

static int space_read(struct posix *posix, struct space *ret_space)
{
    struct statvfs vfs;
    int ret = env_fstatvfs(posix->root_fd, &vfs);
    if (ret < 0)
        return ret;

    uint64_t disk_bytes = (uint64_t)vfs.f_blocks * vfs.f_bsize;
    HOLD(&posix->mutex);
    uint64_t kept_bytes = MIN(amount_bytes(&posix->reserve, disk_bytes), disk_bytes) +
                          disk_bytes / 100 * MARGIN_PERCENT;
    *ret_space = (struct space){
        .limit_bytes = amount_bytes(&posix->quarantine_size, disk_bytes),
        .spare_bytes = (int64_t)(vfs.f_bavail * vfs.f_bsize) - (int64_t)kept_bytes,
        .margin_bytes = (int64_t)(disk_bytes / 100 * MARGIN_PERCENT),
        .spare_inodes = (int64_t)vfs.f_ffree - (int64_t)(vfs.f_files / 100 * MARGIN_PERCENT),
    };
    return 0;
}

void quarantine_drop_locked(struct quarantine *quarantine, struct quarantine_entry *entry)
{
    char text[QUARANTINE_NAME_SIZE], sums[SUMS_PATH_SIZE];

    assert(quarantine->dir >= 0);
    quarantine_name_format(&entry->name, text);
    snprintf(sums, sizeof(sums), "%s" SUMS_KEPT_SUFFIX, text);
    best_effort(env_unlinkat(quarantine->dir, sums, 0)); /* most entries have none */
    best_effort(env_unlinkat(quarantine->dir, text, 0)); /* the next start finds what stays */
    entry_forget(quarantine, entry);
}

/* File systems free blocks in the background, so what is dropped is counted, not measured. */
static bool trim_locked(struct posix *posix, uint64_t wanted_bytes)
{
    struct quarantine *quarantine = posix->quarantine;
    const int64_t now_s = env_wallclock().tv_sec;
    const uint64_t count = quarantine->count;
    struct quarantine_entry *oldest;
    struct space space;

    if (count == 0 || space_read(posix, &space) < 0)
        return false;
    while ((oldest = TAILQ_FIRST(&quarantine->entries))) {
        bool is_expired = now_s - kept_s(posix, oldest) > posix->quarantine_s;
        if (!is_expired && quarantine->bytes <= space.limit_bytes &&
            quarantine->count <= ENTRIES_MAX && space.spare_bytes >= (int64_t)wanted_bytes &&
            space.spare_inodes >= 0)
            break;
        space.spare_bytes += (int64_t)oldest->bytes;
        space.spare_inodes++;
        quarantine_drop_locked(quarantine, oldest);
    }
    quarantine->unchecked_bytes = space.spare_bytes + space.margin_bytes / 2;
    return quarantine->count < count;
}

bool quarantine_trim(struct posix *posix, uint64_t wanted_bytes)
{
    QUARANTINE_HELD quarantine = quarantine_lock(posix);

    assert(wanted_bytes <= INT64_MAX);
    return quarantine->is_loaded && trim_locked(posix, wanted_bytes);
}

struct room_request {
    struct posix *posix;
    uint64_t wanted_bytes;
    bool is_freed;
};

static void make_room_hop(void *arg)
{
    struct room_request *request = arg;

    request->is_freed = quarantine_trim(request->posix, request->wanted_bytes);
}

bool quarantine_make_room(struct posix *posix, uint64_t wanted_bytes)
{
    struct room_request request = { .posix = posix, .wanted_bytes = wanted_bytes };

    if (posix->quarantine->bytes > 0)
        hop(pool_default(), make_room_hop, &request);
    return request.is_freed;
}

void quarantine_before_write(struct posix *posix, uint64_t bytes)
{
    struct quarantine *quarantine = posix->quarantine;

    if (quarantine->bytes > 0 &&
        atomic_fetch_sub(&quarantine->unchecked_bytes, (int64_t)bytes) < (int64_t)bytes)
        (void)quarantine_make_room(posix, bytes); /* the write finds out */
}

/* --- adding ----------------------------------------------------------------------------------- */

bool quarantine_fits(struct posix *posix, const struct stat *st, bool is_new)
{
    struct space space;

    if (space_read(posix, &space) < 0 || bytes_of(st) > space.limit_bytes)
        return false;
    return space.spare_bytes + (int64_t)posix->quarantine->bytes >=
           (is_new ? (int64_t)bytes_of(st) : 0);
}

static int directory_make(struct posix *posix)
{
    struct quarantine *quarantine = posix->quarantine;

    if (quarantine->dir >= 0)
        return 0;
    int ret = env_mkdirat(posix->mortar_fd, dir_name, 0700);
    if (ret < 0 && ret != -EEXIST)
        return ret;
    quarantine->is_loaded = false;
    index_ensure(posix);
    return quarantine->dir >= 0 ? 0 : -EIO;
}

/* An ID is also a stamp, so it follows a clock that is set back. */
static uint64_t id_next(const struct quarantine *quarantine)
{
    const uint64_t now_ns = wallclock_ns(), last_id = quarantine->last_id;

    return now_ns <= last_id && last_id - now_ns < NS_PER_S ? last_id + 1 : now_ns;
}

int quarantine_add(struct posix *posix, int dir, const char *name, enum quarantine_reason reason,
                   const struct stat *st, const struct stat *original)
{
    QUARANTINE_HELD quarantine = quarantine_lock(posix);
    AUTO_FREE struct quarantine_entry *entry = malloc(sizeof(*entry));
    char text[QUARANTINE_NAME_SIZE];
    int ret = entry ? directory_make(posix) : -ENOMEM;
    if (ret < 0)
        return ret;

    assert(!S_ISDIR(st->st_mode));
    brick_age_keep(posix->xl);
    ageing_save(posix);
    *entry = (struct quarantine_entry){
        .name = { .id = id_next(quarantine), .reason = reason },
        .bytes = bytes_of(st),
    };
    quarantine_name_format(&entry->name, text);
    ret = env_rename_noreplace(dir, name, quarantine->dir, text);
    if (ret < 0)
        return ret;
    if (S_ISREG(st->st_mode)) /* without them it is restored unchecked */
        best_effort(kept_sums_copy(posix->root_fd, original, quarantine->dir, text));
    entry_append(quarantine, TAKE(entry));
    trim_locked(posix, 0);
    return 0;
}
