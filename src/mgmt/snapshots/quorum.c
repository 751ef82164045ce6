/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks a snapshot can do without. A majority of a replica set shares a brick with every
 * quorum, so it has each acknowledged change and the blame for those who missed it. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <xxhash.h>

#include "fop/standing.h"
#include "mgmt/snapshots/commands.h"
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

/* With an arbiter, one data brick may lack what the other has, so both are needed. */
static bool set_may_lack(const json_t *record, size_t position, size_t missing)
{
    const size_t set = (size_t)command_number(record, "set", 1);

    if (command_number(record, "type", 0) != VOLUME_REPLICATE)
        return false;
    return command_number(record, "arbiter", 0) ? position == set - 1 : 2 * missing < set;
}

int quorum_check(struct change *change, const json_t *record)
{
    const size_t set = (size_t)command_number(record, "set", 1);
    size_t missing = 0;

    for (size_t i = 0; i < snapshot_width(record); i++) {
        const json_t *entry = snapshot_entry(record, i);
        if (i % set == 0)
            missing = 0;
        if (entry_has_copy(entry) && !field_is(entry, "method", METHOD_BLANK) &&
            !command_truth(entry, "dropped"))
            continue;
        if (!set_may_lack(record, i % set, ++missing))
            return refuse_as(change, ERROR_BRICK_DOWN,
                             refuse(change, "quorum is not met: brick %s:%s is needed, but %s",
                                    field(entry, "host"), field(entry, "path"),
                                    command_text(entry, "absence", "it has no copy")));
    }
    return 0;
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
    int ret = quorum_check(change, record);
    if (ret == 0 &&
        json_object_update_new(record, json_pack("{s:I, s:i}", "set", (json_int_t)(set - count),
                                                 "arbiter", 0)) < 0)
        return -ENOMEM;
    return ret;
}
