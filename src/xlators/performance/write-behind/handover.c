/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Write-behind prevents a mount's hand-over while it has writes. Their errors are handed over. */
#include "graph/handover/translators.h"
#include "xlators/performance/write-behind/queue.h"

static void queues_check(struct handover *state, struct xlator *xl)
{
    AUTO(inode) inode = queues_oldest_file(xl->state);

    if (!inode)
        return;
    handover_note_obstacle(state, inode);
    handover_fail(state, -EBUSY, "it holds writes that the bricks have not accepted");
}

static void errors_transfer(struct handover *state, struct xlator *xl, struct fd *fd)
{
    const struct deferred_errors *known = slot_get(&fd->slots, xl);
    struct deferred_errors errors = known ? *known : (struct deferred_errors){ 0 };

    errors.for_write = -(int)handover_number(state, (uint64_t)-errors.for_write);
    errors.for_sync = -(int)handover_number(state, (uint64_t)-errors.for_sync);
    if (!state->is_loading || !(errors.for_write || errors.for_sync))
        return;
    if (deferred_errors_restore(xl->state, fd, &errors) < 0)
        handover_has(state, NULL);
    state->has_loaded_error = true;
}

const struct handover_ops write_behind_handover = { .xlator = queues_check, .fd = errors_transfer };
