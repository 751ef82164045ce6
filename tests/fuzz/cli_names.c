/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever is typed: no crash; a brick that is refused has a reason, and one that was accepted is
 * accepted again, as the same. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "cli/names.h"
#include "core/option.h"
#include "core/quantity.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void word_check(const char *word)
{
    static char why[NAME_WHY_BYTES];
    char *brick = NULL, *again = NULL;
    uint64_t number;

    if (volume_name_check(word, why) == 0)
        assert(*word && strlen(word) <= VOLUME_NAME_BYTES_MAX && !strchr(word, '/'));
    (void)host_is_standard(word, strlen(word));
    if (number_parse(word, &number) == 0)
        assert(*word && strspn(word, "0123456789") == strlen(word));
    if (quantity_size(word, &number) == 0)
        assert(number <= INT64_MAX);
    if (brick_parse(word, true, &brick, why) == 0) {
        assert(brick_parse(brick, true, &again, why) == 0 && strcmp(brick, again) == 0);
        assert(strstr(brick, ":/") && !strstr(strstr(brick, ":/"), "//"));
    } else {
        assert(why[0]);
    }
    free(brick);
    free(again);
}

/* Whatever is respelled is valid in a volfile. */
static void quantity_check(const char *text)
{
    static const enum option_type types[] = { OPT_SIZE, OPT_TIME, OPT_INT };
    char buffer[QUANTITY_TEXT_SIZE], error[OPTION_ERROR_SIZE];
    uint64_t percent;
    int64_t seconds;

    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        const struct option row = { .type = types[i] };
        const char *value = quantity_respell(&row, 1000, text, buffer);
        assert(value == text || option_validate(&row, "", value, error) == 0);
    }
    assert(quantity_whole_percent(text, &percent) < 0 || percent <= INT32_MAX);
    assert(quantity_date(text, ZONE_UTC, &seconds) < 0 || seconds >= 0);
    assert(quantity_time_of_day(text, &seconds) < 0 || (seconds >= 0 && seconds < 86400));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *line = strndup((const char *)data, size), **words;

    quantity_check(line);
    int count = line_split(line, &words);
    for (int i = 0; i < count; i++)
        word_check(words[i]);
    assert(count < 0 || !words[count]);
    if (count >= 0)
        free(words);
    free(line);
    return 0;
}
