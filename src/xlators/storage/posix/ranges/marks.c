/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Begins, checks and ends a file's record as its marks change. */
#include <endian.h>
#include <xxhash.h>

#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/standing.h"
#include "xlators/storage/posix/ranges/table.h"

enum {
    VERSIONS_PER_CUT = 3 /* a brick that drops out is at most two versions behind */
};

/* Without the flag that a reboot adds to a dirty mark, which a region map must outlast. */
static uint32_t data_counter(const uint8_t *value, bool is_dirty_mark)
{
    uint32_t counter;

    memcpy(&counter, value, sizeof(counter));
    counter = be32toh(counter);
    return is_dirty_mark && counter % DIRTY_INTERRUPTED ? counter & ~(uint32_t)DIRTY_INTERRUPTED
                                                        : counter;
}

static struct mark_change first_words(const uint8_t *before, const uint8_t *after)
{
    uint64_t words[2];

    memcpy(&words[0], before, sizeof(words[0]));
    memcpy(&words[1], after, sizeof(words[1]));
    return (struct mark_change){ true, be64toh(words[0]), be64toh(words[1]) };
}

void ranges_see_mark(struct marks_seen *seen, const char *key, const uint8_t *before,
                     const uint8_t *after, size_t bytes)
{
    if (bytes >= sizeof(uint64_t) && strcmp(key, FRAGMENT_VERSION_XATTR) == 0)
        seen->version = first_words(before, after);
    if (bytes >= sizeof(uint64_t) && strcmp(key, FRAGMENT_DIRTY_XATTR) == 0)
        seen->dirty = first_words(before, after);
    if (bytes < sizeof(uint32_t) || strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0)
        return;
    const uint64_t weight = XXH3_64bits(key, strlen(key)) | 1;
    const bool is_dirty_mark = strcmp(key, MARKS_DIRTY_XATTR) == 0;
    seen->replica.is_named |= is_dirty_mark;
    seen->replica.before += weight * data_counter(before, is_dirty_mark);
    seen->replica.after += weight * data_counter(after, is_dirty_mark);
}

static int64_t request_of(const struct marked_file *file)
{
    int64_t request;

    return dict_get_int(file->xdata, RANGES_KEY, &request) == 0 ? request : 0;
}

static bool is_large(const struct marked_file *file)
{
    return file->before && S_ISREG(file->stat->mode) && file->stat->size > RANGES_SMALL_FILE;
}

/* NULL if the file is to have no record. Writes through a lent descriptor would not be seen. */
static struct ranges_entry *record_begin_locked(struct posix *posix, const struct marked_file *file)
{
    const gfid_t *gfid = &file->node->inode->gfid;

    ranges_remove_locked(posix->ranges, ranges_find_locked(posix->ranges, gfid));
    if (!is_large(file) || file->node->write_leases || !posix->is_sole)
        return NULL;
    struct ranges_entry *entry = ranges_add_locked(posix->ranges, gfid);
    if (entry) {
        entry->record.floor = file->stat->size;
        entry->record.mtime_s = file->stat->mtime.sec;
    }
    return entry;
}

/* A request with RANGES_KEY names all the marks, so its digest is complete. Returns whether a
 * record has begun. */
static bool replica_follow_locked(struct posix *posix, const struct marked_file *file,
                                  struct ranges_entry *entry)
{
    const struct mark_change *marks = &file->seen->replica;
    const int64_t request = marks->is_named ? request_of(file) : 0;
    const bool begins = request == RANGES_BEGIN && !marks->before && marks->after;

    if (begins)
        entry = record_begin_locked(posix, file);
    if (!entry || (!request && marks->before == marks->after))
        return false;
    if (request && marks->after && marks->before == entry->marks)
        entry->marks = marks->after;
    else
        ranges_forget_locked(posix->ranges, entry);
    return begins;
}

/* Versions that find no room are left out. */
static void version_add(struct range_record *record, uint64_t version)
{
    struct version_run *last = record->run_count ? &record->runs[record->run_count - 1] : NULL;

    if (last && last->last + 1 == version)
        last->last = version;
    else if (record->run_count < RANGES_VERSION_RUNS_MAX)
        record->runs[record->run_count++] = (struct version_run){ version, version };
}

static void versions_drop_before(struct range_record *record, uint64_t version)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < record->run_count; i++) {
        const struct version_run run = record->runs[i];
        if (run.last >= version)
            record->runs[kept++] = (struct version_run){ MAX(run.first, version), run.last };
    }
    record->run_count = kept;
}

/* A burst with frequent syncs never ends, so its record is cut every few versions. The changes that
 * go take their versions with them. */
static void version_advance_locked(struct ranges *ranges, struct ranges_entry *entry,
                                   uint64_t version)
{
    entry->is_in_step &= version > entry->marks && version - entry->marks < VERSION_JUMP_MIN;
    entry->marks = version;
    version_add(&entry->record, version);
    if (!entry->is_in_step || version - entry->cut_id < VERSIONS_PER_CUT)
        return;
    versions_drop_before(&entry->record, entry->cut_id);
    ranges_cut_locked(ranges, entry, (struct ranges_cut){ version, entry->cut_id },
                      entry->record.floor);
}

static void fragment_follow_locked(struct posix *posix, const struct marked_file *file,
                                   struct ranges_entry *entry)
{
    const struct mark_change *version = &file->seen->version, *dirty = &file->seen->dirty;

    if (version->is_named && version->before == version->after && !dirty->before && dirty->after) {
        entry = record_begin_locked(posix, file);
        if (!entry)
            return;
        entry->marks = version->before;
        entry->is_in_step = true;
        version_add(&entry->record, version->before);
    }
    if (!entry)
        return;
    if ((dirty->is_named && !dirty->after) ||
        (version->is_named &&
         (version->before != entry->marks || (version->after & VERSION_HEALING))))
        ranges_forget_locked(posix->ranges, entry);
    else if (version->before != version->after)
        version_advance_locked(posix->ranges, entry, version->after);
}

static void block_locked(struct ranges *ranges, const gfid_t *gfid)
{
    ranges_remove_locked(ranges, ranges_find_locked(ranges, gfid));
    struct ranges_entry *entry = ranges_add_locked(ranges, gfid);
    if (entry)
        entry->is_blocked = true;
}

/* The first look at a record from before the restart. Returns the entry if it stays. */
static struct ranges_entry *saved_check_locked(struct ranges *ranges, struct ranges_entry *entry,
                                               const struct stat *before)
{
    if (!entry || !entry->saved_ctime_ns || !before)
        return entry;
    if (timespec_to_ns(before->st_ctim) > entry->saved_ctime_ns) {
        ranges_forget_locked(ranges, entry);
        return NULL;
    }
    entry->saved_ctime_ns = 0;
    return entry;
}

static enum record_event event_of(const struct marked_file *file)
{
    const struct mark_change *marks = &file->seen->replica;
    const int64_t request = request_of(file);

    if (request == RANGES_FORGET_ALL)
        return RECORD_ALL_ENDED;
    if (request == RANGES_FORGET || request == RANGES_BLOCK || file->node->has_lost_pages)
        return RECORD_ENDED;
    if (request && marks->is_named)
        return RECORD_EXPLAINED;
    return marks->before == marks->after ? RECORD_UNTOUCHED : RECORD_ENDED;
}

enum record_event ranges_follow_marks(struct posix *posix, const struct marked_file *file)
{
    enum record_event event = event_of(file);
    struct ranges *ranges = posix->ranges;
    const gfid_t *gfid = &file->node->inode->gfid;
    const int64_t request = request_of(file);

    if (ranges->count == 0 && !is_large(file) && request != RANGES_BLOCK)
        return event;
    HOLD(&ranges->mutex);
    struct ranges_entry *entry = ranges_find_locked(ranges, gfid);
    if (request == RANGES_FORGET_ALL) {
        ranges_forget_all_locked(ranges);
    } else if (request == RANGES_FORGET) {
        ranges_remove_locked(ranges, entry);
    } else if (request == RANGES_BLOCK) {
        block_locked(ranges, gfid);
    } else if (!entry || !entry->is_blocked) {
        const bool had_entry = entry;
        entry = saved_check_locked(ranges, entry, file->before);
        if (had_entry && !entry)
            event = RECORD_ENDED;
        if (file->seen->version.is_named || file->seen->dirty.is_named)
            fragment_follow_locked(posix, file, entry);
        else if (replica_follow_locked(posix, file, entry) && event == RECORD_EXPLAINED)
            event = RECORD_BEGUN;
    }
    return event;
}

static void record_write_with_reads(struct writer *w, const struct ranges_entry *entry)
{
    RANGE_RECORD record = { .floor = entry->record.floor, .mtime_s = entry->record.mtime_s };

    range_map_merge(&record.map, &entry->record.map, RANGE_SLOTS_MAX);
    range_map_merge(&record.map, &entry->read, RANGE_SLOTS_MAX);
    range_record_write(w, &record);
}

int ranges_answer(struct posix *posix, const struct marked_file *file, struct dict *reply)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    struct ranges *ranges = posix->ranges;
    const int64_t request = request_of(file);

    if ((request != RANGES_GET && request != RANGES_GET_READ) || !file->before ||
        !(file->seen->replica.is_named || file->seen->version.is_named))
        return 0;
    if (file->node->has_lost_pages)
        return dict_set_int(reply, RANGES_DAMAGED_KEY, 1);
    HOLD(&ranges->mutex);
    struct ranges_entry *entry = ranges_find_locked(ranges, &file->node->inode->gfid);
    if (!entry || entry->is_blocked || entry->saved_ctime_ns)
        return 0;
    ranges_join_locked(ranges, entry);
    if (request == RANGES_GET_READ)
        record_write_with_reads(&w, entry);
    else
        range_record_write(&w, &entry->record);
    return writer_ok(&w) ? dict_set_bytes(reply, RANGES_KEY, w.data, (uint32_t)w.used) : -ENOMEM;
}
