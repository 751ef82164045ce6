/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/sync/timed_sync.h"

#include "core/env.h"
#include "fop/keys.h"
#include "graph/fop_call.h"
#include "graph/gate.h"
#include "xlators/mount/fuse/sync/syncfs.h"

#define INTERVAL_NS (500 * NS_PER_MS)
#define SYNC_LIMIT_NS (10 * NS_PER_S)
#define REPORT_LIMIT_NS (200 * NS_PER_MS)

/* A brick that is not connected is told when its next session has begun. */
static bool bricks_tell(struct xlator *xl, struct dict *xdata)
{
    const struct xlator_link link = xlator_link(xl);
    struct call call = { .deadline_ns = env_now_ns() + REPORT_LIMIT_NS, .fail_fast = true };
    struct ipc_reply out = { 0 };
    bool are_told = true;

    for (uint32_t i = 0; i < xl->child_count; i++)
        are_told &= bricks_tell(xl->children[i], xdata);
    if (xl->child_count > 0 || !link.connection || !link.is_mortar)
        return are_told;
    const int ret = fop_ipc(xl, &call, &(struct ipc_args){ .op = STANDING_GET, .xdata = xdata },
                            &out);
    ipc_reply_fini(&out);
    return ret != -ETIMEDOUT;
}

static void report(struct fuse *fuse, bool is_timed)
{
    struct graph *graph = fuse->xl->graph;
    struct bell *bell = &fuse->bell;
    const uint64_t sessions = graph->brick_sessions;

    if (is_timed == bell->has_reported && (!is_timed || sessions == bell->reported_sessions))
        return;
    AUTO(dict) xdata = dict_new();
    if (!xdata || dict_set_int(xdata, TIMED_SYNC_KEY, is_timed) < 0)
        return;
    graph_enter(graph);
    if (bricks_tell(fuse_child(fuse), xdata)) {
        bell->has_reported = is_timed;
        bell->reported_sessions = sessions;
    }
    graph_leave(graph);
}

uint64_t timed_sync_run(struct fuse *fuse)
{
    const enum bell_state state = fuse->bell.state;
    const bool is_timed = state == BELL_FAILED || (state == BELL_WORKING && fuse->bell.misses_sync);

    if (state == BELL_OFF)
        return 0;
    if (is_timed) /* a failure is left for the next sync */
        (void)syncfs_unheard(fuse, env_now_ns() + SYNC_LIMIT_NS);
    report(fuse, is_timed);
    return INTERVAL_NS;
}
