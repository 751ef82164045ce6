/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/topology_change.h"

#include "mgmt/config/lost_blocks.h"
#include "mgmt/config/records/georep.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/config/topology.h"

/* It may come back empty, and geo-replication learns of that from the epoch. */
static bool ends_reset(const struct volume *before, const struct volume *after)
{
    for (unsigned i = 0; i < MIN(before->brick_count, after->brick_count); i++)
        if (before->bricks[i].is_out && !after->bricks[i].is_out)
            return true;
    return false;
}

/* A forced start accepts an empty directory, and no replica would fill it. That concerns a
 * secondary, and the readers of a journal that have yet to see a brick which was added. */
static bool may_empty_brick(const struct change *change)
{
    const struct volume *volume = change->volume;

    return (geo_is_secondary(volume) ||
            (volume_has(volume, JOURNAL_OPTION) && volume_topology_epoch(volume) > 0)) &&
           volume->type == VOLUME_DISTRIBUTE &&
           strcmp(command_text(change->request, "command", ""), "volume-start") == 0 &&
           command_truth(change->request, "force");
}

static unsigned set_count(const struct volume *volume)
{
    return volume->brick_count / volume_set_size(volume);
}

/* What a reader of the journals could not tell from the bricks that it finds. */
static int journals_note(const struct change *change, const struct volume *before)
{
    struct volume *after = change->volume;
    int ret = 0;

    if (set_count(after) == 1 && set_count(before) > 1) /* cluster/distribute needs it too */
        return volume_note_departure(after);
    if (!volume_has(after, JOURNAL_OPTION))
        return 0;
    if (after->brick_count != before->brick_count)
        return set_count(after) < set_count(before) ? volume_note_departure(after) : 0;
    for (unsigned i = 0; ret == 0 && i < after->brick_count; i++) {
        const struct brick *old = &before->bricks[i], *new = &after->bricks[i];
        if (may_empty_brick(change) || (old->is_out && !new->is_out) ||
            strcmp(old->host, new->host) != 0 || strcmp(old->path, new->path) != 0)
            ret = brick_note_renewal(after, i);
    }
    return ret;
}

/* A client that has not heard of lost blocks would read them as zeros from the new brick. */
static bool outdates_clients(const struct volume *before, const struct volume *after)
{
    return !volume_topology_equal(before, after) ||
           (ends_reset(before, after) &&
            (volume_has(after, JOURNAL_OPTION) || geo_is_secondary(after))) ||
           (lost_blocks_are_declared(after) && !lost_blocks_are_declared(before));
}

int topology_change_prepare(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *before = config_volume(config, change->name);
    const struct volume *after = config_volume(change->next, change->name);

    /* A volume that was never started has no clients. */
    if (!before || !after || after != change->volume || before->status == VOLUME_CREATED ||
        (!outdates_clients(before, after) && !may_empty_brick(change)))
        return 0;
    return volume_topology_raise(change->volume) ?: journals_note(change, before);
}
