/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a repair does next. A copy that exists is replaced only while the others suffice, and is
 * removed only when its replacement is complete. */
#include <errno.h>

#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/slot.h"

int plan_discard(struct snapshot *discards, const struct snapshot_entry *entry)
{
    if (!entry_has_copy(entry))
        return 0;
    struct snapshot_entry alone = *entry;
    alone.former = NULL;
    return snapshot_entry_put(discards, discards->width, &alone, NULL);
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
    return inventory->record->type == VOLUME_REPLICATE ? least % inventory->set : 0;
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
    for_each_entry(entry, inventory->record)
        if (plan_rebuilds(inventory, entry_index) ||
            (plan_covers(inventory, entry_index) &&
             (entry->whole != ANSWER_YES || inventory->copies[entry_index].state == COPY_FILLING)))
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

    if (state != COPY_PRESENT || has_spare || inventory->record->type == VOLUME_DISPERSE)
        return state != COPY_PRESENT || has_spare;
    copy->state = COPY_MISSING;
    const bool suffices = inventory_set_spare(inventory, index, COPIES_CERTAIN) >= 0;
    copy->state = state;
    return suffices;
}

/* Takes one replica from each set. */
static int narrow(struct inventory *inventory, struct snapshot *record, struct snapshot *discards)
{
    int ret = 0;

    for (size_t first = 0; first < inventory->width; first += inventory->set)
        if (!is_dispensable(inventory, surplus_choose(inventory, first)))
            return 0;
    for (size_t end = inventory->width; end > 0 && ret == 0; end -= inventory->set) {
        const size_t index = surplus_choose(inventory, end - inventory->set);
        struct snapshot_entry *entry = snapshot_entry(record, index);
        ret = plan_discard(discards, entry) ?: plan_discard(discards, entry->former);
        snapshot_entry_remove(record, index);
    }
    snapshot_set_replicas(record, inventory->set - 1);
    return ret ?: 1;
}

/* --- new copies ------------------------------------------------------------------------------- */

/* The new copy is lost until its directory is made. It gets a slot that was never used, so an old
 * disk cannot pass an unfinished copy off as a finished one. */
static int entry_replace(const struct inventory *inventory, struct snapshot *record, size_t index,
                         struct snapshot *discards)
{
    struct snapshot_entry *old = &record->entries[index];
    struct snapshot_entry entry = inventory_entry_at_home(inventory, index, record,
                                                          (size_t)++record->slots);

    entry.method = METHOD_FULL;
    entry.stage = STAGE_FILLING;
    entry.is_lost = true;
    entry.former = old->stage == STAGE_FILLING ? old->former : old;
    const int ret = old->stage == STAGE_FILLING ? plan_discard(discards, old) : 0;
    return ret ?: snapshot_entry_put(record, index, &entry, NULL) ?: 1;
}

/* Missing copies are rebuilt together. Stranded ones move one at a time, in a complete set. */
static int set_advance(struct inventory *inventory, struct snapshot *record, size_t first,
                       struct snapshot *discards)
{
    bool is_complete = true;
    int ret = 0;

    for (size_t i = first; i < first + inventory->set && ret >= 0; i++) {
        const struct copy *copy = &inventory->copies[i];
        is_complete &= copy->state == COPY_PRESENT;
        if (plan_rebuilds(inventory, i) &&
            (record->entries[i].stage == STAGE_FILLING ? copy->is_stranded
                                                       : copy->state == COPY_MISSING))
            ret = entry_replace(inventory, record, i, discards);
    }
    for (size_t i = first; i < first + inventory->set && is_complete && ret == 0; i++)
        if (plan_rebuilds(inventory, i) && record->entries[i].whole == ANSWER_YES &&
            is_dispensable(inventory, i))
            ret = entry_replace(inventory, record, i, discards);
    return ret;
}

int plan_advance(struct inventory *inventory, struct snapshot *record, struct snapshot *discards)
{
    assert(record == inventory->record);
    if (record->slots == NUMBER_ABSENT)
        record->slots = (int64_t)inventory->width;
    int ret = plan_surplus(inventory) > 0 ? narrow(inventory, record, discards) : 0;
    if (ret != 0)
        return ret;
    for (size_t first = 0; first < inventory->width && ret >= 0; first += inventory->set)
        ret = set_advance(inventory, record, first, discards) ?: ret;
    return ret;
}

/* --- the end ---------------------------------------------------------------------------------- */

int plan_complete(const struct inventory *inventory, struct snapshot *discards)
{
    for_each_entry(entry, inventory->record) {
        if (!plan_covers(inventory, entry_index))
            continue;
        assert(entry_has_copy(entry) && !entry->is_lost);
        if (plan_discard(discards, entry->former) < 0)
            return -ENOMEM;
        free(TAKE(entry->former));
        if (entry->stage == STAGE_FILLING)
            entry->stage = STAGE_UNSHARED;
        entry->whole = ANSWER_YES;
        entry->bytes = entry->shared_bytes = NUMBER_ABSENT;
    }
    return 0;
}

int plan_abandon(struct snapshot *record, struct snapshot *discards)
{
    record->repair = (struct snapshot_repair){ 0 };
    for_each_entry(entry, record)
        if (entry->stage == STAGE_FILLING &&
            (plan_discard(discards, entry) < 0 ||
             snapshot_entry_put(record, entry_index, entry->former, NULL) < 0))
            return -ENOMEM;
    return 0;
}
