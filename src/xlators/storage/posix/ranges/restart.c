/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Carries the records over a clean restart. Other software that serves the brick removes the file.
 * Whatever else changes a file meanwhile shows in its ctime, at the record's first use. */
#include "brick/handover.h"
#include "xlators/storage/posix/ranges/table.h"

#define RANGES_FILE HANDOVER_PREFIX "ranges"

static void entry_write(struct writer *w, const struct ranges_entry *entry, uint64_t now_ns)
{
    writer_gfid(w, &entry->gfid);
    writer_u32(w, entry->is_blocked);
    if (entry->is_blocked)
        return;
    writer_u64(w, entry->marks);
    writer_u64(w, entry->saved_ctime_ns ?: now_ns);
    range_record_write(w, &entry->record);
}

static int entry_read_locked(struct reader *r, struct ranges *ranges)
{
    uint32_t is_blocked;
    gfid_t gfid;

    if (reader_gfid(r, &gfid) < 0 || reader_u32(r, &is_blocked) < 0 || is_blocked > 1 ||
        ranges_find_locked(ranges, &gfid))
        return -EBADMSG;
    struct ranges_entry *entry = ranges_add_locked(ranges, &gfid);
    if (!entry)
        return -ENOMEM;
    entry->is_blocked = is_blocked;
    if (is_blocked)
        return 0;
    if (reader_u64(r, &entry->marks) < 0 || reader_u64(r, &entry->saved_ctime_ns) < 0 ||
        entry->saved_ctime_ns == 0)
        return -EBADMSG;
    range_map_add(&entry->read, 0, RANGE_END, RANGE_SLOTS_MIN); /* the reads were not saved */
    const int ret = range_record_read(r, &entry->record);
    ranges_recount_locked(ranges, entry);
    return ret;
}

void ranges_encode(struct ranges *ranges, uint64_t now_ns, struct writer *w)
{
    HOLD(&ranges->mutex);

    for (struct ranges_entry *entry = TAILQ_FIRST(&ranges->by_age); entry;
         entry = TAILQ_NEXT(entry, age_link)) {
        ranges_join_locked(ranges, entry);
        entry_write(w, entry, now_ns);
    }
}

int ranges_decode(struct ranges *ranges, struct reader *r)
{
    int ret = 0;

    HOLD(&ranges->mutex);
    while (ret == 0 && reader_left(r) > 0)
        ret = entry_read_locked(r, ranges);
    if (ret < 0)
        ranges_forget_all_locked(ranges);
    return ret;
}

/* The time by the clock that gives files their ctime. */
static int file_system_now(const struct posix *posix, uint64_t *ret_ns)
{
    struct stat st = { 0 };
    const int ret = env_utimensat(posix->unlink_fd, NULL, NULL, 0)
                        ?: env_fstat(posix->unlink_fd, &st);

    *ret_ns = timespec_to_ns(st.st_ctim);
    return ret;
}

void ranges_save(struct posix *posix)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    uint64_t now_ns;

    if (!posix->is_sole || posix->is_down || posix->ranges->count == 0)
        return;
    int ret = file_system_now(posix, &now_ns);
    if (ret == 0) {
        ranges_encode(posix->ranges, now_ns, &w);
        ret = writer_ok(&w) ? handover_put(posix->root_fd, RANGES_FILE, w.data, w.used) : -ENOMEM;
    }
    if (ret < 0)
        log_warn(posix->xl, ret,
                 "cannot save the changed ranges: self-heal will compare whole files");
}

void ranges_load(struct posix *posix)
{
    AUTO_FREE uint8_t *data = NULL;
    size_t bytes = 0;

    int ret = handover_take(posix->root_fd, RANGES_FILE, &data, &bytes);
    if (ret == 0 && data && posix->is_sole) {
        struct reader r = reader_of(data, bytes);
        ret = ranges_decode(posix->ranges, &r);
    }
    if (ret < 0)
        log_warn(posix->xl, ret,
                 "cannot load the changed ranges: self-heal will compare whole files");
}
