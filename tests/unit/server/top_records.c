/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Folding the records of `gluster top` keeps every count, and blames nobody for another's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/env.h"
#include "xlators/protocol/server/top/records.h"

enum {
    COUNT = 4096
};

static struct top_record records[COUNT];

static struct top_record record_of(int64_t client, int64_t uid, int64_t pid, unsigned place,
                                   enum top_counter counter, uint64_t amount)
{
    struct top_record record = { .key = { client, uid, pid, { { 0 } } } };

    memcpy(&record.key.place, &place, sizeof(place));
    record.counters[counter] = amount;
    return record;
}

/* Of one process, or with 0 of all. */
static uint64_t sum_of(size_t count, int64_t pid, enum top_counter counter)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < count; i++)
        sum += !pid || records[i].key.pid == pid ? records[i].counters[counter] : 0;
    return sum;
}

static void any_mixture_fits_and_keeps_its_counts(void **state)
{
    static uint64_t by_pid[COUNT + 1];
    unsigned seed = 1;

    (void)state;
    for (unsigned round = 0; round < 100; round++) {
        const int pids = 1 << rand_r(&seed) % 13, share = 1 + rand_r(&seed) % 8;
        const size_t limit = (size_t)TOP_ROWS_MIN << rand_r(&seed) % 7;
        memset(by_pid, 0, sizeof(by_pid));
        for (unsigned i = 0; i < COUNT; i++) {
            const int pid = 1 + rand_r(&seed) % pids;
            const uint64_t amount = round % 2 ? 1 : (UINT64_C(1) << rand_r(&seed) % 30) - 1;
            records[i] = record_of(pid / share / share, pid / share, pid, i, TOP_READ_BYTES,
                                   amount);
            by_pid[pid] += amount;
        }
        const uint64_t total = sum_of(COUNT, 0, TOP_READ_BYTES);
        const size_t count = top_records_fold(records, COUNT, limit);
        assert_in_range(count, 1, limit);
        assert_int_equal(sum_of(count, 0, TOP_READ_BYTES), total);
        for (size_t i = 0; i < MIN(count, 64); i++)
            if (records[i].key.pid != TOP_SEVERAL)
                assert_int_equal(sum_of(count, records[i].key.pid, TOP_READ_BYTES),
                                 by_pid[records[i].key.pid]);
    }
}

static void the_leader_of_each_counter_keeps_its_name(void **state)
{
    (void)state;
    for (unsigned i = 0; i < COUNT; i++)
        records[i] = record_of(0, i, i + 1, i, TOP_COPIED_OPERATIONS, 1);
    for (unsigned i = 0; i < 200; i++) /* each at a place of its own */
        records[i] = record_of(0, 7, 1, i, TOP_COPIED_OPERATIONS, 1);
    records[COUNT - 1] = record_of(0, 8, 2, 0, TOP_COPIED_WAIT_US, 5);
    const size_t count = top_records_fold(records, COUNT, TOP_ROWS_MIN);
    assert_int_equal(sum_of(count, 1, TOP_COPIED_OPERATIONS), 200);
    assert_int_equal(sum_of(count, 2, TOP_COPIED_WAIT_US), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_mixture_fits_and_keeps_its_counts),
        cmocka_unit_test(the_leader_of_each_counter_keeps_its_name),
    };

    if (env_init("plain", 0) < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
