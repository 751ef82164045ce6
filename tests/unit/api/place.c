/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Handles that outlive what they stood for. */
#include "api/place.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { THREADS = 4, ROUNDS = 20000 };

static _Atomic int ended;

static void end(void *object)
{
    (void)object;
    ended++;
}

static void *fresh(enum place_kind kind, void *object)
{
    void *handle;

    assert_int_equal(place_new(kind, object, end, &handle), 0);
    place_leave(handle);
    return handle;
}

static void a_late_one_is_told(void **state)
{
    int object = 0, other = 0;
    void *handle = fresh(PLACE_FILE, &object);

    (void)state;
    ended = 0;
    assert_null(place_enter(PLACE_VOLUME, handle));
    assert_null(place_enter(PLACE_FILE, NULL));
    static _Alignas(4096) char foreign[4096]; /* a handle is rounded down to its slot */
    assert_null(place_enter(PLACE_FILE, foreign));
    assert_ptr_equal(place_enter(PLACE_FILE, handle), &object);
    assert_true(place_close(handle));
    assert_int_equal(ended, 0); /* one is inside */
    assert_null(place_enter(PLACE_FILE, handle));
    place_leave(handle);
    assert_int_equal(ended, 1);
    for (int i = 0; i < 32; i++) { /* also when others came after it */
        void *later = fresh(PLACE_FILE, &other);
        assert_null(place_enter(PLACE_FILE, handle));
        assert_non_null(place_enter(PLACE_FILE, later));
        assert_true(place_close(later));
        place_leave(later);
    }
}

static _Atomic(void *) shared;
static _Atomic int closed;

/* Enters what others close. */
static void *visitor_run(void *arg)
{
    (void)arg;
    for (int i = 0; i < ROUNDS; i++) {
        void *handle = shared;
        const int *object = place_enter(PLACE_FILE, handle);
        if (!object)
            continue;
        assert_int_equal(*object, 7);
        closed += i % 8 == 0 && place_close(handle);
        place_leave(handle);
    }
    return NULL;
}

static void one_closes_it(void **state)
{
    pthread_t threads[THREADS];
    int object = 7, made = 1;

    (void)state;
    ended = 0;
    shared = fresh(PLACE_FILE, &object);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, visitor_run, NULL), 0);
    for (int i = 0; i < ROUNDS; i++) {
        if (closed < made)
            continue;
        shared = fresh(PLACE_FILE, &object);
        made++;
    }
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_in_range(closed, made - 1, made);
    assert_int_equal(ended, closed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_one_is_told),
        cmocka_unit_test(one_closes_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
