/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The parts of a brick's report to glusterd (docs/management.md). Each is the answer to one
 * question. */
#pragma once

#include "rpc/json_fields.h"

/* In the order in which they are read. Those from REPORT_PENDING on may wait for the disk. */
enum report_part {
    REPORT_WATCH,
    REPORT_CLIENTS,
    REPORT_PENDING,
    REPORT_QUARANTINE,
    REPORT_DATA,
    REPORT_PARTS
};

static inline const char *report_part_name(enum report_part part)
{
    static const char *const names[REPORT_PARTS] = { "disk-state", "clients", "pending-count",
                                                     "quarantine-list", "data-state" };

    return names[part];
}

/* must_test: the brick goes on testing its disk, even while that is fast. */
static inline json_t *report_question(enum report_part part, bool must_test)
{
    return json_pack("{s:s, s:s, s:b, s:s}", "command", "ask", "what", report_part_name(part),
                     "test", must_test, "which", "/");
}

/* The pool's own daemons do not count as clients. */
static inline bool report_omits_client(const json_t *connection)
{
    return field_is(connection, "kind", "glustershd") ||
           field_is(connection, "kind", "rebalance") || field_is(connection, "kind", "trash");
}
