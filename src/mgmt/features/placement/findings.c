/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Health findings about disks, plans and repairs. */
#include "mgmt/health/findings.h"

#include <stdlib.h>
#include <string.h>

#include "fop/space_limits.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/leader.h"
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

/* Only its self-heal daemons can tell that a dead brick may be replaced. */
static void start_advise(struct finding *f)
{
    const size_t length = strlen(f->name);

    for_each_in(volume, f->report, "volumes")
        for_each_in(set, volume, "sets")
            for_each_in(brick, set, "bricks") {
                const char *name = field_text(brick, "name");
                if (!field_is(brick, "state", "stopped") || strncmp(name, f->name, length) != 0 ||
                    name[length] != '/')
                    continue;
                finding_fix(f, NULL, "gluster volume start %s force", field_text(volume, "name"));
                finding_advice(
                    f, "Only started volumes are repaired. If the disk still works, mount it "
                       "again instead.");
            }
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
    else
        start_advise(f);
}

static void disk_pinned(struct finding *f)
{
    AUTO_FREE char *name = shell_word(f->name);

    if (!field_is(f->disk, "state", "pinned"))
        return;
    finding_text(f, "Disk %s has no bricks left, but snapshots still need it.", f->name);
    finding_fix(f, NULL, "gluster pool drain %s", name);
}

static long long removable_count(const struct finding *f)
{
    long long count = 0;

    for_each_in(former, f->disk, "unneeded")
        count += former_is_removable(former, f->report);
    return count;
}

static void former_bricks(struct finding *f)
{
    if (removable_count(f) == 0)
        return;
    finding_text(f, "Disk %s has %s that no volume or snapshot needs.", f->name,
                 human_count(removable_count(f), "former brick", "former bricks").text);
    finding_fix(f, NULL, "gluster pool clean");
}

static void orphaned_bricks(struct finding *f)
{
    for_each_in(path, f->disk, "unused") {
        bool is_unneeded = false;
        for_each_in(former, f->disk, "unneeded")
            is_unneeded |= json_equal(json_object_get(former, "path"), path);
        if (is_unneeded)
            continue;
        finding_text(f, "Disk %s has %s of no volume, such as %s.", f->name,
                     human_count(field_count(f->disk, "unused") - field_count(f->disk, "unneeded"),
                                 "brick", "bricks")
                         .text,
                     json_string_value(path));
        return;
    }
}

static struct human space_sum(const json_t *space, const char *kind)
{
    long long bytes = field_number(space, kind);

    for_each_in(row, space, "volumes")
        bytes += field_number(row, kind);
    return human_bytes(bytes);
}

static void disk_filling(struct finding *f)
{
    const json_t *space = json_object_get(f->disk, "space");
    const double size = (double)field_number(f->disk, "size");

    if (!field_is(f->disk, "state", "up") || field_number(f->disk, "bricks") == 0 ||
        (double)field_number(f->disk, "kept") * 100 <= size * SPACE_GROW_PERCENT)
        return;
    finding_text(
        f, "Disk %s is %.0f%% full. Beyond %d%%, its bricks are not repaired onto an equal disk.",
        f->name, (double)field_number(f->disk, "used") * 100 / size, SPACE_REPAIR_PERCENT);
    finding_fix(f, NULL, "%s", removable_count(f) > 0 ? "gluster pool clean" : POOL_GROWTH_FIX);
    if (json_is_object(space))
        finding_advice(
            f, "Or free some: files take %s, snapshots %s, the trash %s and former bricks %s.",
            space_sum(space, "files").text, space_sum(space, "snapshots").text,
            space_sum(space, "trash").text, space_sum(space, "former").text);
}

static void balance_advise(struct finding *f)
{
    const json_t *placement = json_object_get(f->report, "placement");

    if (field_is_known(placement, "balance-obstacle"))
        finding_advice(f, "A balance does not fit now. %s.",
                       field_text(placement, "balance-obstacle"));
    else
        finding_fix(f, NULL, "gluster pool balance");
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
    balance_advise(f);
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
        balance_advise(f);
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

/* The finding that the brick's server is unreachable, or NULL. */
static json_t *outage_find(const struct finding *f)
{
    for_each_in(finding, f->report, "findings")
        if (field_is(finding, "code", "SERVER_UNREACHABLE") &&
            field_is(finding, "subject", field_text(f->brick, "server")))
            return finding;
    return NULL;
}

/* One server is one problem, however many bricks it has. Each reason is given once. */
static void outage_amend(json_t *outage, const char *brick, const json_t *repair)
{
    const char *server = field_text(outage, "subject"), *reason = field_text(repair, "waiting");
    const bool is_delayed = field_is(repair, "cause", WAIT_FOR_DELAY);

    if (is_delayed ? field_is_known(outage, "last-resort")
                   : strstr(field_text(outage, "advice"), reason) != NULL)
        return;
    field_put(outage, "advice",
              json_sprintf("%s Brick %s is not repaired yet. %s.", field_text(outage, "advice"),
                           brick, reason));
    if (is_delayed)
        field_put(outage, "last-resort",
                  json_pack("{s:o, s:o}", "warning",
                            json_sprintf("Only if %s will never return, replace its bricks now. "
                                         "This cannot be undone.",
                                         server),
                            "command", json_sprintf("gluster pool repair %s", server)));
}

static void repair_waiting(struct finding *f)
{
    const json_t *row = row_find(f, "repairs", "brick");
    const char *reason = field_text(row, "waiting");

    if (!row || field_is(f->brick, "state", "up"))
        return;
    json_t *outage = outage_find(f);
    if (outage && !command_truth(f->set, "available")) /* nothing to repair it from */
        return;
    if (outage)
        return outage_amend(outage, f->name, row);
    finding_text(f, "Brick %s is not repaired yet. %s.", f->name, reason);
    if (field_is(row, "cause", WAIT_FOR_DISK))
        finding_fix(f, NULL, "gluster pool add-disk <NEW-DISK>");
    if (field_is(row, "cause", WAIT_FOR_DELAY)) {
        AUTO_FREE char *disk = finding_failed_disk(f);
        finding_fix(f, NULL, "gluster pool repair %s", disk ?: field_text(f->brick, "server"));
        finding_advice(f, "Do so only if it will not return: a replacement cannot be undone.");
    }
}

const struct finding_kind placement_findings[] = {
    { "DISK_UNAVAILABLE", SEVERITY_WARNING, SCOPE_DISK, disk_unavailable,
      "Mount it again, or mount a new disk and add it with 'gluster pool add-disk'." },
    { "REPAIR_WAITING", SEVERITY_WARNING, SCOPE_BRICK, repair_waiting, NULL },
    { "COPIES_TOO_CLOSE", SEVERITY_WARNING, SCOPE_VOLUME, copies_too_close,
      "If that is refused, add a disk on another server or in another zone." },
    { "DISK_FILLING", SEVERITY_WARNING, SCOPE_DISK, disk_filling, NULL },
    { "PLAN_WAITING", SEVERITY_NOTICE, SCOPE_VOLUME, plan_waiting,
      "It continues by itself when the cause is gone." },
    { "BALANCE_ADVISED", SEVERITY_NOTICE, SCOPE_VOLUME, balance_advised, NULL },
    { "DISK_PINNED", SEVERITY_NOTICE, SCOPE_DISK, disk_pinned,
      "If their copies do not fit on the other disks, add one or delete snapshots." },
    { "FORMER_BRICKS", SEVERITY_NOTICE, SCOPE_DISK, former_bricks, NULL },
    { "ORPHANED_BRICKS", SEVERITY_NOTICE, SCOPE_DISK, orphaned_bricks,
      "Look before you delete them: the bricks of a deleted volume, and those that were removed "
      "by force, have files that exist nowhere else." },
    { 0 },
};
