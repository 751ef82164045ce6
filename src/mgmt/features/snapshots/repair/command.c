/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The requests of `gluster snapshot repair`: "plan" and "status" only look, "start" queues the
 * snapshots for the leader, and "stop" takes them off the queue. "postpone" records for health
 * which ones a plan has found no space for. */
#include <errno.h>

#include "mgmt/command/servers.h"
#include "mgmt/features/snapshots/repair/repair.h"

enum {
    STEP_LIMIT_S = 30
};

/* Leaves the list of the records that the request is about in `record`. */
static int records_select(struct operation *operation)
{
    const int ret = operation_list(operation, command_text(operation->request, "volume", NULL));

    return ret == 0 && field_is_known(operation->request, "name") ? operation_find(operation, "")
                                                                  : ret;
}

/* --- plan ------------------------------------------------------------------------------------- */

static json_t *brick_problem(const struct snapshot_entry *entry, const char *text)
{
    return json_sprintf("Brick %s:%s: %s", entry->host, entry->path, text);
}

/* Why a repair cannot begin, or NULL. */
static json_t *obstacle_find(const struct inventory *inventory, bool is_forced)
{
    for_each_entry(entry, inventory->record) {
        const struct copy *copy = &inventory->copies[entry_index];
        if (copy->state == COPY_UNKNOWN)
            return brick_problem(
                entry, "its server or disk does not respond. Bring it back, or replace the brick");
        if (copy->state == COPY_OFFLINE)
            return brick_problem(
                entry, "its disk is not mounted or has failed. Mount it, or replace the brick");
        if (copy->home && copy->home->is_out)
            return brick_problem(entry, "it is offline. Finish its reset-brick first");
    }
    if (is_forced ? inventory_has_data(inventory, COPIES_CERTAIN)
                  : inventory_spare(inventory, COPIES_CERTAIN) >= 0)
        return NULL;
    return inventory_explain(inventory);
}

/* What a repair cannot put right, or NULL. */
static json_t *remainder_find(const struct inventory *inventory)
{
    for_each_entry(entry, inventory->record) {
        if (!inventory->copies[entry_index].is_stranded || plan_rebuilds(inventory, entry_index) ||
            plan_surplus(inventory) > 0)
            continue;
        return brick_problem(
            entry, inventory->set == 1
                       ? "it has left the volume, and a copy without replicas cannot move. "
                         "Keep that disk, or delete the snapshot"
                       : "it has left the volume, which has no brick for its copy. Keep the "
                         "disks of that set, add bricks, or delete the snapshot");
    }
    return NULL;
}

static bool is_target(const struct snapshot_entry *entry)
{
    return entry->bytes != NUMBER_ABSENT && !entry_has_copy(entry);
}

static int targets_add(struct glusterd *glusterd, const struct inventory *inventory, json_t *row)
{
    const struct snapshot *record = inventory->record;
    json_auto_t *sizes = steps_run(glusterd, record, "measure", entry_has_copy, STEP_LIMIT_S);
    AUTO(snapshot) targets = snapshot_copy(record);

    if (!targets)
        return -ENOMEM;
    for (size_t i = 0; i < inventory->width; i++) {
        if (!plan_rebuilds(inventory, i))
            continue;
        struct snapshot_entry entry = inventory_entry_at_home(inventory, i, targets, 0);
        repair_estimate(record, sizes, i, &entry);
        if (snapshot_entry_put(targets, i, &entry, NULL) < 0)
            return -ENOMEM;
    }
    json_auto_t *replies = steps_run(glusterd, targets, "check-space", is_target, STEP_LIMIT_S);
    for_each_entry(entry, targets) {
        const json_t *reply = json_array_get(replies, entry_index);
        if (step_succeeded(reply))
            field_append(row, "copies",
                         json_pack("{s:s++, s:I, s:I}", "brick", entry->host, ":", entry->path,
                                   "bytes", (json_int_t)entry->bytes, "free",
                                   field_number(reply, "free")));
        else if (is_target(entry))
            json_object_update_new(row,
                                   json_pack("{s:b, s:b, s:o}", "repairable", false, "lacks-space",
                                             field_number(reply, "errno") == ENOSPC, "problem",
                                             brick_problem(entry, field(reply, "message"))));
    }
    return 0;
}

static json_t *plan_row(struct operation *operation, const struct snapshot *record)
{
    struct glusterd *glusterd = operation->change.glusterd;
    const struct volume *volume = config_volume(operation->change.next, record->volume);
    json_auto_t *found = copies_survey(glusterd, volume, record->id);
    AUTO(inventory) inventory = inventory_take(operation->change.next, volume, record, found);

    if (!inventory)
        return NULL;
    json_t *obstacle = obstacle_find(inventory, command_truth(operation->request, "force"));
    const bool is_repairable = !obstacle && (plan_has_work(inventory) || record->repair.is_queued);
    json_auto_t *row = json_pack("{s:s, s:b, s:o?, s:I, s:[]}", "name", record->name, "repairable",
                                 is_repairable, "problem", obstacle ?: remainder_find(inventory),
                                 "dropped-replicas", (json_int_t)plan_surplus(inventory), "copies");
    return is_repairable && targets_add(glusterd, inventory, row) < 0 ? NULL : TAKE(row);
}

/* --- status ----------------------------------------------------------------------------------- */

static bool is_filling(const struct snapshot_entry *entry)
{
    return entry->stage == STAGE_FILLING;
}

static void progress_add(struct glusterd *glusterd, const struct snapshot *record, json_t *row)
{
    json_auto_t *sizes = steps_run(glusterd, record, "measure", is_filling, STEP_LIMIT_S);
    json_auto_t *heals = steps_run(glusterd, record, "heal-state", entry_has_copy, STEP_LIMIT_S);

    field_put(row, "state", json_string("healing"));
    for_each_entry(entry, record) {
        const json_t *heal = json_array_get(heals, entry_index);
        const long long bytes = MAX(entry->bytes, 0);
        field_add(row, "bytes", bytes);
        field_add(row, "bytes-done",
                  MIN(field_number(json_array_get(sizes, entry_index), "bytes"), bytes));
        if (entry->stage == STAGE_UNSHARED)
            field_put(row, "state", json_string("sharing"));
        if (*field(heal, "message") && (!field_is_known(row, "problem") || !step_succeeded(heal)))
            field_put(row, "problem", brick_problem(entry, field(heal, "message")));
    }
}

static json_t *status_row(struct operation *operation, const struct snapshot *record)
{
    const char *error = record->repair_error;
    const char *state = record->repair.is_queued ? "queued" : error ? "failed" : "idle";
    json_t *row = json_pack("{s:s, s:s, s:s?, s:i, s:i}", "name", record->name, "state", state,
                            "problem", error, "bytes", 0, "bytes-done", 0);

    if (record->repair.is_running)
        progress_add(operation->change.glusterd, record, row);
    return row;
}

/* --- start and stop --------------------------------------------------------------------------- */

/* "names" has those of the plan that the user has accepted. */
static int start_prepare(struct change *change)
{
    const json_t *request = operation_in(change)->request;
    int ret = 0;

    for_each_in(name, request, "names") {
        AUTO(snapshot) record = snapshot_named(change->next, json_string_value(name) ?: "");
        if (!record || ret < 0)
            continue;
        record->repair.is_queued = true;
        record->repair.is_forced |= command_truth(request, "force");
        record->repair_error = NULL;
        record->lacked_space = false;
        ret = snapshot_put(change->next, record);
    }
    return ret;
}

static int postpone_prepare(struct change *change)
{
    int ret = 0;

    for_each_in(row, operation_in(change)->request, "postponed") {
        AUTO(snapshot) record = snapshot_named(change->next, field_text(row, "name"));
        if (!record || record->repair.is_queued || ret < 0)
            continue;
        record->repair_error = field_text(row, "problem");
        record->lacked_space = true;
        ret = snapshot_put(change->next, record);
    }
    return ret;
}

static int stop_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = records_select(operation);
    bool has_any = false;

    for_each_snapshot(record, operation->record) {
        if (ret < 0 || !record->repair.is_queued)
            continue;
        AUTO(snapshot) discards = discards_new();
        has_any = true;
        record->repair_error = "The repair was stopped";
        ret = discards
                  ? plan_abandon(record, discards) ?: repair_put(change->next, record, discards)
                  : -ENOMEM;
    }
    return ret < 0 || has_any ? ret : refuse(change, "No repair is under way");
}

json_t *snapshot_repair(const json_t *request, void *arg)
{
    OPERATION operation = operation_of(arg, request);
    const bool is_plan = field_is(request, "action", "plan");
    json_auto_t *rows = json_array();
    int ret = 0;

    if (field_is(request, "action", "start")) {
        ret = change_run(&operation.change, start_prepare);
    } else if (field_is(request, "action", "postpone")) {
        ret = change_run(&operation.change, postpone_prepare);
    } else if (field_is(request, "action", "stop")) {
        ret = change_run(&operation.change, stop_prepare);
    } else {
        operation.change.next = pool_get(operation.change.glusterd->pool);
        ret = records_select(&operation);
        operation.record = snapshots_reverse(operation.record);
        for_each_snapshot(record, operation.record)
            if (ret == 0 &&
                json_array_append_new(rows, (is_plan ? plan_row : status_row)(&operation, record)) <
                    0)
                ret = -ENOMEM;
    }
    return ret < 0 ? operation_answer(&operation, ret)
                   : json_pack("{s:i, s:O}", "ret", 0, "snapshots", rows);
}
