/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute's layouts against those of GlusterFS 10.3 (docs/spec/disk.md 2.4, 2.8), and
 * the record of changed ranges. */
#include <endian.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fop/name_hash.h"
#include "xlators/cluster/distribute/layout.h"
#include "xlators/protocol/server/migration/dirty_ranges.h"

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

static void merged_ranges_cover_every_write(void **state)
{
    enum {
        WRITES = 3 * DIRTY_RANGES_MAX
    };
    struct dirty_ranges dirty = { 0 };
    struct migration_range range = { 0 };
    AUTO(dict) reply = dict_new();

    (void)state;
    for (uint64_t i = WRITES; i > 0; i--)
        dirty_ranges_add(&dirty, i * i * 8, i * i * 8 + 5);
    assert_int_equal(dirty_ranges_take(&dirty, reply), 0);
    const struct dict_value *value = dict_get(reply, MIGRATION_RANGES_KEY);
    for (uint64_t i = 1, at = 0; i <= WRITES; i++) {
        for (; be64toh(range.end) < i * i * 8 + 5; at += sizeof(range)) {
            assert_true(at < value->bytes);
            memcpy(&range, (const char *)value->data + at, sizeof(range));
        }
        assert_true(be64toh(range.start) <= i * i * 8);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_follow_size_and_rotate_by_path),
        cmocka_unit_test(a_fifth_brick_moves_few_hashes),
        cmocka_unit_test(bricks_of_unequal_size_keep_most_hashes),
        cmocka_unit_test(holes_and_overlaps_have_no_owner),
        cmocka_unit_test(merged_ranges_cover_every_write),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
