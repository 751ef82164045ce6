/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Journal records and cursors are either refused, or the same when written and read again. */
#include "fop/journal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void records_try(struct reader r)
{
    struct journal_record record, again;

    while (journal_record_decode(&r, &record) == 0) {
        struct writer w = { 0 };
        extents_sort(&record.extents);
        journal_record_encode(&w, &record);
        struct reader written = reader_of(w.data, w.used);
        assert(journal_record_decode(&written, &again) == 0 && reader_left(&written) == 0);
        assert(again.kind == record.kind && gfid_equal(&again.gfid, &record.gfid));
        assert(again.extents.is_all || again.extents.count == record.extents.count);
        assert(!record.name || (strcmp(again.name, record.name) == 0 && !strchr(again.name, '/')));
        extents_clear(&record.extents);
        extents_clear(&again.extents);
        writer_fini(&w);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *copy = calloc(1, size + 1);
    char text[JOURNAL_CURSOR_TEXT_SIZE];
    struct journal_cursor cursor;
    struct journal_bequest bequest;
    struct reader r = reader_of(copy, size), records;
    uint64_t time_ns;

    if (!copy || size == 0)
        return 0;
    memcpy(copy, data, size);
    if (journal_cursor_parse(copy, &cursor) == 0)
        assert(strcmp(journal_cursor_format(&cursor, text), copy) == 0);
    for (const char *at = copy; journal_bequest_parse(&at, &bequest) == 0;)
        assert(*bequest.brick && at <= copy + size && (*at == ',' || !*at));
    while (journal_batch_decode(&r, &time_ns, &records) == 0)
        records_try(records);
    records_try(r);
    return 0;
}
