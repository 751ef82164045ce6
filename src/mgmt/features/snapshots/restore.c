/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot restore. One commit decides it: the volume gets the snapshot's layout, and the record
 * becomes a list of work. Each server then exchanges its copies with the bricks, and starts none of
 * them before it has.
 *
 * Every server that keeps a brick must reply beforehand. It then knows that the volume is stopped,
 * and cannot serve the old data whatever happens to it. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/formers.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/task.h"
#include "mgmt/config/topology.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/slot.h"
#include "mgmt/process/script.h"

enum {
    CHECK_LIMIT_S = 90,
    AWAIT_LIMIT_S = 90,
    STAMP_STEP_BITS = 44, /* as for accept-brick */
};

struct plan {
    const struct volume *volume; /* as it is now */
    struct snapshot *record;
    struct snapshot *targets; /* a record with one entry for each brick of the restored volume */
    int64_t stamp;
};

static bool is_blank(const struct snapshot_entry *entry)
{
    return entry_uses(entry, METHOD_BLANK) && entry->dropped != ANSWER_YES;
}

static int volume_check(struct change *change, const struct volume *volume,
                        const struct snapshot *record)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_ANY);

    if (volume->status == VOLUME_STARTED)
        return refuse_as(change, ERROR_STARTED,
                         refuse(change,
                                "Volume (%s) has been started. Volume needs to be stopped before "
                                "restoring a snapshot.",
                                volume->name));
    if (volume->thin_arbiter && record->set != volume->replica)
        return refuse(change, "The volume has a thin arbiter, and another replica count now");
    for_each_snapshot(other, records) {
        if (other->state == SNAPSHOT_CREATING)
            return -ESTALE;
        for_each_entry(entry, other)
            if (entry->work == WORK_RESTORE)
                return refuse(change, "The restore of %s is not complete on %s yet", other->name,
                              entry->host);
    }
    return 0;
}

/* Where the copy cannot be used, the volume's present brick is emptied and then healed. If
 * there is none, the volume does without that replica. */
static int target_blank(struct plan *plan, const struct inventory *inventory, size_t index,
                        const json_t *reply)
{
    const bool has_home = inventory->copies[index].home;
    const size_t used = (size_t)MAX((int64_t)plan->record->width, plan->record->slots);
    struct snapshot_entry blank = plan->targets->entries[index];

    if (has_home)
        blank = inventory_entry_at_home(inventory, index, plan->targets, used + index + 1);
    blank.method = METHOD_BLANK;
    blank.device = "";
    blank.dropped = answer_of(!has_home);
    blank.absence = command_text(reply, "message", "it has no copy");
    return snapshot_entry_put(plan->targets, index, &blank, NULL);
}

static void stamps_note(struct plan *plan, const json_t *replies)
{
    for (size_t i = 0; i < json_array_size(replies); i++)
        plan->stamp = MAX(plan->stamp, command_number(json_array_get(replies, i), "stamp", 0));
}

static int blanks_check(struct change *change, struct plan *plan)
{
    json_auto_t *replies = steps_run(change->glusterd, plan->targets, "check-brick", is_blank,
                                     CHECK_LIMIT_S);

    stamps_note(plan, replies);
    return steps_check(change, plan->targets, replies);
}

/* Marks on such copies are from a repair, and concern only the copy that it was filling. */
static bool set_was_whole(const struct snapshot *record, size_t index)
{
    const size_t set = (size_t)record->set, first = index - index % set;

    for (size_t i = first; i < first + set; i++)
        if (record->entries[i].whole == ANSWER_YES)
            return true;
    return false;
}

/* Some file may need the fragment that is missing. Only self-heal can tell. */
static int fragments_check(struct change *change, const struct plan *plan)
{
    const char *name = plan->record->name;

    for_each_entry(target, plan->targets)
        if (plan->record->type == VOLUME_DISPERSE && is_blank(target) &&
            !set_was_whole(plan->record, target_index) &&
            quorum_is_whole(plan->record, target_index) != ANSWER_YES)
            return refuse(change,
                          "Snapshot %s has no copy for brick %s:%s, and the others wait for "
                          "self-heal. Run 'gluster snapshot repair %s' first",
                          name, target->host, target->path, name);
    return 0;
}

static int plan_make(struct change *change, struct plan *plan)
{
    json_auto_t *replies = steps_run(change->glusterd, plan->record, "check-copy", entry_has_copy,
                                     CHECK_LIMIT_S);
    AUTO(inventory) inventory = inventory_take(change->next, plan->volume, plan->record, NULL);
    int ret = replies && inventory && plan->targets ? 0 : -ENOMEM;

    stamps_note(plan, replies);
    for (size_t i = 0; i < plan->record->width && ret == 0; i++) {
        const json_t *reply = json_array_get(replies, i);
        inventory->copies[i].state = step_succeeded(reply) ? COPY_PRESENT : COPY_MISSING;
        if (field_is_known(reply, "stale"))
            entry_note_findings(&plan->record->entries[i], reply);
        if (!step_succeeded(reply))
            ret = target_blank(plan, inventory, i, reply);
    }
    ret = ret ?: quorum_check(change, plan->targets) ?: fragments_check(change, plan);
    ret = ret ?: blanks_check(change, plan) ?: quorum_narrow(change, plan->targets);
    if (ret == 0)
        quorum_reinstate(change->glusterd, inventory);
    return ret;
}

/* A brick that was itself restored onto a device goes with that device. */
static int old_devices_add(const struct plan *plan)
{
    const struct volume *volume = plan->volume;
    int ret = 0;

    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++) {
        const struct brick *brick = &volume->bricks[i];
        const char *device = brick_line(volume, i, BRICK_DEVICE);
        bool is_replaced = false;
        for_each_entry(target, plan->targets)
            is_replaced |= brick->id && *target->device && strcmp(target->id, brick->id) == 0;
        if (!device || !is_replaced || !strstr(brick->path, "/snaps/"))
            continue;
        struct snapshot_entry entry = snapshot_entry_new(plan->record, brick, 0);
        entry.copy = brick->path;
        entry.method = brick_line(volume, i, BRICK_METHOD) ?: METHOD_LVM;
        entry.device = device;
        entry.subdir = brick->mount_dir ?: "/";
        ret = snapshot_entry_put(plan->record, plan->record->width, &entry, NULL);
    }
    return ret;
}

static int work_list_make(const struct plan *plan)
{
    struct snapshot *record = plan->record;

    record->state = SNAPSHOT_DELETING;
    record->since = env_wallclock().tv_sec;
    record->stamp = plan->stamp + (1LL << STAMP_STEP_BITS);
    for_each_entry(target, plan->targets) {
        if (!entry_has_copy(&record->entries[target_index]))
            record->entries[target_index].work = WORK_DONE;
        if (target->dropped == ANSWER_YES)
            continue;
        if (is_blank(target) && snapshot_entry_put(record, record->width, target, NULL) < 0)
            return -ENOMEM;
        record->entries[is_blank(target) ? record->width - 1 : target_index].work = WORK_RESTORE;
    }
    return old_devices_add(plan);
}

/* A brick that stays where it is keeps its lines in the store, such as its device. */
static int brick_lines_keep(struct volume *restored, const struct volume *old,
                            const struct snapshot_entry *entry)
{
    const char *id = entry->id;
    const int index = brick_with_id(old, entry);
    int ret = 0;

    if (index < 0 || *entry->device || strcmp(entry->path, old->bricks[index].path) != 0)
        return 0;
    for (unsigned i = 0; i < old->others.count && ret == 0; i++) {
        const struct option_pair *pair = &old->others.pairs[i];
        if (strncmp(pair->key, id, strlen(id)) == 0 && pair->key[strlen(id)] == '/')
            ret = option_set_put(&restored->others, pair->key, pair->value);
    }
    return ret;
}

static bool has_same_bricks(const struct volume *restored, const struct volume *old)
{
    for (unsigned i = 0; i < old->brick_count; i++)
        if (brick_at(restored, &old->bricks[i].node, old->bricks[i].path) != (int)i)
            return false;
    return restored->brick_count == old->brick_count;
}

static int volume_restore(struct config *next, const struct plan *plan)
{
    struct volume *volume = config_edit_volume(next, plan->volume->name);

    if (!volume)
        return -ENOMEM;
    assert(volume->status != VOLUME_STARTED);
    if (move_reset(next, volume, MOVE_NONE) < 0)
        return -ENOMEM;
    while (volume->brick_count > 0)
        volume_drop_brick(volume, volume->brick_count - 1);
    task_clear(volume);
    if (plan_stage_get(volume) != PLAN_NONE && plan_stage_put(volume, PLAN_STOPPED) < 0)
        return -ENOMEM;
    int ret = volume_take_layout(volume, plan->targets) ?: volume_topology_restore(volume)
 ?: bitrot_inherit(volume, plan->record->bitrot, NULL);
    for (size_t i = 0; i < plan->targets->width && ret == 0; i++) {
        const struct snapshot_entry *entry = snapshot_entry(plan->targets, i);
        if (entry->dropped == ANSWER_YES)
            continue;
        ret = volume_take_brick(volume, entry, *entry->device)
                  ?: brick_lines_keep(volume, plan->volume, entry);
    }
    if (!has_same_bricks(volume, plan->volume) || plan_stage_get(volume) != PLAN_NONE)
        shares_clear(volume); /* they, and any plan, were for other sets */
    ret = ret ?: formers_update(next, plan->volume, volume, true);
    return ret ?: option_set_put(&volume->others, "restored_from_snap", plan->record->uuid);
}

static int restore_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = operation_find(operation, "") ?: hold_check(change, operation->record);

    if (ret < 0)
        return ret;
    AUTO(volume) volume = served_volume(change->next, operation->record->volume);
    AUTO(snapshot) targets = snapshot_copy(operation->record);
    struct plan plan = { volume, operation->record, targets, 0 };
    ret = volume_check(change, volume, plan.record);
    if (ret == 0)
        ret = plan_make(change, &plan) ?: volume_restore(change->next, &plan);
    ret = ret ?: repair_forget(change->next, plan.record);
    return ret ?: work_list_make(&plan) ?: snapshot_put(change->next, plan.record);
}

static void note_add(json_t *reply, json_t *note)
{
    const char *before = field(reply, "notes");

    json_object_set_new(reply, "notes",
                        json_sprintf("%s%s%s", before, *before ? "\n" : "",
                                     json_string_value(note) ?: ""));
    json_decref(note);
}

static bool is_deleted_with(const struct snapshot *record, const struct brick *brick)
{
    for_each_entry(entry, record)
        if (strcmp(entry->copy, brick->path) == 0)
            return true;
    return false;
}

static void leavers_note(json_t *reply, const struct snapshot *record, const struct volume *old,
                         const struct volume *restored)
{
    for (unsigned i = 0; old && i < old->brick_count; i++) {
        const struct brick *brick = &old->bricks[i];
        if (brick_at(restored, &brick->node, brick->path) < 0 && !is_deleted_with(record, brick))
            note_add(reply, json_sprintf("Brick %s:%s has left the volume. It still has the files "
                                         "from before the restore.",
                                         brick->host, brick->path));
    }
}

static void clones_note(json_t *reply, const struct snapshot *record)
{
    for_each_entry(entry, record) {
        if (entry->work != WORK_RESTORE || !entry_uses(entry, METHOD_ZFS))
            continue;
        note_add(reply, json_string("The restored bricks are ZFS clones that need their original "
                                    "datasets. Never use 'zfs destroy -R' on those. The guide's "
                                    "page on brick file systems says how to retire them."));
        return;
    }
}

json_t *snapshot_restore(const json_t *request, void *arg)
{
    AUTO(config) before = pool_get(((struct glusterd *)arg)->pool);
    AUTO_FREE char *problem = NULL;
    OPERATION operation = operation_of(arg, request);
    int ret = change_run(&operation.change, restore_prepare);
    json_t *reply = operation_answer(&operation, ret);

    if (ret < 0)
        return reply;
    const char *name = operation.record->volume;
    leavers_note(reply, operation.record, config_volume(before, name),
                 config_volume(operation.change.next, name));
    clones_note(reply, operation.record);
    if (snapshot_settle(arg, operation.record->id, env_now_ns() + AWAIT_LIMIT_S * NS_PER_S,
                        &problem) < 0 &&
        problem)
        note_add(reply, json_sprintf("A server will do its part when it is back. %s", problem));
    return reply;
}
