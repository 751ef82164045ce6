/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks a snapshot can do without. A majority of a replica set shares a brick with every
 * quorum, so it has each acknowledged change and the blame for those who missed it. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <xxhash.h>

#include "fop/standing.h"
#include "mgmt/snapshots/commands.h"
#include "mgmt/snapshots/inventory.h"
#include "mgmt/snapshots/marks.h"
#include "mgmt/snapshots/slot.h"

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

bool quorum_has_vote(const json_t *record, const json_t *replies, size_t index)
{
    const size_t set = (size_t)command_number(record, "set", 1), first = index - index % set;
    struct standing own, witness;

    if (standing_of(json_array_get(replies, index), &own) < 0)
        return false;
    if (command_number(record, "type", 0) != VOLUME_REPLICATE)
        return true;
    for (size_t i = first; i < first + set; i++)
        if (i != index && standing_of(json_array_get(replies, i), &witness) == 0 &&
            is_below_floor(&own, field(snapshot_entry(record, index), "id"), &witness))
            return false;
    return own.state == STANDING_FILLED;
}

static bool is_usable(const json_t *entry)
{
    return entry_has_copy(entry) && !field_is(entry, "method", METHOD_BLANK) &&
           !command_truth(entry, "dropped");
}

/* A new snapshot has no whole copies yet, so it needs a majority of data bricks, or all fragments.
 * A set of fragments cannot be narrowed. */
int quorum_check(struct change *change, const json_t *record)
{
    const bool is_new = field_is(record, "state", SNAPSHOT_CREATING) && !*field(record, "source");
    const bool is_dispersed = field_number(record, "type") == VOLUME_DISPERSE;
    AUTO(inventory)
    inventory = inventory_take(config_volume(change->next, field(record, "volume")), record, NULL);

    if (!inventory)
        return -ENOMEM;
    for_each_in(entry, record, "bricks")
        inventory->copies[entry_index].state = is_usable(entry) ? COPY_PRESENT : COPY_MISSING;
    for_each_in(entry, record, "bricks") {
        const bool is_needed = inventory_set_spare(inventory, entry_index, COPIES_CERTAIN) < 0 ||
                               (is_dispersed && (is_new || command_truth(entry, "dropped")));
        if (is_needed && !is_usable(entry))
            return refuse_as(change, ERROR_BRICK_DOWN,
                             refuse(change, "quorum is not met: brick %s:%s is needed, but %s",
                                    field(entry, "host"), field(entry, "path"),
                                    command_text(entry, "absence", "it has no copy")));
    }
    return 0;
}

/* A new brick of a dispersed set is blamed by nobody, but its root has no version. */
json_t *quorum_is_whole(const json_t *record, const json_t *findings, size_t index)
{
    const size_t set = (size_t)command_number(record, "set", 1), first = index - index % set;
    bool is_stale = false, has_old_root = false, has_new_root = false;

    for (size_t i = first; i < first + set; i++) {
        const json_t *found = json_array_get(findings, i);
        if (!field_is_known(found, "stale"))
            continue;
        if (!field_is_known(found, "root-version"))
            return NULL;
        is_stale |= field_number(found, "stale") >> (index % set % MARKS_SET_MAX) & 1;
        *(field_number(found, "root-version") ? &has_old_root : &has_new_root) = true;
    }
    return json_boolean(!is_stale && !(has_old_root && has_new_root));
}

/* A brick without a copy may have the only current version of a file, unless another has all. */
int quorum_check_sources(struct change *change, const json_t *record)
{
    const size_t set = (size_t)command_number(record, "set", 1);

    for (size_t first = 0; first < snapshot_width(record); first += set) {
        const json_t *absent = NULL;
        uint64_t stale = 0;
        bool has_source = false;
        for (size_t i = 0; i < set; i++)
            stale |= (uint64_t)command_number(snapshot_entry(record, first + i), "stale", 0);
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
                                    field(absent, "host"), field(absent, "path"),
                                    command_text(absent, "absence", "it has no copy")));
    }
    return 0;
}

static bool is_whole(const json_t *entry)
{
    return command_truth(entry, "whole");
}

/* No heal runs in a set that lacks a brick. After a failure such files give errors. */
void quorum_reinstate(struct glusterd *glusterd, const struct inventory *inventory)
{
    enum {
        LIMIT_S = 30
    };
    const unsigned absent = STATE_BIT(COPY_MISSING) | STATE_BIT(COPY_OFFLINE);

    if (field_number(inventory->record, "type") != VOLUME_REPLICATE ||
        !field_is_known(inventory->record, "active"))
        return;
    json_auto_t *record = json_deep_copy(inventory->record);
    for_each_in(entry, record, "bricks")
        if (inventory->copies[entry_index].state != COPY_PRESENT ||
            inventory_set_holders(inventory, entry_index, absent) == 0)
            json_object_del(entry, "whole");
    json_decref(steps_run(glusterd, record, "reinstate", is_whole, LIMIT_S));
}

int brick_with_id(const struct volume *volume, const json_t *entry)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].id && field_is(entry, "id", volume->bricks[i].id))
            return (int)i;
    return -ENOENT;
}

static size_t dropped_in(const json_t *record, size_t first, size_t set)
{
    size_t count = 0;

    for (size_t i = first; i < first + set; i++)
        count += command_truth(snapshot_entry(record, i), "dropped");
    return count;
}

/* remove-brick has taken a brick from every set, so each has one that the volume no longer has. */
int quorum_narrow(struct change *change, json_t *record)
{
    const struct volume *volume = config_volume(change->next, field(record, "volume"));
    const size_t set = (size_t)command_number(record, "set", 1);
    size_t count = 0;

    for (size_t first = 0; first < snapshot_width(record); first += set)
        count = MAX(count, dropped_in(record, first, set));
    if (count == 0)
        return 0;
    for (size_t i = snapshot_width(record); i-- > 0;) {
        json_t *entry = snapshot_entry(record, i);
        if (dropped_in(record, i - i % set, set) < count && brick_with_id(volume, entry) < 0 &&
            json_object_update_new(entry, json_pack("{s:b, s:s}", "dropped", true, "absence",
                                                    "it has left the volume")) < 0)
            return -ENOMEM;
        if (i % set == 0 && dropped_in(record, i, set) < count)
            return refuse(change, "A brick without a copy has left the volume, and the other "
                                  "replica sets cannot do without one");
    }
    return quorum_check(change, record) ?: snapshot_set_replicas(record, set - count);
}
