/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The library's threads, when a program ends with its last volume and begins anew. */
#include "api/api.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

enum { LIMIT_S = 10 };

static sem_t has_begun, may_end, has_met;
static _Atomic int met;

static bool await(sem_t *semaphore)
{
    struct timespec until;

    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += LIMIT_S;
    return sem_timedwait(semaphore, &until) == 0;
}

static void waits(struct callback *callback)
{
    (void)callback;
    sem_post(&has_begun);
    met += await(&may_end);
    sem_post(&has_met);
}

static void lets_go(struct callback *callback)
{
    (void)callback;
    sem_post(&may_end);
}

static void does_nothing(struct callback *callback)
{
    (void)callback;
}

/* One comes while the only thread is busy, and a moment later all is over. */
static void end_early(void)
{
    struct callback busy = { .run = waits }, late = { .run = does_nothing };

    assert_int_equal(runtime_begin(), 0);
    callback_push(&busy);
    assert_true(await(&has_begun));
    callback_push(&late);
    sem_post(&may_end);
    runtime_end();
}

static void callbacks_that_wait_for_one_another_meet_also_after_a_new_begin(void **state)
{
    struct callback first = { .run = waits }, second = { .run = lets_go };

    (void)state;
    end_early();
    assert_true(await(&has_met));
    assert_int_equal(met, 1);
    assert_int_equal(runtime_begin(), 0);
    callback_push(&first);
    assert_true(await(&has_begun));
    callback_push(&second); /* needs another thread */
    assert_true(await(&has_met));
    runtime_end();
    assert_int_equal(met, 2);
}

static void push_both(void *arg)
{
    struct callback *both = arg;

    callback_push(&both[0]);
    callback_push(&both[1]);
}

/* Both come while the only thread rests, as the answers of one receive do. */
static void callbacks_of_one_burst_may_wait_for_one_another(void **state)
{
    (void)state;
    for (int round = 0; round < 20; round++) {
        struct callback both[] = { { .run = waits }, { .run = lets_go } };
        met = 0;
        assert_int_equal(runtime_begin(), 0);
        env_sleep(5 * NS_PER_MS);
        assert_int_equal(runtime_errand(push_both, both), 0);
        assert_true(await(&has_begun));
        assert_true(await(&has_met));
        runtime_end();
        assert_int_equal(met, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(callbacks_that_wait_for_one_another_meet_also_after_a_new_begin),
        cmocka_unit_test(callbacks_of_one_burst_may_wait_for_one_another),
    };
    sem_init(&has_begun, 0, 0);
    sem_init(&may_end, 0, 0);
    sem_init(&has_met, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
