/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A page of changed names, and the records that a clean stop has saved, are either refused or the
 * same when they are written again. */
#include "core/env.h"
#include "xlators/features/index/names/records.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void page_check(struct reader r)
{
    const struct reader whole = r;
    struct writer again = { 0 }, log = { 0 };
    struct name_change change;
    struct names_page page;

    if (names_page_read(&r, &page) < 0)
        return;
    names_page_write(&again, &page);
    assert(again.used == reader_left(&whole) && memcmp(again.data, whole.pos, again.used) == 0);
    for (r = page.log; name_change_read(&r, &change) > 0;) {
        assert(name_is_entry(change.name));
        name_change_write(&log, change.name, &change.gfid);
    }
    assert(log.used == 0 || memcmp(log.data, page.log.pos, log.used) == 0);
    writer_fini(&again);
    writer_fini(&log);
}

static int records_copy(struct reader r, struct writer *w)
{
    struct name_records records;

    records_init(&records);
    const int ret = records_decode(&records, &r);
    assert(records.bytes <= RECORDS_BYTES_MAX);
    records_encode(&records, w);
    records_fini(&records);
    return ret;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE uint8_t *copy = malloc(size + 1);
    struct writer first = { 0 }, second = { 0 };

    memcpy(copy, data, size);
    page_check(reader_of(copy, size));
    records_copy(reader_of(copy, size), &first);
    assert(records_copy(reader_of(first.data, first.used), &second) == 0);
    assert(first.used == second.used && memcmp(first.data, second.data, first.used) == 0);
    writer_fini(&first);
    writer_fini(&second);
    return 0;
}
