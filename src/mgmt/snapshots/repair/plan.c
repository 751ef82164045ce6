/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a repair does next. A copy that exists is replaced only while the others suffice, and is
 * removed only when its replacement is complete. */
#include <errno.h>

#include "mgmt/snapshots/repair/repair.h"
#include "mgmt/snapshots/slot.h"

static bool is_filling(const json_t *entry)
{
    return command_truth(entry, "filling");
}

static int discard(json_t *discards, json_t *entry)
{
    if (!entry_has_copy(entry))
        return 0;
    json_t *copy = json_copy(entry);
    json_object_del(copy, "former");
    return json_array_append_new(discards, copy) < 0 ? -ENOMEM : 0;
}

/* --- what there is to do ---------------------------------------------------------------------- */

size_t plan_surplus(const struct inventory *inventory)
{
    size_t least = inventory->set;

    for (size_t first = 0; first < inventory->width; first += inventory->set) {
        size_t homeless = 0;
        for (size_t i = first; i < first + inventory->set; i++) {
            if (inventory->copies[i].home && snapshot_is_arbiter(inventory->record, i))
                return 0;
            homeless += !inventory->copies[i].home;
        }
        least = MIN(least, homeless);
    }
    return field_number(inventory->record, "type") == VOLUME_REPLICATE ? least % inventory->set : 0;
}

bool plan_covers(const struct inventory *inventory, size_t index)
{
    const struct copy *set = &inventory->copies[index - index % inventory->set];
    size_t beyond_repair = 0;

    for (size_t i = 0; i < inventory->set; i++)
        beyond_repair += set[i].state == COPY_MISSING && !set[i].home;
    return inventory->set > 1 && (beyond_repair == 0 || beyond_repair <= plan_surplus(inventory));
}

bool plan_rebuilds(const struct inventory *inventory, size_t index)
{
    const struct copy *copy = &inventory->copies[index];

    return copy->home && (copy->state == COPY_MISSING || copy->is_stranded) &&
           plan_covers(inventory, index);
}

bool plan_has_work(const struct inventory *inventory)
{
    for_each_in(entry, inventory->record, "bricks")
        if (plan_rebuilds(inventory, entry_index) ||
            (plan_covers(inventory, entry_index) &&
             (!command_truth(entry, "whole") ||
              inventory->copies[entry_index].state == COPY_FILLING)))
            return true;
    return plan_surplus(inventory) > 0;
}

/* --- fewer replicas --------------------------------------------------------------------------- */

/* The arbiter goes first, then what is missing anyway. */
static size_t surplus_choose(const struct inventory *inventory, size_t first)
{
    size_t chosen = SIZE_MAX;

    for (size_t i = first; i < first + inventory->set; i++)
        if (!inventory->copies[i].home &&
            (chosen == SIZE_MAX || inventory->copies[i].state != COPY_PRESENT ||
             snapshot_is_arbiter(inventory->record, i)))
            chosen = i;
    assert(chosen != SIZE_MAX);
    return chosen;
}

static bool is_dispensable(struct inventory *inventory, size_t index)
{
    struct copy *copy = &inventory->copies[index];
    const enum copy_state state = copy->state;
    const bool has_spare = inventory_set_spare(inventory, index, COPIES_CERTAIN) > 0;

    if (state != COPY_PRESENT || has_spare ||
        field_number(inventory->record, "type") == VOLUME_DISPERSE)
        return state != COPY_PRESENT || has_spare;
    copy->state = COPY_MISSING;
    const bool suffices = inventory_set_spare(inventory, index, COPIES_CERTAIN) >= 0;
    copy->state = state;
    return suffices;
}

/* Takes one replica from each set. */
static int narrow(struct inventory *inventory, json_t *record, json_t *discards)
{
    int ret = 0;

    for (size_t first = 0; first < inventory->width; first += inventory->set)
        if (!is_dispensable(inventory, surplus_choose(inventory, first)))
            return 0;
    for (size_t end = inventory->width; end > 0 && ret == 0; end -= inventory->set) {
        const size_t index = surplus_choose(inventory, end - inventory->set);
        json_t *entry = snapshot_entry(record, index);
        ret = discard(discards, entry) ?: discard(discards, json_object_get(entry, "former"));
        json_array_remove(json_object_get(record, "bricks"), index);
    }
    return ret ?: snapshot_set_replicas(record, inventory->set - 1) ?: 1;
}

/* --- new copies ------------------------------------------------------------------------------- */

/* The new copy is "lost" until its directory is made. It gets a slot that was never used, so an old
 * disk cannot pass an unfinished copy off as a finished one. */
static int entry_replace(const struct inventory *inventory, json_t *record, size_t index,
                         json_t *discards)
{
    const long long number = field_number(record, "slots") + 1;
    json_t *old = snapshot_entry(record, index);
    json_t *former = is_filling(old) ? json_object_get(old, "former") : old;
    json_auto_t *entry = inventory_entry_at_home(inventory, index, field(record, "id"),
                                                 (size_t)number);

    if (json_object_update_new(entry, json_pack("{s:s, s:b, s:b, s:O}", "method", METHOD_FULL,
                                                "filling", true, "lost", true, "former", former)) <
            0 ||
        json_object_set_new(record, "slots", json_integer(number)) < 0 ||
        (is_filling(old) && discard(discards, old) < 0) ||
        json_array_set(json_object_get(record, "bricks"), index, entry) < 0)
        return -ENOMEM;
    return 1;
}

/* Missing copies are rebuilt together. Stranded ones move one at a time, in a complete set. */
static int set_advance(struct inventory *inventory, json_t *record, size_t first, json_t *discards)
{
    bool is_complete = true;
    int ret = 0;

    for (size_t i = first; i < first + inventory->set && ret >= 0; i++) {
        const struct copy *copy = &inventory->copies[i];
        is_complete &= copy->state == COPY_PRESENT;
        if (plan_rebuilds(inventory, i) &&
            (is_filling(snapshot_entry(record, i)) ? copy->is_stranded
                                                   : copy->state == COPY_MISSING))
            ret = entry_replace(inventory, record, i, discards);
    }
    for (size_t i = first; i < first + inventory->set && is_complete && ret == 0; i++)
        if (plan_rebuilds(inventory, i) && command_truth(snapshot_entry(record, i), "whole") &&
            is_dispensable(inventory, i))
            ret = entry_replace(inventory, record, i, discards);
    return ret;
}

int plan_advance(struct inventory *inventory, json_t *record, json_t *discards)
{
    assert(record == inventory->record);
    if (!field_is_known(record, "slots") &&
        json_object_set_new(record, "slots", json_integer((json_int_t)inventory->width)) < 0)
        return -ENOMEM;
    int ret = plan_surplus(inventory) > 0 ? narrow(inventory, record, discards) : 0;
    if (ret != 0)
        return ret;
    for (size_t first = 0; first < inventory->width && ret >= 0; first += inventory->set)
        ret = set_advance(inventory, record, first, discards) ?: ret;
    return ret;
}

/* --- the end ---------------------------------------------------------------------------------- */

int plan_complete(const struct inventory *inventory, json_t *discards)
{
    for_each_in(entry, inventory->record, "bricks") {
        if (!plan_covers(inventory, entry_index))
            continue;
        assert(entry_has_copy(entry) && !command_truth(entry, "lost"));
        if (discard(discards, json_object_get(entry, "former")) < 0)
            return -ENOMEM;
        if (is_filling(entry))
            field_put(entry, "unshared", json_true());
        field_put(entry, "whole", json_true());
        json_object_del(entry, "former");
        json_object_del(entry, "filling");
        json_object_del(entry, "bytes");
    }
    return 0;
}

int plan_abandon(json_t *record, json_t *discards)
{
    json_object_del(record, "repair");
    for_each_in(entry, record, "bricks")
        if (is_filling(entry) && (discard(discards, entry) < 0 ||
                                  json_array_set(json_object_get(record, "bricks"), entry_index,
                                                 json_object_get(entry, "former")) < 0))
            return -ENOMEM;
    return 0;
}
