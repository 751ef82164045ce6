/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The record of changed ranges on one brick: its precision, its limits, and the changes that the
 * simulated clusters cannot make. */
#include <endian.h>
#include <fcntl.h>

#include "fop/cluster_keys.h"
#include "graph/leases/lease_ops.h"
#include "support.h"
#include "xlators/storage/posix/ranges/table.h"

#define MIB (UINT64_C(1) << 20)
#define TIB (MIB * MIB)

/* --- maps ------------------------------------------------------------------------------------- */

static uint64_t scattered_page(uint64_t i, uint64_t size)
{
    return i * 2654435761U % (size / RANGE_PAGE) * RANGE_PAGE;
}

static void a_block_is_exact_and_never_coarser_than_64_kib(void)
{
    struct range_map exact = { 0 }, least = { 0 };
    unsigned pages = 0;

    for (unsigned i = 0; i < 3000; i++) {
        const uint64_t offset = scattered_page(i, 64 * MIB);
        range_map_add(&exact, offset + 1, offset + 2, RANGE_SLOTS_MAX);
        range_map_add(&least, offset + 1, offset + 2, RANGE_SLOTS_MIN);
    }
    check(least.slots == RANGE_SLOTS_MIN && RANGE_PAGE << least.shift <= 64 * 1024);
    range_map_sort(&exact);
    for (uint64_t at = 0; (at = range_map_next(&exact, at)) != RANGE_END; at += RANGE_PAGE)
        pages++;
    check_equal(pages, 3000);
    range_map_clear(&exact);
    range_map_clear(&least);
}

static void a_huge_file_has_a_bounded_map_that_loses_nothing(void)
{
    struct range_map map = { 0 }, merged = { 0 };

    for (unsigned i = 0; i < 100000; i++) {
        const uint64_t offset = scattered_page(i, 4 * TIB);
        range_map_add(&map, offset, offset + RANGE_PAGE, RANGE_SLOTS_MAX);
    }
    check(map.slots == RANGE_SLOTS_MAX && (uint64_t)RANGE_PAGE << map.shift <= 2 * MIB);
    range_map_merge(&merged, &map, RANGE_SLOTS_MAX);
    range_map_add(&merged, 5 * TIB, INT64_MAX - 1, RANGE_SLOTS_MAX);
    range_map_sort(&map);
    range_map_sort(&merged);
    for (unsigned i = 0; i < 100000; i++) {
        const uint64_t offset = scattered_page(i, 4 * TIB);
        check(range_map_next(&map, offset) == offset && range_map_next(&merged, offset) == offset);
    }
    check(range_map_next(&map, 4 * TIB) == RANGE_END);
    check(range_map_next(&merged, INT64_MAX - 2) == INT64_MAX - 2);
    range_map_clear(&map);
    range_map_clear(&merged);
}

static void the_oldest_record_makes_room(void)
{
    struct ranges *ranges = ranges_new();
    gfid_t gfid = { 0 };

    for (uint32_t i = 0; i <= RANGES_FILES_MAX; i++) {
        memcpy(&gfid, &i, sizeof(i));
        check(ranges_add_locked(ranges, &gfid));
    }
    check_equal(ranges->count, RANGES_FILES_MAX);
    check(ranges_find_locked(ranges, &gfid) && !ranges_find_locked(ranges, &gfid_null));
    ranges_free(ranges);
}

static void a_blocked_file_outlasts_newer_records(void)
{
    struct ranges *ranges = ranges_new();
    gfid_t gfid = { 0 };

    for (uint32_t i = 0; i <= 2 * RANGES_FILES_MAX; i++) {
        memcpy(&gfid, &i, sizeof(i));
        ranges_add_locked(ranges, &gfid)->is_blocked = i == 0;
    }
    check_equal(ranges->count, RANGES_FILES_MAX);
    check(ranges_find_locked(ranges, &gfid_null));
    ranges_free(ranges);
}

/* --- a brick ---------------------------------------------------------------------------------- */

/* Returns what range_record_get does. */
static int mark(struct brick *brick, struct fd *fd, int32_t delta, enum ranges_request request,
                struct range_record *record)
{
    const uint32_t counters[3] = { htobe32((uint32_t)delta) };
    AUTO(dict) dict = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = fd->inode, .dict = dict, .xdata = xdata };
    struct xattrop_reply out = { 0 };

    check_equal(dict_set_bytes(dict, MARKS_DIRTY_XATTR, counters, sizeof(counters)), 0);
    check_equal(dict_set_int(xdata, RANGES_KEY, request), 0);
    check_equal(fop_xattrop(&brick->xl, &brick->call, &in, &out), 0);
    const int ret = range_record_get(out.xdata, record);
    xattrop_reply_fini(&out);
    return ret;
}

static bool has_record(struct brick *brick, struct fd *fd)
{
    RANGE_RECORD record = { 0 };

    return mark(brick, fd, 0, RANGES_GET, &record) == 0;
}

static struct fd *recorded_file(struct brick *brick, const char *name)
{
    struct iatt stat;
    struct fd *fd;

    check_equal(do_create(brick, brick->root, name, O_RDWR, 0644, &fd, &stat), 0);
    check_equal(do_write(brick, fd, "x", 1, 4 * MIB), 1);
    check_equal(mark(brick, fd, 1, RANGES_BEGIN, NULL), -ENODATA);
    check(has_record(brick, fd));
    return fd;
}

static void zeroing_and_cloning_are_recorded(void)
{
    RANGE_RECORD record = { 0 };
    struct zerofill_reply zeroed = { 0 };
    struct copy_file_range_reply copied = { 0 };
    BRICK(brick);
    struct fd *from = recorded_file(&brick, "from"), *to = recorded_file(&brick, "to");
    const struct zerofill_args zero = { .fd = to, .offset = MIB, .size = RANGE_PAGE };
    const struct copy_file_range_args copy = { from, to, 0, 2 * MIB, .size = RANGE_PAGE };

    const int ret = fop_zerofill(&brick.xl, &brick.call, &zero, &zeroed);
    check(ret == 0 || ret == -EOPNOTSUPP);
    check_equal(fop_copy_file_range(&brick.xl, &brick.call, &copy, &copied), RANGE_PAGE);
    check_equal(mark(&brick, to, 0, RANGES_GET, &record), 0);
    range_map_sort(&record.map);
    check(range_map_next(&record.map, 0) == MIB);
    check(range_map_next(&record.map, MIB + RANGE_PAGE) == 2 * MIB);
    check(range_map_next(&record.map, 2 * MIB + RANGE_PAGE) == RANGE_END);
    zerofill_reply_fini(&zeroed);
    copy_file_range_reply_fini(&copied);
    fd_unref(from);
    fd_unref(to);
    brick_end(&brick);
}

static void appending_emptying_and_deleting_end_the_record(void)
{
    BRICK(brick);
    struct fd *appended = recorded_file(&brick, "a"), *emptied = recorded_file(&brick, "e"), *fd;

    fd_unref(recorded_file(&brick, "d"));
    check_equal(do_write_as(&brick, appended, O_WRONLY | O_APPEND, "x", 1, 0), 1);
    check_equal(do_open(&brick, emptied->inode, O_WRONLY | O_TRUNC, &fd), 0);
    check_equal(do_unlink(&brick, brick.root, "d"), 0);
    check_equal(((struct posix *)brick.xl.state)->ranges->count, 0);
    fd_unref(fd);
    fd_unref(appended);
    fd_unref(emptied);
    brick_end(&brick);
}

static void a_file_that_is_lent_for_writing_has_no_record(void)
{
    struct lease_times times;
    BRICK(brick);
    struct fd *fd = recorded_file(&brick, "f");
    const struct lease_entry wanted = { .inode = fd->inode, .rights = BYPASS_WRITE };

    const int lent = brick.xl.type->lease_ops->lend(&brick.xl, fd, &wanted, false, &times);
    check(lent >= 0 && !has_record(&brick, fd));
    check_equal(mark(&brick, fd, -1, RANGES_KEEP, NULL), -ENODATA);
    check_equal(mark(&brick, fd, 1, RANGES_BEGIN, NULL), -ENODATA);
    check(!has_record(&brick, fd));
    env_close(lent);
    fd_unref(fd);
    brick_end(&brick);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_block_is_exact_and_never_coarser_than_64_kib, SIM_ONLY),
        FIBER_CASE(a_huge_file_has_a_bounded_map_that_loses_nothing, SIM_ONLY),
        FIBER_CASE(the_oldest_record_makes_room, SIM_ONLY),
        FIBER_CASE(a_blocked_file_outlasts_newer_records, SIM_ONLY),
        FIBER_CASE(zeroing_and_cloning_are_recorded, REAL),
        FIBER_CASE(appending_emptying_and_deleting_end_the_record, REAL),
        FIBER_CASE(a_file_that_is_lent_for_writing_has_no_record, REAL),
    };
    return on_backends(cases, ARRAY_SIZE(cases));
}
