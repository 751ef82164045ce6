/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The replies on which a brick is given up. A key that is missing, or of another type, never means
 * "nothing found": the parsers then return -EBADMSG. -EREMOTE: the reply is a failure. The texts
 * are borrowed from the reply. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* Of "heal-last-copies". */
struct copies_verdict {
    const char *obstacle; /* or "" */
    int is_connected, holds_quorum, fills_others;
    int error; /* that has ended the search */
    json_int_t last_copies;
    const char *example; /* the path of one */
};
must_check int copies_verdict_parse(json_t *reply, struct copies_verdict *ret_verdict) nowait;

/* Of "brick-leftover". */
struct leftover_verdict {
    const char *file; /* that still has data, or NULL */
    int is_unfinished, has_begun;
    json_int_t passed, total;
};
must_check int leftover_verdict_parse(json_t *reply, struct leftover_verdict *ret_verdict) nowait;
