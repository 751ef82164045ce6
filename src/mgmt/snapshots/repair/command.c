/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The requests of `gluster snapshot repair`: "plan" and "status" only look, "start" queues the
 * snapshots for the leader, and "stop" takes them off the queue. */
#include <errno.h>

#include "mgmt/commands/older_servers.h"
#include "mgmt/commands/servers.h"
#include "mgmt/snapshots/repair/repair.h"

enum {
    STEP_LIMIT_S = 30
};

/* Leaves the list of the records that the request is about in `record`. */
static int records_select(struct operation *operation)
{
    struct change *change = &operation->change;
    const char *name = command_text(operation->request, "volume", NULL);
    const struct volume *volume = name ? config_volume(change->next, name) : NULL;

    if (name && !volume)
        return refuse(change, "Volume (%s) does not exist", name);
    if (field_is_known(operation->request, "name")) {
        const int ret = operation_find(operation, "");
        operation->record = json_pack("[o*]", operation->record);
        return ret;
    }
    json_decref(operation->record);
    operation->record = volume ? snapshots_of(volume, SNAPSHOT_READY)
                               : snapshots_all(change->next, SNAPSHOT_READY);
    return 0;
}

/* --- plan ------------------------------------------------------------------------------------- */

static json_t *brick_problem(const json_t *entry, const char *text)
{
    return json_sprintf("Brick %s:%s: %s", field(entry, "host"), field(entry, "path"), text);
}

/* Why a repair cannot begin, or NULL. */
static json_t *obstacle_find(const struct inventory *inventory, bool is_forced)
{
    for_each_in(entry, inventory->record, "bricks") {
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
    for_each_in(entry, inventory->record, "bricks") {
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

static bool is_target(const json_t *entry)
{
    return field_is_known(entry, "bytes") && !entry_has_copy(entry);
}

static int targets_add(struct glusterd *glusterd, const struct inventory *inventory, json_t *row)
{
    const json_t *record = inventory->record;
    json_auto_t *sizes = steps_run(glusterd, record, "measure", entry_has_copy, STEP_LIMIT_S);
    json_auto_t *targets = json_deep_copy(record);

    for (size_t i = 0; i < inventory->width; i++) {
        if (!plan_rebuilds(inventory, i))
            continue;
        json_t *entry = inventory_entry_at_home(inventory, i, field(record, "id"), 0);
        field_put(entry, "bytes", json_integer(repair_bytes(record, sizes, i)));
        if (json_array_set_new(json_object_get(targets, "bricks"), i, entry) < 0)
            return -ENOMEM;
    }
    json_auto_t *replies = steps_run(glusterd, targets, "check-space", is_target, STEP_LIMIT_S);
    for_each_in(entry, targets, "bricks") {
        const json_t *reply = json_array_get(replies, entry_index);
        if (step_succeeded(reply))
            field_append(row, "copies",
                         json_pack("{s:s++, s:I, s:I}", "brick", field(entry, "host"), ":",
                                   field(entry, "path"), "bytes", field_number(entry, "bytes"),
                                   "free", field_number(reply, "free")));
        else if (is_target(entry))
            json_object_update_new(row, json_pack("{s:b, s:o}", "repairable", false, "problem",
                                                  brick_problem(entry, field(reply, "message"))));
    }
    return 0;
}

static json_t *plan_row(struct operation *operation, const json_t *record)
{
    struct glusterd *glusterd = operation->change.glusterd;
    const struct volume *volume = config_volume(operation->change.next, field(record, "volume"));
    json_auto_t *found = copies_survey(glusterd, volume, field(record, "id"));
    AUTO(inventory) inventory = inventory_take(volume, record, found);

    if (!inventory)
        return NULL;
    json_t *obstacle = obstacle_find(inventory, command_truth(operation->request, "force"));
    const bool is_repairable = !obstacle &&
                               (plan_has_work(inventory) || field_is_known(record, "repair"));
    json_auto_t *row = json_pack("{s:s, s:b, s:o?, s:I, s:[]}", "name", field(record, "name"),
                                 "repairable", is_repairable, "problem",
                                 obstacle ?: remainder_find(inventory), "dropped-replicas",
                                 (json_int_t)plan_surplus(inventory), "copies");
    return is_repairable && targets_add(glusterd, inventory, row) < 0 ? NULL : TAKE(row);
}

/* --- status ----------------------------------------------------------------------------------- */

static bool is_filling(const json_t *entry)
{
    return command_truth(entry, "filling");
}

static void progress_add(struct glusterd *glusterd, const json_t *record, json_t *row)
{
    json_auto_t *sizes = steps_run(glusterd, record, "measure", is_filling, STEP_LIMIT_S);
    json_auto_t *heals = steps_run(glusterd, record, "heal-state", entry_has_copy, STEP_LIMIT_S);

    field_put(row, "state", json_string("healing"));
    for_each_in(entry, record, "bricks") {
        const json_t *heal = json_array_get(heals, entry_index);
        const long long bytes = field_number(entry, "bytes");
        field_add(row, "bytes", bytes);
        field_add(row, "bytes-done",
                  MIN(field_number(json_array_get(sizes, entry_index), "bytes"), bytes));
        if (command_truth(entry, "unshared"))
            field_put(row, "state", json_string("sharing"));
        if (*field(heal, "message") && (!field_is_known(row, "problem") || !step_succeeded(heal)))
            field_put(row, "problem", brick_problem(entry, field(heal, "message")));
    }
}

static json_t *status_row(struct operation *operation, const json_t *record)
{
    json_t *error = json_object_get(record, "repair-error");
    const char *state = field_is_known(record, "repair") ? "queued" : error ? "failed" : "idle";
    json_t *row = json_pack("{s:s, s:s, s:O?, s:i, s:i}", "name", field(record, "name"), "state",
                            state, "problem", error, "bytes", 0, "bytes-done", 0);

    if (snapshot_is_in_repair(record))
        progress_add(operation->change.glusterd, record, row);
    return row;
}

/* --- start and stop --------------------------------------------------------------------------- */

static int support_check(struct change *change)
{
    return servers_refuse_older(change, json_pack("{s:s}", "command", "snapshot-copies"),
                                "repairing snapshots");
}

/* "names" has those of the plan that the user has accepted. */
static int start_prepare(struct change *change)
{
    const json_t *request = operation_in(change)->request;
    int ret = 0;

    for_each_in(name, request, "names") {
        json_auto_t *record = snapshot_named(change->next, json_string_value(name) ?: "");
        if (!record || ret < 0)
            continue;
        if (!field_is_known(record, "repair"))
            field_put(record, "repair", json_object());
        if (command_truth(request, "force"))
            field_put(json_object_get(record, "repair"), "force", json_true());
        json_object_del(record, "repair-error");
        ret = snapshot_put(change->next, record);
    }
    return ret;
}

static int stop_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = records_select(operation);
    bool has_any = false;

    for (size_t i = 0; i < json_array_size(operation->record) && ret == 0; i++) {
        json_t *record = json_array_get(operation->record, i);
        json_auto_t *discards = json_array();
        if (!field_is_known(record, "repair"))
            continue;
        has_any = true;
        field_put(record, "repair-error", json_string("The repair was stopped"));
        ret = plan_abandon(record, discards) ?: repair_put(change->next, record, discards);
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
    } else if (field_is(request, "action", "stop")) {
        ret = change_run(&operation.change, stop_prepare);
    } else {
        operation.change.next = pool_get(operation.change.glusterd->pool);
        ret = records_select(&operation) ?: is_plan ? support_check(&operation.change) : 0;
        for (size_t i = json_array_size(operation.record); ret == 0 && i-- > 0;)
            if (json_array_append_new(rows, (is_plan ? plan_row : status_row)(
                                                &operation, json_array_get(operation.record, i))) <
                0)
                ret = -ENOMEM;
    }
    return ret < 0 ? operation_answer(&operation, ret)
                   : json_pack("{s:i, s:O}", "ret", 0, "snapshots", rows);
}
