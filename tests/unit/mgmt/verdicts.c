/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/verdicts.h"

#include <errno.h>

#include "../core/backends.h"

/* Takes single quotes for double ones. */
static json_t *reply_of(const char *fields)
{
    char text[256];

    snprintf(text, sizeof(text), "{%s%s'ret': 0}", fields, *fields ? ", " : "");
    for (char *quote; (quote = strchr(text, '\''));)
        *quote = '"';
    return json_loads(text, 0, NULL);
}

static long long last_copies(const char *fields)
{
    json_auto_t *reply = reply_of(fields);
    struct copies_verdict verdict;

    return copies_verdict_parse(reply, &verdict) ?: verdict.last_copies;
}

static int is_empty(const char *fields)
{
    json_auto_t *reply = reply_of(fields);
    struct leftover_verdict verdict;

    return leftover_verdict_parse(reply, &verdict) ?: !verdict.file && !verdict.is_unfinished;
}

static void a_missing_key_never_frees_a_replica(void)
{
    check_equal(last_copies("'is-connected': true"), 0);
    check_equal(last_copies("'error': 0, 'entries': []"), 0);
    check_equal(last_copies("'error': 0, 'entries': [{}], 'last-copy': 2"), 2);
    check_equal(last_copies(""), -EBADMSG);
    check_equal(last_copies("'is-connected': true, 'entries': []"), -EBADMSG);
    check_equal(last_copies("'is-connected': true, 'obstacle': 1"), -EBADMSG);
    check_equal(last_copies("'error': 0, 'entries': [{}]"), -EBADMSG);
    check_equal(last_copies("'error': 0, 'entries': [], 'last-copy': '2'"), -EBADMSG);
}

static void a_missing_key_never_ends_a_search_in_parts(void)
{
    check_equal(is_empty("'passed': 9, 'has-begun': true, 'unfinished': false"), true);
    check_equal(is_empty("'file': '/a'"), false);
    check_equal(is_empty("'passed': 9, 'has-begun': true"), -EBADMSG);
    check_equal(is_empty(""), -EBADMSG);
    check_equal(is_empty("'file': null"), -EBADMSG);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_missing_key_never_frees_a_replica, SIM_ONLY),
        FIBER_CASE(a_missing_key_never_ends_a_search_in_parts, SIM_ONLY),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
