/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the records across a clean restart. */
#include "brick/handover.h"
#include "xlators/features/index/names/records.h"

#define FILE_NAME HANDOVER_PREFIX "names"

enum {
    FORMAT = 1
};

static void start_write(struct writer *w, const struct record_start *start, bool is_trusted)
{
    writer_u32(w, start->is_known && is_trusted);
    writer_u64(w, start->version);
    writer_u64(w, start->offset);
}

static bool start_read(struct reader *r, struct record_start *start)
{
    uint32_t is_known;

    if (reader_u32(r, &is_known) < 0 || reader_u64(r, &start->version) < 0 ||
        reader_u64(r, &start->offset) < 0)
        return false;
    start->is_known = is_known == 1;
    return true;
}

void records_encode(struct name_records *records, struct writer *w)
{
    HOLD(&records->mutex);
    const struct name_record *record;

    writer_u32(w, FORMAT);
    map_each(&records->by_gfid, record) {
        const gfid_t *directory = map_key(&records->by_gfid, record);
        writer_gfid(w, directory);
        writer_u64(w, record->marks);
        start_write(w, &record->clean, !record_is_foreign(records, directory));
        start_write(w, &record->burst, true);
        writer_opaque(w, record->log.data, (uint32_t)record->log.used);
    }
}

static bool log_is_valid(struct reader log)
{
    struct name_change change;
    int ret;

    while ((ret = name_change_read(&log, &change)) > 0)
        ;
    return ret == 0;
}

static int record_decode(struct name_records *records, struct reader *r)
{
    struct record_start clean, burst;
    gfid_t directory;
    uint64_t marks;
    uint32_t bytes;
    uint8_t *log;

    if (reader_gfid(r, &directory) < 0 || reader_u64(r, &marks) < 0 || !start_read(r, &clean) ||
        !start_read(r, &burst) || reader_opaque(r, NAMES_LOG_BYTES_MAX, &log, &bytes) < 0 ||
        clean.offset > bytes || burst.offset > bytes || !log_is_valid(reader_of(log, bytes)))
        return -EBADMSG;
    struct name_record *record = record_begin(records, &directory);
    if (!record)
        return -ENOMEM;
    record->marks = marks;
    record->clean = clean;
    record->burst = burst;
    record_append(records, record, log, bytes);
    return 0;
}

int records_decode(struct name_records *records, struct reader *r)
{
    HOLD(&records->mutex);
    uint32_t format;

    int ret = reader_u32(r, &format) < 0 || format != FORMAT ? -EBADMSG : 0;
    while (ret == 0 && reader_left(r) > 0)
        ret = record_decode(records, r);
    return ret;
}

int records_load(struct name_records *records, int root)
{
    AUTO_FREE uint8_t *data = NULL;
    size_t bytes;

    const int ret = handover_take(root, FILE_NAME, &data, &bytes);
    if (ret < 0 || !data)
        return ret;
    struct reader r = reader_of(data, bytes);
    (void)records_decode(records, &r); /* a record that is missing costs a full comparison */
    return 0;
}

int records_save(struct name_records *records, int root)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };

    records_encode(records, &w);
    return writer_ok(&w) ? handover_put(root, FILE_NAME, w.data, w.used) : -ENOMEM;
}
