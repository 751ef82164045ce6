/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/auto.h"

static int counted(int *calls, int value)
{
    ++*calls;
    return value;
}

static void min_and_max_evaluate_each_argument_once(void **state)
{
    int calls = 0;

    (void)state;
    assert_int_equal(MIN(counted(&calls, -1), counted(&calls, 2)), -1);
    assert_int_equal(MIN(counted(&calls, 2), counted(&calls, -1)), -1);
    assert_int_equal(MAX(counted(&calls, 1), MIN(counted(&calls, 3), 2)), 2);
    assert_int_equal(calls, 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(min_and_max_evaluate_each_argument_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
