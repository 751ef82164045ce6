/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where self-heal yields to applications (job/pacer.h). */
#include "cluster/heal/heal_daemon.h"

static bool must_end(void *heal)
{
    return heal_must_yield(heal);
}

static void heal_pause(struct heal *heal, uint64_t bytes)
{
    const struct pace pace = {
        .owner = heal->xl,
        .sets = { heal->xl },
        .bytes = bytes + atomic_exchange(&heal->healer->unpaced_bytes, 0),
        .is_urgent = heal->present && heal->healer->ops->lacks_redundancy(heal),
        .must_end = must_end,
        .arg = heal,
    };

    if (heal->settings.is_daemon)
        pacer_pause(&heal->healer->pacer, &pace);
}

bool heal_may_hurry(const struct heal *heal)
{
    return !heal->settings.is_daemon || pacer_may_hurry(&heal->healer->pacer);
}

void heal_pace_count(struct heal *heal, uint64_t bytes)
{
    heal->healer->unpaced_bytes += bytes;
}

void heal_pace_entries(struct heal *heal, unsigned count)
{
    heal_pause(heal, (uint64_t)count * PACER_ENTRY_BYTES);
}

/* Otherwise the sinks collect dirty pages at the speed of memory, and applications' syncs wait
 * behind them. */
int heal_pace_data(struct heal *heal, brick_set sinks)
{
    const int ret = pacer_is_yielding(&heal->healer->pacer)
                        ? heal_send(heal, sinks, FOP_FSYNC, fsync, .fd = heal->fd)
                        : 0;

    if (ret < 0)
        return ret;
    heal_pause(heal, 0);
    heal_transfer_await_turn(heal);
    return 0;
}
