/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A record of changed ranges, a region map, and a brick's file of records, is either refused, or
 * within its limits and covers no less when it has been written and read again. */
#include "xlators/storage/posix/ranges/region_map.h"
#include "xlators/storage/posix/ranges/table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void reply_check(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    RANGE_RECORD record = { 0 };
    RANGE_RECORD again = { 0 };
    AUTO(dict) xdata = dict_new();

    if (dict_set_bytes(xdata, RANGES_KEY, data, (uint32_t)size) < 0 ||
        range_record_get(xdata, &record) < 0)
        return;
    assert(record.map.slots <= RANGE_SLOTS_MAX && record.run_count <= RANGES_VERSION_RUNS_MAX);
    range_record_write(&w, &record);
    struct reader r = reader_of(w.data, w.used);
    assert(range_record_read(&r, &again) == 0 && reader_left(&r) == 0);
    range_map_sort(&record.map);
    range_map_sort(&again.map);
    uint64_t at = 0;
    for (unsigned i = 0; i < 100 && (at = range_map_next(&record.map, at)) <= INT64_MAX; i++) {
        assert(range_map_next(&again.map, at) == at);
        at += (uint64_t)RANGE_PAGE << record.map.shift;
    }
}

static void file_check(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    struct ranges *ranges = ranges_new(), *again = ranges_new();
    struct reader r = reader_of((void *)(uintptr_t)data, size);

    if (ranges_decode(ranges, &r) == 0 && ranges->count > 0) {
        ranges_encode(ranges, 1, &w);
        r = reader_of(w.data, w.used);
        assert(ranges_decode(again, &r) == 0 && again->count == ranges->count);
    }
    ranges_free(ranges);
    ranges_free(again);
}

static void map_check(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    struct reader r = reader_of((void *)(uintptr_t)data, size);
    RANGE_RECORD record = { 0 };
    struct region_map map, again;

    if (region_map_read(&r, &map) < 0)
        return;
    region_map_write(&w, &map);
    r = reader_of(w.data, w.used);
    assert(w.used <= REGION_MAP_BYTES_MAX && region_map_read(&r, &again) == 0);
    assert(memcmp(&map.changed, &again.changed, sizeof(map.changed)) == 0);
    region_map_to_record(&map, &record);
    range_map_sort(&record.map);
    assert(range_map_next(&record.map, map.floor) == map.floor);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > UINT16_MAX)
        return 0;
    reply_check(data, size);
    file_check(data, size);
    map_check(data, size);
    return 0;
}
