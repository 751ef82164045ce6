/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/inventory.h"

#include <limits.h>

#include "mgmt/features/snapshots/commands.h"

/* --- states ----------------------------------------------------------------------------------- */

static enum copy_state state_of(const struct snapshot_entry *entry, const json_t *found,
                                bool is_stranded)
{
    char node[UUID_TEXT_SIZE];
    const json_t *server = json_object_get(found, gfid_format(&entry->node, node));
    const long long state = field_number(server, entry->copy);

    if (!entry_has_copy(entry) || (json_is_null(server) && is_stranded))
        return COPY_MISSING;
    if (state > COPY_UNKNOWN && state <= COPY_OFFLINE)
        return (enum copy_state)state;
    return entry->is_lost                  ? COPY_MISSING
           : entry->stage == STAGE_FILLING ? COPY_FILLING
                                           : COPY_UNKNOWN;
}

struct inventory *inventory_take(const struct config *config, const struct volume *volume,
                                 const struct snapshot *record, const json_t *found)
{
    const size_t width = record->width;
    AUTO(inventory) inventory = calloc(1, sizeof(*inventory) + width * sizeof(struct copy));

    if (!inventory)
        return NULL;
    *inventory = (struct inventory){ volume, record, width, (size_t)record->set };
    if (homes_assign(inventory, config) < 0)
        return NULL;
    for_each_entry(entry, record) {
        struct copy *copy = &inventory->copies[entry_index];
        copy->state = state_of(entry, found, copy->is_stranded);
    }
    return TAKE(inventory);
}

void inventory_note_losses(const struct inventory *inventory)
{
    for_each_entry(entry, inventory->record) {
        const enum copy_state state = inventory->copies[entry_index].state;
        if (state == COPY_MISSING && entry_has_copy(entry))
            entry->is_lost = true;
        else if (state != COPY_OFFLINE)
            entry->is_lost = false;
    }
}

/* --- redundancy ------------------------------------------------------------------------------- */

size_t inventory_set_holders(const struct inventory *inventory, size_t index, unsigned states)
{
    const size_t first = index - index % inventory->set;
    size_t count = 0;

    for (size_t i = first; i < first + inventory->set; i++)
        count += (STATE_BIT(inventory->copies[i].state) & states) &&
                 !snapshot_is_arbiter(inventory->record, i);
    return count;
}

/* Replicas suffice if one is whole, or by the rule for taking a snapshot (quorum.c). Fragments that
 * waited for self-heal may all be needed by some file. */
int inventory_set_spare(const struct inventory *inventory, size_t index, unsigned states)
{
    const struct snapshot *record = inventory->record;
    const size_t first = index - index % inventory->set;
    const int set = (int)inventory->set;
    const int holders = (int)inventory_set_holders(inventory, index, states);
    bool is_unhealed = false;
    int whole = 0;

    for (size_t i = first; i < first + inventory->set; i++) {
        is_unhealed |= record->entries[i].whole == ANSWER_NO;
        whole += record->entries[i].whole == ANSWER_YES &&
                 (STATE_BIT(inventory->copies[i].state) & states) &&
                 !snapshot_is_arbiter(record, i);
    }
    if (record->type != VOLUME_DISPERSE)
        return MAX(whole - 1, holders - (set / 2 + 1));
    const int spare = holders - (set - (int)record->redundancy);
    return spare < 0 ? -1 : is_unhealed ? 0 : spare;
}

int inventory_spare(const struct inventory *inventory, unsigned states)
{
    int least = INT_MAX;

    for (size_t first = 0; first < inventory->width; first += inventory->set)
        least = MIN(least, inventory_set_spare(inventory, first, states));
    return least;
}

bool inventory_has_data(const struct inventory *inventory, unsigned states)
{
    if (inventory->record->type == VOLUME_DISPERSE)
        return inventory_spare(inventory, states) >= 0;
    for (size_t first = 0; first < inventory->width; first += inventory->set)
        if (inventory_set_holders(inventory, first, states) == 0)
            return false;
    return true;
}

json_t *inventory_explain(const struct inventory *inventory)
{
    const char *name = inventory->record->name;

    for_each_entry(entry, inventory->record)
        if (inventory->copies[entry_index].state == COPY_OFFLINE)
            return json_sprintf("Snapshot %s has too few copies without brick %s:%s, whose disk is "
                                "not mounted or has failed",
                                name, entry->host, entry->path);
    if (inventory_has_data(inventory, COPIES_LIKELY))
        return json_sprintf("The copy that is left of snapshot %s may have been out of date "
                            "when it was taken. Put an old disk back, or accept that copy with "
                            "'gluster snapshot repair %s force'",
                            name, name);
    return json_sprintf("Snapshot %s has too few copies left. Put the old disks back, or delete it",
                        name);
}
