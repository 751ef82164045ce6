/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/block_estimates.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/env.h"

enum {
    MIB = 1 << 20,
    SECTORS = MIB / 512, /* of one MiB */
    SETTLED_S = 60,
    PAGE = 4096,
    RECORD = 128 << 10,
};

static struct block_estimates *estimates;
static struct iatt disk; /* as the file system shows the file */
static uint64_t clock_s;
static int64_t client_sum;

static uint64_t now_ns(void)
{
    return clock_s * NS_PER_S;
}

static struct iatt shown(void)
{
    struct iatt stat = disk;

    stat.blocks = MIN(stat.blocks, stat.size / 512);
    block_estimates_apply(estimates, &stat);
    return stat;
}

static void reply(enum block_sum sum, const struct iatt *pre)
{
    const struct iatt post = shown();

    client_sum += (int64_t)(post.blocks -
                            block_estimates_report(estimates, sum, pre->blocks, &post));
}

static void mib_write(uint64_t index, enum block_sum sum)
{
    const struct iatt pre = shown();

    disk.size = MAX(disk.size, (index + 1) * MIB);
    block_estimates_write(estimates, &pre, index * MIB, MIB, (struct write_edges){ 0 });
    reply(sum, &pre);
}

static int set_up(void **state)
{
    (void)state;
    estimates = block_estimates_new(5, now_ns);
    disk = (struct iatt){ .gfid = gfid_root, .mode = S_IFREG };
    clock_s = 29;
    client_sum = 0;
    return estimates ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    block_estimates_free(estimates);
    return 0;
}

static void a_write_counts_at_once_and_then_as_compressed(void **state)
{
    (void)state;
    mib_write(0, BLOCK_SUM_END);
    assert_int_equal(shown().blocks, SECTORS);
    clock_s += 30;
    assert_int_equal(shown().blocks, SECTORS);
    disk.blocks = 100;
    clock_s += 30;
    assert_int_equal(shown().blocks, 100);
}

static void a_committed_write_does_not_count_twice(void **state)
{
    (void)state;
    disk.size = 1000 * MIB;
    for (uint64_t i = 0; i < 100; i++, clock_s += 5) {
        disk.blocks = i * SECTORS;
        mib_write(i, BLOCK_SUM_BEGIN);
        assert_in_range(client_sum, (i + 1) * SECTORS, (i + 1) * SECTORS + 8);
    }
}

static void overwrites_do_not_add_up(void **state)
{
    (void)state;
    disk.size = 1000 * MIB;
    for (int i = 0; i < 100; i++, clock_s += SETTLED_S) {
        mib_write(0, BLOCK_SUM_BEGIN);
        disk.blocks = SECTORS;
    }
    assert_in_range(client_sum, SECTORS, 2 * SECTORS + 8);
}

static void a_hole_is_credited_before_its_commit(void **state)
{
    (void)state;
    mib_write(0, BLOCK_SUM_BEGIN);
    disk.blocks = SECTORS;
    clock_s += SETTLED_S;
    const struct iatt pre = shown();
    block_estimates_punch(estimates, &pre, 0, 2 * MIB);
    reply(BLOCK_SUM_BEGIN, &pre);
    assert_int_equal(client_sum, 0);
}

/* Another replica has reported what a heal writes. */
static void healed_data_is_not_reported_again(void **state)
{
    (void)state;
    mib_write(0, BLOCK_SUM_BEGIN);
    mib_write(1, BLOCK_SUM_END);
    mib_write(2, BLOCK_SUM_BEGIN);
    assert_int_equal(client_sum, 3 * SECTORS);
}

/* Returns the bytes that the file is charged then. */
static uint64_t page_write(uint64_t offset, bool is_stored)
{
    const struct iatt pre = shown();

    disk.size = MAX(disk.size, offset + PAGE);
    block_estimates_write(estimates, &pre, offset, PAGE,
                          (struct write_edges){ .is_first_stored = is_stored });
    return shown().blocks * 512;
}

static void each_uncompressed_record_counts_once(void **state)
{
    (void)state;
    block_estimates_use_records(estimates, disk.blksize = RECORD);
    disk.size = 1000 * MIB;
    for (uint64_t offset = 0; offset < RECORD; offset += PAGE)
        assert_int_equal(page_write(offset, false), RECORD);
    assert_int_equal(page_write(MIB - 1, false), 3 * RECORD);
    assert_int_equal(page_write(0, true), 3 * RECORD);
}

static void the_last_record_counts_up_to_the_size(void **state)
{
    (void)state;
    block_estimates_use_records(estimates, disk.blksize = RECORD);
    for (uint64_t offset = 0; offset <= RECORD; offset += PAGE)
        assert_int_equal(page_write(offset, false), offset + PAGE);
    const struct iatt pre = shown();
    block_estimates_truncate(estimates, &pre, disk.size = MIB);
    assert_int_equal(shown().blocks * 512, 2 * RECORD);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_write_counts_at_once_and_then_as_compressed),
        CASE(a_committed_write_does_not_count_twice),
        CASE(overwrites_do_not_add_up),
        CASE(each_uncompressed_record_counts_once),
        CASE(the_last_record_counts_up_to_the_size),
        CASE(a_hole_is_credited_before_its_commit),
        CASE(healed_data_is_not_reported_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
