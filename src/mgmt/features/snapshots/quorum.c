/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks a snapshot can do without. A majority of a replica set shares a brick with every
 * quorum, so it has each acknowledged change and the blame for those who missed it. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <xxhash.h>

#include "fop/standing.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/inventory.h"
#include "mgmt/features/snapshots/marks.h"
#include "mgmt/features/snapshots/slot.h"

static int standing_of(const json_t *reply, struct standing *ret_standing)
{
    const json_t *list = json_object_get(reply, "standing");
    uint8_t bytes[STANDING_BYTES_MAX];

    if (!step_succeeded(reply) || json_array_size(list) != sizeof(bytes))
        return -ENODATA;
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)json_integer_value(json_array_get(list, i));
    struct reader r = reader_of(bytes, sizeof(bytes));
    return standing_read(&r, ret_standing);
}

static bool is_below_floor(const struct standing *own, const char *brick_id,
                           const struct standing *witness)
{
    char key[XATTR_NAME_MAX + 1];

    snprintf(key, sizeof(key), "trusted.afr.%s", brick_id);
    for (uint32_t i = 0; i < witness->peer_count; i++)
        if (witness->peer[i].id == XXH64(key, strlen(key), 0) &&
            standing_lacks(own, witness->peer[i].floor))
            return true;
    return false;
}

bool quorum_has_vote(const struct snapshot *record, const json_t *replies, size_t index)
{
    const size_t set = (size_t)record->set, first = index - index % set;
    struct standing own, witness;

    if (standing_of(json_array_get(replies, index), &own) < 0)
        return false;
    if (record->type != VOLUME_REPLICATE)
        return true;
    for (size_t i = first; i < first + set; i++)
        if (i != index && standing_of(json_array_get(replies, i), &witness) == 0 &&
            is_below_floor(&own, record->entries[index].id, &witness))
            return false;
    return own.state == STANDING_FILLED;
}

static bool is_usable(const struct snapshot_entry *entry)
{
    return entry_has_copy(entry) && !entry_uses(entry, METHOD_BLANK) &&
           entry->dropped != ANSWER_YES;
}

/* A new snapshot has no whole copies yet, so it needs a majority of data bricks, or all fragments.
 * A set of fragments cannot be narrowed. */
int quorum_check(struct change *change, const struct snapshot *record)
{
    const bool is_new = snapshot_is(record, SNAPSHOT_CREATING) && !*record->source;
    const bool is_dispersed = record->type == VOLUME_DISPERSE;
    AUTO(inventory)
    inventory = inventory_take(change->next, config_volume(change->next, record->volume), record,
                               NULL);

    if (!inventory)
        return -ENOMEM;
    for_each_entry(entry, record)
        inventory->copies[entry_index].state = is_usable(entry) ? COPY_PRESENT : COPY_MISSING;
    for_each_entry(entry, record) {
        const bool is_needed = inventory_set_spare(inventory, entry_index, COPIES_CERTAIN) < 0 ||
                               (is_dispersed && (is_new || entry->dropped == ANSWER_YES));
        if (is_needed && !is_usable(entry))
            return refuse_as(change, ERROR_BRICK_DOWN,
                             refuse(change, "quorum is not met: brick %s:%s is needed, but %s",
                                    entry->host, entry->path, entry->absence ?: "it has no copy"));
    }
    return 0;
}

void entry_note_findings(struct snapshot_entry *entry, const json_t *reply)
{
    entry->is_examined = true;
    entry->stale = field_number(reply, "stale");
    entry->root_version = command_number(reply, "root-version", NUMBER_ABSENT);
}

/* A new brick of a dispersed set is blamed by nobody, but its root has no version. */
enum answer quorum_is_whole(const struct snapshot *record, size_t index)
{
    const size_t set = (size_t)record->set, first = index - index % set;
    bool is_stale = false, has_old_root = false, has_new_root = false;

    for (size_t i = first; i < first + set; i++) {
        const struct snapshot_entry *entry = &record->entries[i];
        if (!entry->is_examined)
            continue;
        if (entry->root_version == NUMBER_ABSENT)
            return ANSWER_NONE;
        is_stale |= entry->stale >> (index % set % MARKS_SET_MAX) & 1;
        *(entry->root_version ? &has_old_root : &has_new_root) = true;
    }
    return is_stale || (has_old_root && has_new_root) ? ANSWER_NO : ANSWER_YES;
}

/* A brick without a copy may have the only current version of a file, unless another has all. */
int quorum_check_sources(struct change *change, const struct snapshot *record)
{
    const size_t set = (size_t)record->set;

    for (size_t first = 0; first < record->width; first += set) {
        const struct snapshot_entry *absent = NULL;
        uint64_t stale = 0;
        bool has_source = false;
        for (size_t i = 0; i < set; i++)
            stale |= (uint64_t)record->entries[first + i].stale;
        for (size_t i = 0; i < set; i++, stale >>= 1)
            if (entry_has_copy(snapshot_entry(record, first + i)))
                has_source |= !(stale & 1);
            else
                absent = snapshot_entry(record, first + i);
        if (absent && !has_source)
            return refuse_as(change, ERROR_BRICK_DOWN,
                             refuse(change,
                                    "brick %s:%s is needed, because each of its replicas waits "
                                    "for self-heal, but %s",
                                    absent->host, absent->path,
                                    absent->absence ?: "it has no copy"));
    }
    return 0;
}

static bool is_whole(const struct snapshot_entry *entry)
{
    return entry->whole == ANSWER_YES;
}

/* No heal runs in a set that lacks a brick. After a failure such files give errors. */
void quorum_reinstate(struct glusterd *glusterd, const struct inventory *inventory)
{
    enum {
        LIMIT_S = 30
    };
    const unsigned absent = STATE_BIT(COPY_MISSING) | STATE_BIT(COPY_OFFLINE);

    if (inventory->record->type != VOLUME_REPLICATE || inventory->record->active == ANSWER_NONE)
        return;
    AUTO(snapshot) record = snapshot_copy(inventory->record);
    for_each_entry(entry, record)
        if (inventory->copies[entry_index].state != COPY_PRESENT ||
            inventory_set_holders(inventory, entry_index, absent) == 0)
            entry->whole = ANSWER_NONE;
    if (record)
        json_decref(steps_run(glusterd, record, "reinstate", is_whole, LIMIT_S));
}

int brick_with_id(const struct volume *volume, const struct snapshot_entry *entry)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].id && strcmp(entry->id, volume->bricks[i].id) == 0)
            return (int)i;
    return -ENOENT;
}

static size_t dropped_in(const struct snapshot *record, size_t first, size_t set)
{
    size_t count = 0;

    for (size_t i = first; i < first + set; i++)
        count += record->entries[i].dropped == ANSWER_YES;
    return count;
}

/* remove-brick has taken a brick from every set, so each has one that the volume no longer has. */
int quorum_narrow(struct change *change, struct snapshot *record)
{
    const struct volume *volume = config_volume(change->next, record->volume);
    const size_t set = (size_t)record->set;
    size_t count = 0;

    for (size_t first = 0; first < record->width; first += set)
        count = MAX(count, dropped_in(record, first, set));
    if (count == 0)
        return 0;
    for (size_t i = record->width; i-- > 0;) {
        struct snapshot_entry *entry = snapshot_entry(record, i);
        if (dropped_in(record, i - i % set, set) < count && brick_with_id(volume, entry) < 0) {
            entry->dropped = ANSWER_YES;
            entry->absence = "it has left the volume";
        }
        if (i % set == 0 && dropped_in(record, i, set) < count)
            return refuse(change, "A brick without a copy has left the volume, and the other "
                                  "replica sets cannot do without one");
    }
    const int ret = quorum_check(change, record);
    if (ret == 0)
        snapshot_set_replicas(record, set - count);
    return ret;
}
