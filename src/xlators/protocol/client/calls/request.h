/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One try of an operation: finds the numbers of its open files, sends it, and remembers what a
 * success has changed. */
#pragma once

#include "xlators/protocol/client/connection/exchange.h"

/* remote_attempt's arguments, for bulk.c, which may need several requests for a READ or WRITE. */
struct attempt {
    struct remote *remote;
    struct call *call;
    enum fop op;
    void *reply;
    struct visit *visit;
    enum fate *fate;
};
/* One request. A WRITE with BULK_PAYLOAD_KEY goes without its payload. */
must_check int attempt_send(const struct attempt *attempt, const void *args);

/* An unlock or a flush: fine where there is nothing left to give up. */
static inline bool is_giving_up(enum fop op, const void *args)
{
    return op == FOP_FLUSH ||
           (op == FOP_LK && ((const struct lk_args *)args)->lock.type == RANGE_UNLOCK &&
            ((const struct lk_args *)args)->cmd != LK_GETLK);
}
