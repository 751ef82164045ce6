/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/stages.h"

#include "graph/gate.h"
#include "xlators/protocol/server/batch.h"
#include "xlators/protocol/server/compat/append_flag.h"
#include "xlators/protocol/server/compat/blame_notice.h"
#include "xlators/protocol/server/compat/foreign_readers.h"
#include "xlators/protocol/server/compat/switch_wait.h"
#include "xlators/protocol/server/compound.h"
#include "xlators/protocol/server/follow_up.h"
#include "xlators/protocol/server/leases/cache_grant.h"
#include "xlators/protocol/server/leases/lease_grant.h"
#include "xlators/protocol/server/session.h"

/* Sets of operations. */
#define OP(name) (UINT64_C(1) << FOP_##name)
#define CHANGES (UINT64_C(1) << FOP_COUNT)
#define DATA_CHANGES (CHANGES << 1)
#define EVERYTHING UINT64_MAX

static_assert(FOP_COUNT + 2 <= 64, "a set of operations fits into one word");
static_assert(STAGE_COUNT < 32, "a route fits into struct routes");

static const struct stage_row {
    const char *name;
    stage_fn *serve;
    uint64_t any, mortar, glusterfs; /* the operations that pass it, by the kind of client */
} rows[STAGE_COUNT] = {
    /* clang-format off */
    [STAGE_LEASE_RECALL] = { "lease-recall", lease_recall_stage,
        .any = OP(OPEN) | OP(SETATTR) | OP(FSETATTR) },
    /* Before the epoch: a change that has been made is acknowledged in any epoch. */
    [STAGE_REPLY_CACHE] = { "reply-cache", reply_cache_stage,
        .mortar = CHANGES | OP(OPEN) },
    [STAGE_APPEND_FLAG] = { "append-flag", append_flag_stage,
        .glusterfs = OP(WRITEV) },
    /* Before the compound, so that all its steps run in one epoch. */
    [STAGE_EPOCH] = { "epoch", epoch_stage,
        .any = EVERYTHING },
    [STAGE_STANDING] = { "standing", standing_stage,
        .any = CHANGES | OP(IPC) },
    [STAGE_COMPOUND] = { "compound", compound_stage,
        .any = OP(XATTROP) | OP(CREATE) | OP(MKNOD) | OP(WRITEV) | OP(SETATTR) | OP(FSETATTR),
        .mortar = OP(STAT) },
    [STAGE_FOLLOW_UP] = { "follow-up", follow_up_stage,
        .mortar = OP(WRITEV) | OP(MKDIR) | OP(RMDIR) },
    /* Before the cache and migration, which must see the data that it writes back. */
    [STAGE_BLOCK_CUTS] = { "block-cuts", block_cuts_stage,
        .glusterfs = EVERYTHING },
    /* Before migration, so that a freeze does not wait for a recall. */
    [STAGE_CACHE_GRANT] = { "cache-grant", cache_grant_stage,
        .any = CHANGES | OP(OPEN) | OP(IPC) | OP(LOOKUP) | OP(STAT) | OP(FSTAT) | OP(READDIRP) },
    /* After the cache, which recalls once for all, and before the stages that look at ranges. */
    [STAGE_BATCH] = { "batch", batch_stage,
        .mortar = OP(WRITEV) },
    [STAGE_SWITCH_WAIT] = { "switch-wait", switch_wait_stage,
        .glusterfs = OP(LOOKUP) },
    [STAGE_FOREIGN_READERS] = { "foreign-readers", foreign_readers_stage,
        .mortar = DATA_CHANGES },
    [STAGE_BLAME_NOTICE] = { "blame-notice", blame_notice_stage,
        .mortar = OP(XATTROP) | OP(FXATTROP) },
    [STAGE_OPEN_RETRIES] = { "open-retries", open_retries_stage,
        .any = OP(UNLINK) | OP(RENAME), .glusterfs = OP(LOOKUP) | OP(OPEN) | OP(CREATE) },
    [STAGE_MIGRATION] = { "migration", migration_stage,
        .any = EVERYTHING },
    /* Inside migration, so that the layout stays the same between the check and the creation. */
    [STAGE_PLACEMENT] = { "placement", placement_stage,
        .glusterfs = OP(LOOKUP) | OP(ENTRYLK) | OP(SYMLINK) | OP(MKNOD) | OP(LINK) | OP(UNLINK) },
    /* clang-format on */
};

static bool set_has(uint64_t set, enum fop op)
{
    return (set >> op & 1) || ((set & CHANGES) && fop_info[op].modifies != MODIFIES_NOTHING) ||
           ((set & DATA_CHANGES) && fop_info[op].modifies == MODIFIES_DATA);
}

void routes_init(struct routes *routes, const struct client *client)
{
    *routes = (struct routes){ 0 };
    for (enum stage stage = 0; stage < STAGE_COUNT; stage++) {
        const struct stage_row *row = &rows[stage];
        const uint64_t own = client_is_glusterfs(client) ? row->glusterfs : row->mortar;

        assert(row->serve);
        for (enum fop op = 0; op < FOP_COUNT; op++)
            if (set_has(row->any | own, op))
                routes->stages[op] |= 1u << stage;
    }
}

const char *stage_name(enum stage stage)
{
    assert(stage < STAGE_COUNT);
    return rows[stage].name;
}

static int serve_from(unsigned first, struct session *session, struct call *call, enum fop op,
                      const void *args, void *reply)
{
    const unsigned left = session->routes.stages[op] >> first;

    if (!left)
        return graph_call(session->server->graph, &session->export_, call, op, args, reply);
    return rows[first + __builtin_ctz(left)].serve(session, call, op, args, reply);
}

int stages_call(struct session *session, struct call *call, enum fop op, const void *args,
                void *reply)
{
    assert(session->routes.stages[op]);
    return serve_from(0, session, call, op, args, reply);
}

int stage_next(enum stage from, struct session *session, struct call *call, enum fop op,
               const void *args, void *reply)
{
    return serve_from(from + 1, session, call, op, args, reply);
}
