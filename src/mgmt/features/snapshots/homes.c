/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where a snapshot's copies belong now that the volume's bricks have changed. Restore, clone,
 * repair and drain all put a new copy beside its home, which is a present brick. */
#include <errno.h>
#include <xxhash.h>

#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/inventory.h"

/* What a search asks of a brick. */
enum {
    WANT_FREE = 1,   /* it is the home of no other copy */
    WANT_SPREAD = 2, /* it obeys the rule, with the homes of the set */
    WANT_APART = 4,  /* also with the copies that are not at home, which a restore would use */
    WANT_BESIDE = 8,
    WANT_ZONE = 16,      /* that of the copy */
    WANT_SUCCESSOR = 32, /* it has replaced the copy's brick */
};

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

static bool is_free(const struct inventory *inventory, size_t index, const struct brick *brick)
{
    for (size_t i = 0; i < inventory->width; i++)
        if (inventory->copies[i].home == brick && !inventory->copies[i].is_guest)
            return false;
    return brick_holds_data(inventory->volume, (unsigned)(brick - inventory->volume->bricks)) ||
           snapshot_is_arbiter(inventory->record, index);
}

/* Mortar invents paths only in its own directories. A volume that has given up replicas has no
 * guests, so that its snapshots give them up too. */
static bool takes_guests(const struct inventory *inventory, const struct brick *brick)
{
    return pool_mount_point_length(brick->path) > 0 &&
           volume_set_size(inventory->volume) >= inventory->set;
}

static struct spread spread_of_others(const struct inventory *inventory,
                                      const struct disk_list *disks, size_t index, unsigned wants)
{
    struct spread spread = spread_empty((unsigned)inventory->record->redundancy);
    const size_t first = index - index % inventory->set;

    for (size_t i = first; i < first + inventory->set; i++) {
        const struct snapshot_entry *entry = &inventory->record->entries[i];
        const struct brick *home = inventory->copies[i].home;
        if (home)
            spread_add(&spread, location_of_brick(disks, home));
        if ((wants & WANT_APART) && i != index && entry_has_copy(entry) && !entry->is_lost &&
            !(home && disk_list_same_zone(disks, &home->node, &entry->node)))
            spread_add(&spread, location_of(disks, &entry->node, entry->path, 0));
    }
    return spread;
}

static void home_search(struct inventory *inventory, const struct disk_list *disks, size_t index,
                        unsigned wants)
{
    const struct snapshot_entry *entry = &inventory->record->entries[index];
    const struct volume *volume = inventory->volume;
    struct copy *copy = &inventory->copies[index];

    if (copy->home)
        return;
    const struct spread spread = spread_of_others(inventory, disks, index, wants);
    for (const struct brick *at = volume->bricks; at < volume->bricks + volume->brick_count; at++) {
        if ((wants & WANT_SUCCESSOR ? strcmp(entry->id, at->id ?: "") != 0
                                    : at->is_decommissioned) ||
            ((wants & WANT_BESIDE) && !is_beside(entry, at)) ||
            ((wants & WANT_ZONE) && !disk_list_same_zone(disks, &entry->node, &at->node)) ||
            !(wants & WANT_FREE ? is_free(inventory, index, at) : takes_guests(inventory, at)) ||
            ((wants & WANT_SPREAD) && !spread_allows(&spread, location_of_brick(disks, at))))
            continue;
        copy->home = at;
        copy->is_guest = !(wants & WANT_FREE);
        return;
    }
}

int homes_assign(struct inventory *inventory, const struct config *config)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    const struct volume *volume = inventory->volume;
    /* Bricks that the administrator chooses may break the rule. */
    const unsigned least = WANT_FREE | (volume_is_managed(volume) ? WANT_SPREAD : 0);
    const unsigned searches[] = {
        WANT_SPREAD | WANT_APART | WANT_FREE | WANT_ZONE,
        WANT_SPREAD | WANT_APART | WANT_FREE,
        WANT_SPREAD | WANT_APART,
        WANT_SPREAD | WANT_FREE,
        WANT_SPREAD,
        least,
    };

    if (!disks)
        return -ENOMEM;
    for_each_entry(entry, inventory->record) {
        const int same = brick_at(volume, &entry->node, entry->path);
        inventory->copies[entry_index].home = same < 0 ? NULL : &volume->bricks[same];
    }
    for (size_t i = 0; i < inventory->width; i++)
        home_search(inventory, disks, i, WANT_SPREAD | WANT_BESIDE);
    for (size_t i = 0; i < inventory->width; i++)
        home_search(inventory, disks, i, least | WANT_APART | WANT_SUCCESSOR);
    /* Set by set, so that a shortage of bricks does not look like a lower replica count. */
    for (size_t first = 0; first < inventory->width; first += inventory->set)
        for (size_t search = 0; search < ARRAY_SIZE(searches); search++)
            for (size_t i = first; i < first + inventory->set; i++)
                home_search(inventory, disks, i, searches[search]);
    for_each_entry(entry, inventory->record)
        inventory->copies[entry_index].is_stranded = !is_beside(
            entry, inventory->copies[entry_index].home);
    return 0;
}

struct snapshot_entry inventory_entry_at_home(const struct inventory *inventory, size_t index,
                                              struct snapshot *record, size_t number)
{
    const struct brick *home = inventory->copies[index].home;

    assert(home);
    struct snapshot_entry entry = snapshot_entry_new(record, home, number);
    entry.id = inventory->record->entries[index].id;
    if (!inventory->copies[index].is_guest)
        return entry;
    entry.path = snapshot_keep(
        record,
        json_sprintf("%.*s/%.32s-%08x", (int)snapshot_store_offset(home->path), home->path,
                     record->volume, XXH32(record->id, strlen(record->id), (uint32_t)number)));
    entry.mount_dir = entry.path ? entry.path + pool_mount_point_length(home->path) : "";
    return entry;
}
