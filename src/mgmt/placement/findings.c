/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Health findings about disks, plans and repairs. */
#include "mgmt/health/findings.h"

#include <stdlib.h>

#include "mgmt/placement/spread.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

/* The row of that list whose `key` is the finding's subject. */
static const json_t *row_find(const struct finding *f, const char *list, const char *key)
{
    for_each_in(row, json_object_get(f->report, "placement"), list)
        if (field_is(row, key, f->name))
            return row;
    return NULL;
}

static void disk_unavailable(struct finding *f)
{
    const bool is_missing = field_is(f->disk, "state", "missing");
    AUTO_FREE char *name = shell_word(f->name);

    if (!is_missing && !field_is(f->disk, "state", "failed"))
        return;
    finding_text(f, "Disk %s %s.", f->name,
                 is_missing ? "is not mounted, or another file system is in its place"
                            : "cannot be read, or is read-only");
    if (field_number(f->disk, "bricks") == 0)
        finding_fix(f, NULL, "gluster pool remove-disk %s", name);
}

static void disk_pinned(struct finding *f)
{
    if (field_is(f->disk, "state", "pinned"))
        finding_text(f, "Disk %s has no bricks left, but snapshots still need it.", f->name);
}

static bool all_sets_are_whole(const struct finding *f)
{
    for_each_in(volume, f->report, "volumes")
        for_each_in(set, volume, "sets")
            for_each_in(brick, set, "bricks")
                if (!field_is(volume, "state", "created") &&
                    (!field_is(brick, "state", "up") || !command_truth(brick, "filled") ||
                     field_number(brick, "pending") > 0))
                    return false;
    return command_truth(f->report, "quorum") && field_count(f->report, "incomplete") == 0 &&
           field_count(f->report, "volumes") == f->config->volume_count;
}

static void former_bricks(struct finding *f)
{
    const char *first = json_string_value(json_array_get(json_object_get(f->disk, "unused"), 0));

    if (!first || !all_sets_are_whole(f))
        return;
    AUTO_FREE char *path = shell_word(first);
    finding_text(f, "Disk %s has %s that no volume or snapshot uses.", f->name,
                 human_count(field_count(f->disk, "unused"), "former brick", "former bricks").text);
    finding_fix(f, field_text(f->disk, "server"), "rm -rf %s", path);
}

static void balance_advised(struct finding *f)
{
    const json_t *row = row_find(f, "managed", "volume");

    if (field_is(row, "plan", "stopped"))
        finding_text(f, "The plan of volume %s was stopped before its end.", f->name);
    else if (field_is_known(row, "size-after-balance"))
        finding_text(f, "Volume %s could use the pool's disks better, and would then hold %s.",
                     f->name, human_bytes(field_number(row, "size-after-balance")).text);
    else
        return;
    finding_fix(f, NULL, "gluster pool balance");
}

static void copies_too_close(struct finding *f)
{
    const struct volume *volume = f->configured;
    AUTO_FREE struct disk_list *disks = volume_is_managed(volume) ? disk_list_load(f->config)
                                                                  : NULL;

    for (unsigned i = 0; disks && i < volume->brick_count; i++) {
        const struct spread spread = spread_of_set(disks, volume, i);
        if (spread_allows(&spread, location_of_brick(disks, &volume->bricks[i])))
            continue;
        finding_text(
            f, "Brick %s:%s of volume %s shares its disk, server or zone with too much of its set.",
            volume->bricks[i].host, volume->bricks[i].path, f->name);
        finding_fix(f, NULL, "gluster pool balance");
        return;
    }
}

static void plan_waiting(struct finding *f)
{
    const json_t *row = row_find(f, "managed", "volume");

    if (field_is_known(row, "waiting"))
        finding_text(f, "The plan of volume %s is waiting. %s.", f->name,
                     field_text(row, "waiting"));
}

static void repair_waiting(struct finding *f)
{
    const json_t *row = row_find(f, "repairs", "brick");

    if (row && !field_is(f->brick, "state", "up"))
        finding_text(f, "Brick %s is not repaired yet. %s.", f->name, field_text(row, "waiting"));
}

const struct finding_kind placement_findings[] = {
    { "DISK_UNAVAILABLE", SEVERITY_WARNING, SCOPE_DISK, disk_unavailable,
      "Mount it again, or mount a new disk and add it with 'gluster pool add-disk'." },
    { "REPAIR_WAITING", SEVERITY_WARNING, SCOPE_BRICK, repair_waiting, NULL },
    { "COPIES_TOO_CLOSE", SEVERITY_WARNING, SCOPE_VOLUME, copies_too_close,
      "If that is refused, add a disk on another server or in another zone." },
    { "PLAN_WAITING", SEVERITY_NOTICE, SCOPE_VOLUME, plan_waiting,
      "It continues by itself when the cause is gone." },
    { "BALANCE_ADVISED", SEVERITY_NOTICE, SCOPE_VOLUME, balance_advised, NULL },
    { "DISK_PINNED", SEVERITY_NOTICE, SCOPE_DISK, disk_pinned,
      "Keep the disk until the snapshots from before the drain are deleted." },
    { "FORMER_BRICKS", SEVERITY_NOTICE, SCOPE_DISK, former_bricks,
      "Look first: the bricks of a deleted volume, and those that were removed by force, have "
      "files that exist nowhere else." },
    { 0 },
};
