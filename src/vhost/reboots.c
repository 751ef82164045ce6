/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/reboots.h"

#include <xxhash.h>

#include "api/api.h"
#include "graph/gate.h"

enum fate {
    FATE_KEPT,
    FATE_UNKNOWN, /* out of reach, then or now */
    FATE_LOST,
};

static uint64_t brick_id(const struct xlator *xl)
{
    return XXH3_64bits(xl->name, strlen(xl->name));
}

static struct graph *graph_of(glfs_t *fs)
{
    struct guest caller;
    const int ret = guest_enter(&caller, fs);

    assert(ret == 0);
    struct graph *graph = caller.volume->graph;
    guest_answer(&caller, ret);
    return graph;
}

void reboots_note(glfs_t *fs, struct boots *boots)
{
    struct graph *graph = graph_of(fs);
    uint64_t count = 0;

    graph_enter(graph);
    for (uint32_t i = 0; i < graph->count; i++) {
        struct xlator *xl = graph->xlators[i];
        if (xl->child_count == 0 && count++ < BOOTS_MAX) {
            boots->of[count - 1].brick = brick_id(xl);
            boots->of[count - 1].boot = xlator_link(xl).boot_digest;
        }
    }
    graph_leave(graph);
    boots->count = count;
}

static enum fate brick_fate(struct xlator *xl, const struct boots *boots)
{
    const uint64_t brick = brick_id(xl), boot = xlator_link(xl).boot_digest;

    for (uint64_t i = 0; i < boots->count && i < BOOTS_MAX; i++)
        if (boots->of[i].brick == brick && boots->of[i].boot && boot)
            return boots->of[i].boot == boot ? FATE_KEPT : FATE_LOST;
    return boots->count > BOOTS_MAX ? FATE_LOST : FATE_UNKNOWN;
}

/* A set with redundancy is taken to survive the loss of one brick, and no more. */
static enum fate fate_of(struct xlator *xl, const struct boots *boots)
{
    enum fate worst = FATE_KEPT;
    unsigned doubtful = 0;

    if (xl->child_count == 0)
        return brick_fate(xl, boots);
    for (unsigned i = 0; i < xl->child_count; i++) {
        const enum fate fate = fate_of(xl->children[i], boots);
        doubtful += fate != FATE_KEPT;
        worst = MAX(worst, fate);
    }
    const bool is_redundant = xl->type->children_hold != CHILDREN_HOLD_OTHER && xl->child_count > 1;
    return is_redundant && doubtful == 1 ? FATE_KEPT : worst;
}

bool reboots_lost_data(glfs_t *fs, const struct boots *boots)
{
    struct graph *graph = graph_of(fs);

    graph_enter(graph);
    const enum fate fate = fate_of(graph->top, boots);
    graph_leave(graph);
    return fate == FATE_LOST;
}
