/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/snapshots/inventory.h"

#include <limits.h>

#include "mgmt/snapshots/commands.h"

/* --- homes ------------------------------------------------------------------------------------ */

static bool is_taken(const struct inventory *inventory, const struct brick *brick)
{
    for (size_t i = 0; i < inventory->width; i++)
        if (inventory->copies[i].home == brick)
            return true;
    return false;
}

static bool set_uses_server(const struct inventory *inventory, size_t index, const gfid_t *node)
{
    const struct copy *set = &inventory->copies[index - index % inventory->set];

    for (size_t i = 0; i < inventory->set; i++)
        if (set[i].home && gfid_equal(&set[i].home->node, node))
            return true;
    return false;
}

/* A brick that has joined since, if possible on a server that the set does not use. */
static const struct brick *newcomer_find(const struct inventory *inventory, size_t index)
{
    const struct volume *volume = inventory->volume;
    const struct brick *found = NULL;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        const bool is_arbiter = volume->arbiter && (i + 1) % volume->replica == 0;
        if ((is_arbiter && !snapshot_is_arbiter(inventory->record, index)) ||
            brick->is_decommissioned || is_taken(inventory, brick))
            continue;
        if (!set_uses_server(inventory, index, &brick->node))
            return brick;
        found = found ?: brick;
    }
    return found;
}

/* The same brick, or else the one that has replaced it, or else a new one. */
static void homes_assign(struct inventory *inventory)
{
    const struct volume *volume = inventory->volume;
    struct copy *copies = inventory->copies;

    for_each_entry(entry, inventory->record) {
        const int same = brick_at(volume, &entry->node, entry->path);
        copies[entry_index].home = same < 0 ? NULL : &volume->bricks[same];
    }
    for_each_entry(entry, inventory->record) {
        const int successor = copies[entry_index].home ? -1 : brick_with_id(volume, entry);
        if (successor >= 0 && !is_taken(inventory, &volume->bricks[successor]))
            copies[entry_index].home = &volume->bricks[successor];
    }
    for (size_t i = 0; i < inventory->width; i++)
        copies[i].home = copies[i].home ?: newcomer_find(inventory, i);
}

/* A brick that was restored from a device has another path on the same storage. */
static bool is_beside(const struct snapshot_entry *entry, const struct brick *brick)
{
    if (!brick || !gfid_equal(&entry->node, &brick->node))
        return false;
    if (*entry->device)
        return strcmp(entry->path, brick->path) == 0 || strstr(brick->path, "/snaps/");
    const size_t bytes = snapshot_store_offset(brick->path);
    return snapshot_store_offset(entry->path) == bytes &&
           strncmp(entry->path, brick->path, bytes) == 0;
}

struct snapshot_entry inventory_entry_at_home(const struct inventory *inventory, size_t index,
                                              struct snapshot *record, size_t number)
{
    assert(inventory->copies[index].home);
    struct snapshot_entry entry = snapshot_entry_new(record, inventory->copies[index].home, number);

    entry.id = inventory->record->entries[index].id;
    return entry;
}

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

struct inventory *inventory_take(const struct volume *volume, const struct snapshot *record,
                                 const json_t *found)
{
    const size_t width = record->width;
    struct inventory *inventory = calloc(1, sizeof(*inventory) + width * sizeof(struct copy));

    if (!inventory)
        return NULL;
    *inventory = (struct inventory){ volume, record, width, (size_t)record->set };
    homes_assign(inventory);
    for_each_entry(entry, record) {
        struct copy *copy = &inventory->copies[entry_index];
        copy->is_stranded = !is_beside(entry, copy->home);
        copy->state = state_of(entry, found, copy->is_stranded);
    }
    return inventory;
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
