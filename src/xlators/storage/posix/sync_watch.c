/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/sync_watch.h"

#include <jansson.h>

#include "xlators/storage/posix/posix.h"

#define TEST_FILE "sync-test"
#define RECENT_NS (10 * NS_PER_S)
#define WANTED_NS (300 * NS_PER_S)

enum {
    BLOCK_BYTES = 4096,
    TESTS_COMPARED = 9,
};

static void result_note(struct sync_watch *watch, uint64_t began_ns)
{
    if (!sync_times_add(&watch->tests, began_ns)) {
        watch->slow_since_ns = 0;
        watch->fast_since_ns = watch->fast_since_ns ?: began_ns;
    } else if (watch->slow_since_ns) {
        watch->fast_since_ns = 0;
    } else {
        watch->slow_since_ns = began_ns;
    }
}

/* A full or failed disk has findings of its own, and counts as fast here. */
static void test_hop(void *arg)
{
    struct posix *posix = arg;
    char block[BLOCK_BYTES];
    AUTO_FD fd = env_openat(posix->mortar_fd, TEST_FILE,
                            O_CREAT | O_WRONLY | O_CLOEXEC | O_NOFOLLOW, 0600);

    env_random(block, sizeof(block));
    const bool is_written = fd >= 0 &&
                            env_pwritev(fd, &(struct iovec){ block, sizeof(block) }, 1, 0, 0) > 0;
    const uint64_t began_ns = env_now_ns();
    if (is_written)
        best_effort(env_fsync(fd, true));
    result_note(&posix->sync_watch, began_ns);
}

static bool is_due(const struct sync_watch *watch)
{
    const uint64_t now_ns = env_now_ns(), slow_ns = process_sync_times.slow_at_ns;

    return now_ns < watch->wanted_until_ns || (slow_ns && now_ns < slow_ns + RECENT_NS);
}

static void tests_run(void *arg)
{
    struct posix *posix = arg;
    struct sync_watch *watch = &posix->sync_watch;

    do
        hop(pool_default(), test_hop, posix);
    while (is_due(watch) && posix_pause(posix, NS_PER_S, "next test of the disk"));
    watch->slow_since_ns = watch->fast_since_ns = watch->tests.count = 0;
    watch->is_testing = false;
    posix_fiber_ends(posix);
}

void sync_watch_poll(struct posix *posix)
{
    struct sync_watch *watch = &posix->sync_watch;

    /* The simulator's bricks share one process. */
    if (env_kind() == ENV_SIM || !is_due(watch) || atomic_exchange(&watch->is_testing, true))
        return;
    if (posix_fiber_start(posix, "posix-sync-test", tests_run, posix) != 0)
        watch->is_testing = false;
}

static json_t *age_ms(uint64_t since_ns)
{
    return json_integer(since_ns ? (json_int_t)((env_now_ns() - since_ns) / NS_PER_MS) : 0);
}

void sync_watch_report(struct sync_watch *watch, bool keeps_testing, json_t *answer)
{
    const uint64_t median_ns = MAX(sync_times_median_ns(&process_sync_times, SYNC_TIMES_KEPT),
                                   sync_times_median_ns(&watch->tests, TESTS_COMPARED));

    if (keeps_testing)
        watch->wanted_until_ns = env_now_ns() + WANTED_NS;
    if (median_ns)
        json_object_set_new(answer, "sync-us", json_integer((json_int_t)(median_ns / NS_PER_US)));
    json_object_set_new(answer, "slow-ms", age_ms(watch->slow_since_ns));
    json_object_set_new(answer, "fast-ms", age_ms(watch->fast_since_ns));
}
