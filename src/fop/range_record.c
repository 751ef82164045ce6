/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/range_record.h"

enum {
    FORMAT = 1
};

void range_record_fini(struct range_record *record)
{
    range_map_clear(&record->map);
}

bool range_record_has_version(const struct range_record *record, uint64_t version)
{
    for (uint32_t i = 0; i < record->run_count; i++)
        if (record->runs[i].first <= version && version <= record->runs[i].last)
            return true;
    return false;
}

void range_record_write(struct writer *w, const struct range_record *record)
{
    writer_u32(w, FORMAT);
    writer_u64(w, record->floor);
    writer_u64(w, (uint64_t)record->mtime_s);
    writer_u32(w, record->run_count);
    for (uint32_t i = 0; i < record->run_count; i++) {
        writer_u64(w, record->runs[i].first);
        writer_u64(w, record->runs[i].last);
    }
    range_map_write(w, &record->map);
}

int range_record_read(struct reader *r, struct range_record *record)
{
    uint32_t format, run_count;

    if (reader_u32(r, &format) < 0 || format != FORMAT || reader_u64(r, &record->floor) < 0 ||
        record->floor <= RANGES_SMALL_FILE || reader_i64(r, &record->mtime_s) < 0 ||
        reader_u32(r, &run_count) < 0 || run_count > RANGES_VERSION_RUNS_MAX)
        return -EBADMSG;
    for (uint32_t i = 0; i < run_count; i++)
        if (reader_u64(r, &record->runs[i].first) < 0 || reader_u64(r, &record->runs[i].last) < 0)
            return -EBADMSG;
    record->run_count = run_count;
    return range_map_read(r, &record->map);
}

int range_record_get(const struct dict *xdata, struct range_record *record)
{
    const struct dict_value *value = dict_get(xdata, RANGES_KEY);

    if (dict_get(xdata, RANGES_DAMAGED_KEY))
        return -EIO;
    if (!value || value->type != DICT_PTR)
        return -ENODATA;
    struct reader r = reader_of((void *)(uintptr_t)value->data, value->bytes);
    return range_record_read(&r, record) ?: reader_left(&r) ? -EBADMSG : 0;
}
