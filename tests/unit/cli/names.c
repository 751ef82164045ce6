/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/names.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/quantity.h"

static void volume_names_are_letters_digits_and_two_signs(void **state)
{
    char why[NAME_WHY_BYTES], long_name[VOLUME_NAME_BYTES_MAX + 2];

    (void)state;
    assert_int_equal(volume_name_check("test-1_B", why), 0);
    assert_int_equal(volume_name_check("", why), -EINVAL);
    assert_int_equal(volume_name_check("-a", why), -EINVAL);
    assert_string_equal(why, ""); /* the usage says enough */
    assert_int_equal(volume_name_check("a/b", why), -EINVAL);
    assert_string_equal(why, "");
    assert_int_equal(volume_name_check("all", why), -EINVAL);
    assert_string_equal(why, "\"all\" cannot be the name of a volume.");
    assert_int_equal(volume_name_check("a.b", why), -EINVAL);
    assert_non_null(strstr(why, "should not contain \".\" character."));
    memset(long_name, 'a', sizeof(long_name));
    long_name[VOLUME_NAME_BYTES_MAX] = '\0';
    assert_int_equal(volume_name_check(long_name, why), 0);
    long_name[VOLUME_NAME_BYTES_MAX] = 'a';
    long_name[VOLUME_NAME_BYTES_MAX + 1] = '\0';
    assert_int_equal(volume_name_check(long_name, why), -EINVAL);
    assert_string_equal(why, "Volume name exceeds 256 characters.");
}

static void assert_brick(const char *word, bool is_new, const char *wanted)
{
    char why[NAME_WHY_BYTES], *brick = NULL;

    int ret = brick_parse(word, is_new, &brick, why);
    assert_int_equal(ret, wanted ? 0 : -EINVAL);
    if (wanted)
        assert_string_equal(brick, wanted);
    else
        assert_true(why[0]);
    free(brick);
}

static void bricks_are_a_host_and_an_absolute_path(void **state)
{
    (void)state;
    assert_brick("h1:/b", true, "h1:/b");
    assert_brick("h1://b//c/", true, "h1:/b/c");
    assert_brick("h1:/", true, "h1:/");
    assert_brick("fe80::1:/b", true, "fe80::1:/b");
    assert_brick("h1:b", true, NULL);
    assert_brick(":/b", true, NULL);
    assert_brick("h1", true, NULL);
    assert_brick("", true, NULL);
    assert_brick("h1:/a:/b", true, NULL);
    assert_brick("localhost:/b", true, NULL);
    assert_brick("127.0.0.1:/b", true, NULL);
    assert_brick("0.1.2.3:/b", true, NULL);
    assert_brick("127.0.0.2:/b", true, "127.0.0.2:/b");
    assert_brick("localhost:/b", false, "localhost:/b"); /* of a volume that has it */
}

static void hosts_are_names_or_addresses(void **state)
{
    static const char *const good[] = {
        "h1", "a.b-c.d", "10.0.0.1", "fe80::1", "fe80::1%eth0", "::"
    };
    static const char *const bad[] = { "",      "-a",        "a-",        "a..b", "a_b", "a b",
                                       "1.2.3", "1.2.3.4.5", "300.1.1.1", ".",    "h$" };

    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(good); i++)
        assert_true(host_is_standard(good[i], strlen(good[i])));
    for (unsigned i = 0; i < ARRAY_SIZE(bad); i++)
        assert_false(host_is_standard(bad[i], strlen(bad[i])));
}

static void numbers_are_whole(void **state)
{
    uint64_t number = 7;

    (void)state;
    assert_int_equal(number_parse("18446744073709551615", &number), 0);
    assert_true(number == UINT64_MAX);
    assert_int_equal(number_parse("18446744073709551616", &number), -ERANGE);
    assert_int_equal(number_parse("", &number), -EINVAL);
    assert_int_equal(number_parse("-1", &number), -EINVAL);
    assert_int_equal(number_parse("1 ", &number), -EINVAL);
    assert_int_equal(number_parse("0x1", &number), -EINVAL);
    assert_int_equal(quantity_size("1.5KB", &number), 0);
    assert_int_equal(number, 1536);
    assert_int_equal(quantity_size("2gb", &number), 0);
    assert_true(number == 2ull << 30);
    assert_int_equal(quantity_size("100000PB", &number), -ERANGE);
    assert_int_equal(quantity_size("1XB", &number), -EINVAL);
    assert_int_equal(quantity_size("0x10", &number), -EINVAL);
    assert_int_equal(quantity_size("nan", &number), -EINVAL);
    assert_int_equal(quantity_size("1e400", &number), -ERANGE);
}

static void a_word_may_be_cut_while_it_is_one(void **state)
{
    static const char *const choices[] = { "start",    "status",        "stop",
                                           "disperse", "disperse-data", NULL };

    (void)state;
    assert_int_equal(word_choose("sto", choices), 2);
    assert_int_equal(word_choose("sta", choices), -ENOENT);
    assert_int_equal(word_choose("disperse", choices), 3);
    assert_int_equal(word_choose("disperse-", choices), 4);
    assert_int_equal(word_choose("", choices), -ENOENT);
    assert_int_equal(word_choose("stopp", choices), -ENOENT);
}

static void a_line_is_cut_at_blanks(void **state)
{
    char line[] = "\t volume  info\ta \r\n", none[] = " \n";
    char quoted[] = "\"domain users\" 'a\" b' o'neil \"open end\n";
    char **words;

    (void)state;
    assert_int_equal(line_split(line, &words), 3);
    assert_string_equal(words[0], "volume");
    assert_string_equal(words[2], "a");
    assert_null(words[3]);
    free(words);
    assert_int_equal(line_split(quoted, &words), 5);
    assert_string_equal(words[0], "domain users");
    assert_string_equal(words[1], "a\" b");
    assert_string_equal(words[2], "o'neil");
    assert_string_equal(words[3], "\"open");
    free(words);
    assert_int_equal(line_split(none, &words), 0);
    assert_null(words[0]);
    free(words);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(volume_names_are_letters_digits_and_two_signs),
        cmocka_unit_test(bricks_are_a_host_and_an_absolute_path),
        cmocka_unit_test(hosts_are_names_or_addresses),
        cmocka_unit_test(numbers_are_whole),
        cmocka_unit_test(a_word_may_be_cut_while_it_is_one),
        cmocka_unit_test(a_line_is_cut_at_blanks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
