/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes expiry and restores yield to applications. */
#include "core/env.h"
#include "graph/gate.h"
#include "xlators/features/trash/keeper/keeper.h"
#include "xlators/features/trash/sets.h"

static bool pause_must_end(void *arg)
{
    const struct trash_keeper *keeper = arg;

    return keeper->is_stopping || gate_is_shut(keeper->io.xl->graph);
}

static bool is_roomy(const struct fsstat *stat)
{
    const double free_share = 1 - TRASH_WATCH_PERCENT / 100.0;

    return (double)stat->bavail >= free_share * (double)stat->blocks &&
           (double)stat->ffree >= free_share * (double)stat->files;
}

/* The volume's own figures show a quota. */
static bool has_plenty_of_space(const struct trash_io *io)
{
    struct fsstat stat;

    for (uint32_t set = 0; set < trash_sets_count(io); set++)
        if (trash_set_statfs(io, set, &stat) < 0 || !is_roomy(&stat))
            return false;
    return trash_statfs(io, &stat) == 0 && is_roomy(&stat);
}

int trash_pace(struct trash_keeper *keeper, struct trash_pacing *pacing)
{
    struct xlator *xl = keeper->io.xl;

    if (!pacing->checked_ns || (pacing->is_on && env_now_ns() >= pacing->checked_ns + NS_PER_S)) {
        const bool was_on = pacing->is_on;
        pacing->is_on = has_plenty_of_space(&keeper->io);
        pacing->checked_ns = env_now_ns();
        if (was_on && !pacing->is_on)
            return -ECANCELED;
    }
    if (!pacing->is_on)
        return 0;
    graph_enter(xl->graph);
    pacer_pause(&keeper->pacer, &(struct pace){ .owner = xl,
                                                .sets = { xl },
                                                .bytes = PACER_ENTRY_BYTES,
                                                .is_urgent = true,
                                                .must_end = pause_must_end,
                                                .arg = keeper,
                                                .job = pacing->job });
    graph_leave(xl->graph);
    return 0;
}
