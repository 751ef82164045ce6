/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The list of written files is bounded, but leaves out only what a comparison reads anyway.
 * The linker replaces the journal and the volume. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "georep/primary/sync.h"

enum {
    CLEAN_S = 1000000,
    OLD_S = CLEAN_S - CLOCK_MARGIN_S - 1,
    LONG_LIST = 50001,
    TOO_LONG_LIST = 100001,
};

/* Every file was written, and they all look the same. */
static struct scene {
    uint32_t files;
    int64_t ctime_s;
    int stat_error;
    bool is_sharded;
} scene;

static gfid_t gfid_of(uint32_t number)
{
    gfid_t gfid = { 0 };

    memcpy(gfid.bytes, &number, sizeof(number));
    return gfid;
}

int __wrap_feed_open_span(struct graph *graph, uint64_t from_ns, uint64_t to_ns,
                          struct feed **ret_feed)
{
    (void)graph, (void)from_ns, (void)to_ns, (void)ret_feed;
    return 0;
}

int __wrap_feed_read(struct feed *feed, feed_fn *fn, void *arg)
{
    int ret = 0;

    (void)feed;
    for (uint32_t i = 1; i <= scene.files && ret == 0; i++)
        ret = fn(arg, 0, &(struct journal_record){ .kind = JOURNAL_DATA, .gfid = gfid_of(i) });
    return MIN(ret, 0);
}

enum feed_verdict __wrap_feed_judge(const struct feed *feed, char why[FEED_WHY_SIZE])
{
    (void)feed, (void)why;
    return FEED_COMPLETE;
}

int __wrap_tree_stat(struct graph *graph, const gfid_t *gfid, struct iatt *ret_stat)
{
    (void)graph;
    *ret_stat = (struct iatt){ .gfid = *gfid, .ctime.sec = scene.ctime_s };
    return scene.stat_error;
}

bool __wrap_tree_is_sharded(struct graph *graph)
{
    (void)graph;
    return scene.is_sharded;
}

enum outcome {
    LEFT_OUT,
    LISTED,
    ALL_COMPARED
};

static enum outcome last_file_of(struct scene given)
{
    struct sync sync = { .clean_s = CLEAN_S, .work = map_of(sizeof(struct work)) };
    const gfid_t last = gfid_of(given.files);

    scene = given;
    assert_int_equal(hidden_writes_find(&sync, false), 0);
    const bool is_listed = work_take(&sync, &last).is_doubtful;
    map_clear(&sync.work, NULL);
    return sync.doubts_data ? ALL_COMPARED : is_listed ? LISTED : LEFT_OUT;
}

#define last_file(...) last_file_of((struct scene){ __VA_ARGS__ })

static void only_a_long_list_omits_recent_and_deleted_files(void **state)
{
    (void)state;
    assert_int_equal(last_file(.files = 1, .ctime_s = CLEAN_S), LISTED);
    assert_int_equal(last_file(TOO_LONG_LIST, .ctime_s = OLD_S + 1), LEFT_OUT);
    assert_int_equal(last_file(LONG_LIST, .stat_error = -ENOENT), LEFT_OUT);
}

static void a_file_that_the_comparison_could_skip_is_listed(void **state)
{
    (void)state;
    assert_int_equal(last_file(LONG_LIST, .ctime_s = OLD_S), LISTED);
    assert_int_equal(last_file(LONG_LIST, .ctime_s = CLEAN_S, .stat_error = -ENOTCONN), LISTED);
    assert_int_equal(last_file(LONG_LIST, .ctime_s = CLEAN_S, .is_sharded = true), LISTED);
}

static void beyond_the_bound_all_data_is_compared(void **state)
{
    (void)state;
    assert_int_equal(last_file(TOO_LONG_LIST, .ctime_s = OLD_S), ALL_COMPARED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_long_list_omits_recent_and_deleted_files),
        cmocka_unit_test(a_file_that_the_comparison_could_skip_is_listed),
        cmocka_unit_test(beyond_the_bound_all_data_is_compared),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
