/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute's layouts against those of GlusterFS 10.3 (docs/spec/disk.md 2.4, 2.8), and
 * the record of changed ranges. */
#include <endian.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/env.h"
#include "fop/name_hash.h"
#include "xlators/cluster/distribute/layout.h"
#include "xlators/protocol/server/migration/passes.h"

static const uint32_t order[] = { 0, 1, 2, 3, 4 };

static struct layout *assigned(const char *path, uint32_t count, const uint64_t *weight)
{
    const struct layout_plan plan = { .order = order,
                                      .weight = weight,
                                      .path_hash = name_hash(path) };
    struct layout *layout = layout_new(ARRAY_SIZE(order));

    layout->count = count;
    assert_int_equal(layout_assign(layout, &plan), 0);
    assert_true(layout_is_complete(layout));
    return layout;
}

static void assert_starts(const struct layout *layout, const uint32_t *starts)
{
    for (uint32_t i = 0; i < layout->count; i++)
        assert_int_equal(layout->range[i].start, starts[i]);
}

static void ranges_follow_size_and_rotate_by_path(void **state)
{
    AUTO(layout) first = assigned("/wa", 3, (uint64_t[]){ 100, 200, 300 });
    AUTO(layout) root = assigned("/", 3, (uint64_t[]){ 100, 200, 300 });

    (void)state;
    assert_starts(first, (uint32_t[]){ 0, 0x2aaaaaaa, 0x7fffffff });
    assert_starts(root, (uint32_t[]){ 0xd5555554, 0, 0x55555555 });
}

static void a_fifth_brick_moves_few_hashes(void **state)
{
    static const uint64_t equal[] = { 1, 1, 1, 1, 1 };
    AUTO(layout) old = assigned("/", 4, equal);
    AUTO(layout) layout = assigned("/", 5, equal);

    (void)state;
    layout_keep_overlap(layout, old, order);
    assert_starts(layout, (uint32_t[]){ 0x66666666, 0x33333333, 0x99999999, 0xcccccccc, 0 });
    assert_false(layout_same_shares(layout, old));
}

static void bricks_of_unequal_size_keep_most_hashes(void **state)
{
    static const uint64_t weight[] = { 1, 2, 1 };

    (void)state;
    for (char path[] = "/a"; path[1] <= 'z'; path[1]++) {
        AUTO(layout) old = assigned(path, 2, weight);
        AUTO(layout) layout = assigned(path, 3, weight);
        AUTO(layout) planned = layout_copy(layout);
        unsigned kept = 0;
        old->count = 3;
        layout_keep_overlap(layout, old, order);
        layout_keep_order(layout, old);
        assert_true(layout_is_complete(layout) && layout_same_shares(layout, planned));
        for (uint32_t i = 0, hash = 7; i < 100; i++, hash += UINT32_MAX / 100)
            kept += layout_search(layout, hash) == layout_search(old, hash);
        assert_in_range(kept, 74, 76); /* the new brick takes a quarter */
    }
}

static void holes_and_overlaps_have_no_owner(void **state)
{
    AUTO(layout) layout = assigned("/wa", 3, (uint64_t[]){ 1, 1, 1 });

    (void)state;
    layout->range[1].start++;
    layout->range[1].stop++;
    assert_false(layout_is_complete(layout));
    assert_int_equal(layout_search(layout, layout->range[1].start - 1), -1);
    assert_int_equal(layout_search(layout, layout->range[1].start), 1);
    assert_int_equal(layout_search(layout, layout->range[1].stop), -1);
}

enum {
    MIB = 1 << 20
};

/* Checks that the page has the next of the writes, which are `distance` apart. Returns the end of
 * its last range. */
static uint64_t page_check(const struct dict *reply, uint64_t distance, uint64_t *next)
{
    const struct dict_value *value = dict_get(reply, MIGRATION_RANGES_KEY);
    struct migration_range range = { 0 };

    assert_in_range(value->bytes / sizeof(range), 1, PASS_PAGE_RANGES);
    for (size_t at = 0; at < value->bytes; at += sizeof(range), ++*next) {
        memcpy(&range, (const char *)value->data + at, sizeof(range));
        assert_int_equal(be64toh(range.start), *next * distance);
        assert_true(be64toh(range.end) == *next * distance + RANGE_PAGE ||
                    (range.end == RANGE_END && at + sizeof(range) == value->bytes));
    }
    return be64toh(range.end);
}

static void a_pass_over_a_full_block_has_exactly_the_written_pages(void **state)
{
    const uint64_t writes = 1 << 20, distance = (UINT64_C(64) << 30) / writes;
    struct passes passes = { 0 };
    uint64_t next = 0;

    (void)state;
    for (uint64_t i = writes; i-- > 0;)
        passes_note(&passes, i * distance + 1, i * distance + 5);
    for (bool has_more = true; has_more;) {
        AUTO(dict) reply = dict_new();
        assert_int_equal(passes_take(&passes, 0, 1, reply), 0);
        page_check(reply, distance, &next);
        has_more = dict_get(reply, MIGRATION_MORE_KEY);
        passes_note(&passes, 0, 1); /* that is for the next pass */
    }
    assert_int_equal(next, writes);
    AUTO(dict) rest = dict_new();
    assert_int_equal(passes_take_rest(&passes, rest), 0);
    assert_int_equal(page_check(rest, distance, &(uint64_t){ 0 }), RANGE_PAGE);
    passes_clear(&passes);
}

static void a_freeze_leaves_nothing_out(void **state)
{
    (void)state;
    for (unsigned pages_taken = 0; pages_taken < 2; pages_taken++) {
        struct passes passes = { 0 };
        AUTO(dict) page = dict_new();
        AUTO(dict) rest = dict_new();
        uint64_t next = pages_taken * PASS_PAGE_RANGES;
        for (uint64_t i = 0; i <= PASS_PAGE_RANGES; i++)
            passes_note(&passes, i * MIB, i * MIB + 1);
        if (pages_taken)
            assert_int_equal(passes_take(&passes, 0, 1, page), 0);
        assert_int_equal(passes_take_rest(&passes, rest), 0);
        assert_int_equal(page_check(rest, MIB, &next), RANGE_END);
        assert_null(dict_get(rest, MIGRATION_MORE_KEY));
        passes_clear(&passes);
    }
}

static void writers_are_delayed_by_what_their_writes_cover(void **state)
{
    static const uint64_t delays_ms[] = { 250, 500, 1000, 2000, 2000 }, pass_ns = 600 * NS_PER_S;
    struct passes passes = { 0 };
    uint64_t now_ns = NS_PER_S;

    (void)state;
    for (size_t pass = 0; pass < ARRAY_SIZE(delays_ms); pass++, now_ns += pass_ns) {
        AUTO(dict) reply = dict_new();
        assert_int_equal(passes_take(&passes, MIB, now_ns, reply), 0);
        for (unsigned i = 0; i < 10; i++)
            passes_note(&passes, 0, MIB);
        assert_false(passes_delay_write(&passes, now_ns, now_ns));
        for (uint64_t i = 0; i < 1000; i++)
            passes_note(&passes, i * MIB, i * MIB + 1);
        const uint64_t at_ns = now_ns + (pass > 0 ? pass_ns : 0);
        const uint64_t until_ns = at_ns + delays_ms[pass] * NS_PER_MS;
        assert_true(passes_delay_write(&passes, at_ns, until_ns - 1));
        assert_false(passes_delay_write(&passes, at_ns, until_ns));
    }
    now_ns += 2 * pass_ns; /* the migrator hangs */
    assert_false(passes_delay_write(&passes, now_ns, now_ns));
    passes_clear(&passes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_follow_size_and_rotate_by_path),
        cmocka_unit_test(a_fifth_brick_moves_few_hashes),
        cmocka_unit_test(bricks_of_unequal_size_keep_most_hashes),
        cmocka_unit_test(holes_and_overlaps_have_no_owner),
        cmocka_unit_test(a_pass_over_a_full_block_has_exactly_the_written_pages),
        cmocka_unit_test(a_freeze_leaves_nothing_out),
        cmocka_unit_test(writers_are_delayed_by_what_their_writes_cover),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
