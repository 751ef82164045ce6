/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A full brick must not keep a file from the other sinks. A heal without it leaves the marks that a
 * write leaves when it reaches every brick but that one. */
#include <errno.h>

#include "xlators/cluster/replicate/heal/heal_job.h"

int heal_omit_full(const struct heal *heal, struct heal_verdict *data)
{
    const brick_set full = replica_job(heal)->full;

    if (!full)
        return 0;
    const brick_set stale = heal_accused(&data->marks, BRICK_BIT(data->source)) & data->sinks &
                            ~heal_sources(heal, MARK_DATA);
    if ((full & ~stale) || data->sinks == full)
        return -ENOSPC;
    data->omitted = full;
    data->sinks &= ~full;
    assert(!(data->omitted & (data->equals | data->outranked)));
    return 0;
}

/* The healed copies have no record of what the omitted ones lack. */
int heal_blame_omitted(struct heal *heal, struct heal_verdict *data)
{
    struct heal_marks blame = { 0 };

    if (!data->omitted)
        return 0;
    for_each_brick(omitted, data->omitted) {
        data->marks.dirty[omitted] = 0;
        for_each_brick(i, heal->present) {
            blame.pending[i][omitted] = !(data->omitted & BRICK_BIT(i));
            data->marks.pending[i][omitted] = 0;
        }
    }
    return heal_ask_ranges(heal, heal->cluster->data_bricks & heal->mortar, RANGES_FORGET)
               ?: heal_mark(heal, (const struct heal_marks *[]){ &blame, NULL, NULL });
}
