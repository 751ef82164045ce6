/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The stages between a decoded request and the brick's translators. stages.c has their table.
 *
 *     int example_stage(struct session *session, struct call *call, enum fop op, ...)
 *     {
 *         return check(...) ?: stage_next(STAGE_EXAMPLE, session, call, op, args, reply);
 *     }
 */
#pragma once

#include "graph/fop_call.h"

struct session;

/* In the order in which a request passes them. */
enum stage {
    STAGE_LEASE_RECALL,
    STAGE_REPLY_CACHE,
    STAGE_APPEND_FLAG,
    STAGE_EPOCH,
    STAGE_STANDING,
    STAGE_COMPOUND,
    STAGE_FOLLOW_UP,
    STAGE_BLOCK_CUTS,
    STAGE_CACHE_GRANT,
    STAGE_BATCH,
    STAGE_SWITCH_WAIT,
    STAGE_FOREIGN_READERS,
    STAGE_BLAME_NOTICE,
    STAGE_OPEN_RETRIES,
    STAGE_MIGRATION,
    STAGE_PLACEMENT,
    STAGE_COUNT
};

/* For each operation of one client, a bit for each stage that it passes. */
struct routes {
    uint32_t stages[FOP_COUNT];
};

typedef int stage_fn(struct session *session, struct call *call, enum fop op, const void *args,
                     void *reply);

void routes_init(struct routes *routes, const struct client *client) nowait;
const char *stage_name(enum stage stage) nowait;
/* Serves a request, from the first stage on. */
must_check stage_fn stages_call;
/* Passes a request from a stage to the following ones, and then to the export. The stage may also
 * issue other operations this way. */
must_check int stage_next(enum stage from, struct session *session, struct call *call, enum fop op,
                          const void *args, void *reply);
