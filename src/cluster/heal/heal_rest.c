/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The heal daemon of a healthy set that nobody changes rests: it stops its heartbeats, and only
 * asks the bricks whether it may go on resting. Each brick is asked by its own server's daemon as
 * often as standings are read otherwise, so stamps follow a change just as soon. */
#include "cluster/heal/heal_daemon.h"
#include "core/env.h"
#include "fop/standing.h"
#include "graph/gate.h"

#define QUIET_NS (60 * NS_PER_S) /* before a rest */
#define ASK_ALL_NS (10 * NS_PER_S)

void heal_rest_end(struct healer *healer)
{
    healer->rest.busy_ns = env_now_ns();
    healer->rest.is_resting = false;
}

/* Any job may have restarted the heartbeats. */
static brick_set bricks_to_ask(struct healer *healer)
{
    struct heal_rest *rest = &healer->rest;

    if (rest->is_resting && rest->jobs == healer->jobs && env_now_ns() < rest->ask_all_ns)
        return rest->own;
    rest->jobs = healer->jobs;
    rest->ask_all_ns = env_now_ns() + ASK_ALL_NS;
    return healer->cluster->all;
}

static bool bricks_agree(struct healer *healer)
{
    const struct cluster_view view = view_internal(healer->cluster, PID_SELF_HEAL);
    const brick_set asked = bricks_to_ask(healer) & view.members;

    for_each_brick(i, healer->cluster->all)
        if (!(view.members & BRICK_BIT(i)) || !view.link[i].is_mortar)
            return false;
    const struct ipc_args args = { .op = STANDING_REST };
    AUTO(fanout) fan = asked ? view_fanout(&view, asked, FOP_IPC, &args) : NULL;
    return legs_succeeded(fan) == asked;
}

bool heal_rest_poll(struct healer *healer)
{
    struct heal_rest *rest = &healer->rest;

    graph_enter(healer->xl->graph);
    /* A job may hold locks, which need heartbeats. */
    const bool may_ask = healer->running_jobs == 0 && env_now_ns() >= rest->busy_ns + QUIET_NS;
    rest->is_resting = may_ask && bricks_agree(healer);
    graph_leave(healer->xl->graph);
    if (may_ask && !rest->is_resting)
        heal_rest_end(healer);
    return rest->is_resting;
}
