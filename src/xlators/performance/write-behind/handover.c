/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Write-behind prevents a mount's hand-over while it has writes, or errors to report. */
#include "graph/handover/translators.h"
#include "xlators/performance/write-behind/queue.h"

static void queues_check(struct handover *state, struct xlator *xl)
{
    struct write_behind *wb = xl->state;

    HOLD(&wb->mutex);
    if (!TAILQ_EMPTY(&wb->chunks))
        handover_fail(state, -EBUSY, "it holds writes that the bricks have not accepted");
}

static void errors_check(struct handover *state, struct xlator *xl, struct fd *fd)
{
    const struct deferred_errors *errors = slot_get(&fd->slots, xl);

    if (errors && (errors->for_write || errors->for_sync))
        handover_refuse_unsynced(state, fd->inode);
}

const struct handover_ops write_behind_handover = { .xlator = queues_check, .fd = errors_check };
