/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot delete. One commit turns the record into a list of work, which stays in the
 * configuration until every server has done its part. Nothing else makes a server remove a copy. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "core/log.h"
#include "mgmt/config/topology.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/store/undo.h"

enum {
    STEP_LIMIT_S = 120,
    AWAIT_LIMIT_S = 60, /* then the command returns, and the leader goes on */
    RETRY_MS = 100,
};

/* --- the work --------------------------------------------------------------------------------- */

struct round {
    struct operation operation; /* its record is the one that the steps were sent for */
    const json_t *replies;
};

static bool is_open(const struct snapshot_entry *entry)
{
    return entry->work != WORK_DONE;
}

static bool has_left(const struct config *config, const struct snapshot_entry *entry)
{
    return !gfid_equal(&entry->node, &config->node) &&
           !members_find(&config->members, &entry->node);
}

/* A restored entry has the old brick in its slot. That is removed only after this commit. */
static int progress_prepare(struct change *change)
{
    const struct round *round = container_of(operation_in(change), struct round, operation);
    AUTO(snapshot) record = snapshot_get(change->next, round->operation.record->id);
    bool is_done = true;

    if (!record)
        return 0;
    assert(snapshot_is(record, SNAPSHOT_DELETING));
    assert(record->width == round->operation.record->width);
    for_each_entry(entry, record) {
        const bool was_restore = round->operation.record->entries[entry_index].work == WORK_RESTORE;
        const bool has_succeeded = step_succeeded(json_array_get(round->replies, entry_index));
        if (has_left(change->next, entry) || (has_succeeded && (!was_restore || *entry->device)))
            entry->work = WORK_DONE;
        else if (has_succeeded && entry->work == WORK_RESTORE)
            entry->work = WORK_REMOVE;
        is_done &= !is_open(entry);
    }
    return is_done ? snapshot_drop(change->next, record) : snapshot_put(change->next, record);
}

/* -EAGAIN: another round can get further. */
static int round_run(struct glusterd *glusterd, const char *id, char **ret_problem)
{
    AUTO(config) config = pool_get(glusterd->pool);
    struct round round = { .operation = operation_of(glusterd, NULL) };
    const struct snapshot *record = round.operation.record = snapshot_get(config, id);
    const bool has_work = snapshot_is(record, SNAPSHOT_DELETING);
    json_auto_t *replies = has_work ? steps_run(glusterd, record, "settle", is_open, STEP_LIMIT_S)
                                    : NULL;
    bool has_progress = false, is_busy = false;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const struct snapshot_entry *entry = &record->entries[i];
        const int64_t error = command_number(reply, "errno", 0);
        has_progress |= step_succeeded(reply) || (is_open(entry) && has_left(config, entry));
        is_busy |= error == EAGAIN || error == ECANCELED;
    }
    round.replies = replies;
    int ret = has_progress ? change_run(&round.operation.change, progress_prepare) : 0;
    if (ret == 0 && has_work)
        ret = has_progress || is_busy ? -EAGAIN
                                      : steps_check(&round.operation.change, record, replies);
    if (ret < 0 && ret != -EAGAIN)
        *ret_problem = TAKE(round.operation.change.message) ?: strdup(strerror(-ret));
    operation_fini(&round.operation);
    return ret;
}

int snapshot_settle(struct glusterd *glusterd, const char *id, uint64_t until_ns,
                    char **ret_problem)
{
    int ret;

    for (unsigned rounds = 0; (ret = round_run(glusterd, id, ret_problem)) == -EAGAIN; rounds++) {
        if (env_now_ns() >= until_ns || snapshots_are_ending())
            break;
        if (rounds > 0)
            env_sleep(RETRY_MS * NS_PER_MS);
    }
    return ret;
}

/* --- the commands ----------------------------------------------------------------------------- */

int deleting_set(struct change *change, struct snapshot *record)
{
    record->state = SNAPSHOT_DELETING;
    record->since = env_wallclock().tv_sec;
    for_each_entry(entry, record)
        if (!entry_has_copy(entry))
            entry->work = WORK_DONE;
    return repair_forget(change->next, record) ?: snapshot_put(change->next, record);
}

static int abort_prepare(struct change *change)
{
    AUTO(snapshot) record = snapshot_get(change->next, field(operation_in(change)->request, "id"));

    if (!snapshot_is(record, SNAPSHOT_CREATING))
        return 0;
    record->is_aborted = true;
    return deleting_set(change, record);
}

int snapshot_abort(struct glusterd *glusterd, const char *id)
{
    json_auto_t *request = json_pack("{s:s}", "id", id);
    OPERATION operation = operation_of(glusterd, request);

    return change_run(&operation.change, abort_prepare);
}

/* Leaves the list of records in `record`. */
static int delete_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    const char *volume = command_text(operation->request, "volume", NULL);
    int ret = volume || command_truth(operation->request, "all") ? operation_list(operation, volume)
                                                                 : operation_find(operation, "");

    for_each_snapshot(record, operation->record)
        ret = ret ?: hold_check(change, record) ?: deleting_set(change, record);
    return ret;
}

static json_t *deletion_run(struct operation *operation, change_fn *prepare)
{
    const uint64_t until_ns = env_now_ns() + AWAIT_LIMIT_S * NS_PER_S;
    struct glusterd *glusterd = operation->change.glusterd;
    int ret = change_run(&operation->change, prepare);

    if (ret < 0)
        return operation_answer(operation, ret);
    json_t *names = json_array(), *details = json_array(), *notes = NULL;
    for_each_snapshot(record, operation->record) {
        AUTO_FREE char *problem = NULL;
        if (env_now_ns() < until_ns &&
            snapshot_settle(glusterd, record->id, until_ns, &problem) < 0 && problem && !notes)
            notes = json_sprintf("Some space will be freed later. %s", problem);
        json_array_append_new(names, json_string(record->name));
        json_array_append_new(details,
                              json_pack("{s:s, s:s}", "name", record->name, "uuid", record->uuid));
    }
    return json_pack("{s:i, s:o, s:o, s:o*}", "ret", 0, "snapshots", names, "deleted", details,
                     "notes", notes);
}

json_t *snapshot_delete(const json_t *request, void *arg)
{
    OPERATION operation = operation_of(arg, request);

    return deletion_run(&operation, delete_prepare);
}

/* --- trimming --------------------------------------------------------------------------------- */

struct trimming {
    struct operation operation;
    const char *schedule;
    keep_count_fn *keep_count;
};

static bool is_counted(const struct snapshot *record, const char *schedule)
{
    return !snapshot_is_geo(record) && !record->is_held &&
           (!schedule || strcmp(record->schedule ?: "", schedule) == 0);
}

/* The administrator may have raised the count, or deleted a newer snapshot, in the meantime. */
static int trim_prepare(struct change *change)
{
    const struct trimming *trimming = container_of(operation_in(change), struct trimming,
                                                   operation);
    const int ret = operation_find(operation_in(change), "");

    if (ret < 0)
        return ret;
    struct snapshot *oldest = trimming->operation.record;
    const struct volume *volume = config_volume(change->next, oldest->volume);
    const size_t keep = trimming->keep_count(change->next, volume, trimming->schedule);
    AUTO(snapshot) records = snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY));
    size_t newer = 0;

    assert(keep > 0);
    for (const struct snapshot *at = records; at && strcmp(at->id, oldest->id) != 0; at = at->next)
        newer += is_counted(at, trimming->schedule);
    if (newer < keep || !is_counted(oldest, trimming->schedule))
        return refuse(change, "It is to be kept now");
    return deleting_set(change, oldest);
}

void snapshots_trim(struct glusterd *glusterd, const char *name, const char *schedule,
                    keep_count_fn *keep_count)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    AUTO(snapshot)
    records = volume ? snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY)) : NULL;
    const size_t keep = volume ? keep_count(config, volume, schedule) : KEEP_ALL;
    size_t newer = 0;

    for_each_snapshot(record, records) {
        if (!is_counted(record, schedule) || ++newer <= keep)
            continue;
        json_auto_t *request = json_pack("{s:s}", "name", record->name);
        struct trimming trimming = { operation_of(glusterd, request), schedule, keep_count };
        json_auto_t *reply = deletion_run(&trimming.operation, trim_prepare);
        operation_fini(&trimming.operation);
        log_info("snapshot", 0, "deleting %s, because %zu newer ones are kept: %s", record->name,
                 keep, command_text(reply, "message", "done"));
    }
}

/* --- what other commands must not do ---------------------------------------------------------- */

int snapshots_check_none_taken(struct change *change)
{
    AUTO(snapshot) creating = snapshots_of(change->volume, SNAPSHOT_CREATING);

    return creating
               ? refuse(change, "A snapshot of volume %s is being taken. Try again", change->name)
               : 0;
}

/* Returns whether the record had any. */
static bool copies_forget(struct snapshot *record, const gfid_t *node)
{
    bool had_any = false;

    for_each_entry(entry, record) {
        if (!entry_has_copy(entry) || !gfid_equal(&entry->node, node))
            continue;
        entry->method = entry->device = "";
        had_any = true;
    }
    return had_any;
}

static bool has_enough_copies(struct change *change, const struct snapshot *record)
{
    const struct volume *volume = config_volume(change->next, record->volume);
    json_auto_t *found = copies_survey(change->glusterd, volume, record->id);
    AUTO(inventory) inventory = inventory_take(change->next, volume, record, found);

    return inventory && inventory_spare(inventory, COPIES_LIKELY) >= 0;
}

int snapshots_detach(struct change *change, const gfid_t *node, const char *host)
{
    AUTO(snapshot) records = snapshots_all(change->next, SNAPSHOT_READY);
    int ret = 0;

    for_each_snapshot(record, records) {
        if (ret < 0 || !copies_forget(record, node))
            continue;
        if (!command_truth(change->request, "force"))
            return refuse(change,
                          "%s is part of existing snapshot. Remove those snapshots before "
                          "proceeding, or move their copies with 'gluster snapshot repair'",
                          host);
        if (!has_enough_copies(change, record))
            return refuse(change,
                          "Snapshot %s cannot do without its copy on %s. Move that with "
                          "'gluster snapshot repair', or delete the snapshot",
                          record->name, host);
        ret = snapshot_put(change->next, record);
    }
    return ret;
}

static bool has_copy_below(const struct config *config, const char *top)
{
    AUTO(snapshot) records = snapshots_all(config, SNAPSHOT_ANY);
    const size_t bytes = strlen(top);

    for_each_snapshot(record, records)
        for_each_entry(entry, record)
            if (entry_has_copy(entry) && gfid_equal(&entry->node, &config->node) &&
                strncmp(entry->copy, top, bytes) == 0 && entry->copy[bytes] == '/')
                return true;
    return false;
}

/* A clone's brick lies among the copies, and may be reset. */
int snapshots_check_brick(struct change *change, const struct brick *brick, const char *real)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const char *store = strstr(real, "/" SNAPSHOT_STORE);
    const char *after = store ? store + strlen("/" SNAPSHOT_STORE) : "x";
    gfid_t label;

    for (unsigned i = 0; i < config->volume_count; i++)
        if (gfid_equal(&config->volumes[i]->id, &change->id) &&
            brick_at(config->volumes[i], &config->node, brick->path) >= 0)
            return 0;
    if (*after == '/' || *after == '\0')
        return refuse(change, "Brick %s:%s is in " SNAPSHOT_STORE ", which is for snapshots only",
                      brick->host, brick->path);
    if (has_copy_below(config, real) || has_copy_below(config, brick->path))
        return refuse(change, "Brick %s:%s would contain snapshots of another brick", brick->host,
                      brick->path);
    AUTO_FD root = brick_dir_open(brick->path);
    if (root < 0 || brick_dir_label(root, &label) < 0 || !gfid_equal(&label, &change->id))
        return 0;
    for (unsigned i = 0; i < config->volume_count; i++)
        if (gfid_equal(&config->volumes[i]->id, &label) &&
            volume_restored_epoch(config->volumes[i]) > 0 && brick_has_contents(root) > 0)
            return refuse(change,
                          "Brick %s:%s has files from before the volume was restored from a "
                          "snapshot. Empty it first",
                          brick->host, brick->path);
    return 0;
}
