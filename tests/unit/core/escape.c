/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/escape.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void assert_becomes(const char *text, const char *expected)
{
    AUTO_FREE char *escaped = escape(text, escape_controls);
    char restored[32];

    assert_string_equal(escaped, expected);
    assert_int_equal(unescape(escaped, strlen(escaped), restored, sizeof(restored)), 0);
    assert_string_equal(restored, text);
}

static void controls_and_invalid_bytes_are_escaped(void **state)
{
    (void)state;
    assert_becomes("", "");
    assert_becomes(" ~\\ \xc2\xa0\xf4\x8f\xbf\xbf", " ~\\ \xc2\xa0\xf4\x8f\xbf\xbf");
    assert_becomes("\x1f\x7f", "\\x1f\\x7f");
    assert_becomes("\xc2\x80\xc2\x9f", "\\xc2\\x80\\xc2\\x9f");
    assert_becomes("\xa0\xe2\x82", "\\xa0\\xe2\\x82");
}

static void unescape_keeps_to_its_bounds(void **state)
{
    char bytes[4];

    (void)state;
    assert_int_equal(unescape("\\x4Ab\\x63", 9, bytes, sizeof(bytes)), 0);
    assert_string_equal(bytes, "Jbc");
    assert_int_equal(unescape("\\x41", 3, bytes, sizeof(bytes)), 0);
    assert_string_equal(bytes, "\\x4");
    assert_int_equal(unescape("abcd", 4, bytes, sizeof(bytes)), -ENAMETOOLONG);
    assert_int_equal(unescape("a\\x00", 5, bytes, sizeof(bytes)), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(controls_and_invalid_bytes_are_escaped),
        cmocka_unit_test(unescape_keeps_to_its_bounds),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
