/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot activate and deactivate. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/brick_steps.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/inventory.h"

enum {
    BRICKS_LIMIT_S = 60
};

static int active_set(struct operation *operation, bool is_active)
{
    const int64_t reading = is_active ? field_number(operation->request, "reading") : 0;

    operation->record->active = answer_of(is_active);
    operation->record->reading = reading > 0 ? reading : NUMBER_ABSENT;
    return snapshot_put(operation->change.next, operation->record);
}

struct activation {
    struct operation operation;
    bool has_offline_disk;
};

/* `force` serves the sets that are left, and one of two replicas whatever its age. */
static bool has_readable_set(const struct inventory *inventory)
{
    for (size_t first = 0; first < inventory->width; first += inventory->set)
        if (inventory_set_spare(inventory, first, COPIES_POSSIBLE) >= 0 ||
            (inventory->set == 2 && inventory_set_holders(inventory, first, COPIES_POSSIBLE) > 0))
            return true;
    return false;
}

static int copies_check(struct activation *activation)
{
    struct operation *operation = &activation->operation;
    struct change *change = &operation->change;
    const struct volume *volume = config_volume(change->next, operation->record->volume);
    json_auto_t *found = copies_survey(change->glusterd, volume, operation->record->id);
    AUTO(inventory) inventory = inventory_take(change->next, volume, operation->record, found);

    if (!inventory)
        return -ENOMEM;
    inventory_note_losses(inventory);
    quorum_reinstate(change->glusterd, inventory);
    activation->has_offline_disk = false;
    for_each_entry(entry, operation->record) {
        if (inventory->copies[entry_index].state != COPY_OFFLINE)
            continue;
        activation->has_offline_disk = true;
        /* Otherwise its process would be awaited for a majority. */
        if (inventory->set > 1 &&
            2 * inventory_set_holders(inventory, entry_index, COPIES_LIKELY) <= inventory->set &&
            inventory_set_spare(inventory, entry_index, COPIES_LIKELY) >= 0)
            entry->is_lost = true;
    }
    if (command_truth(operation->request, "force") ? has_readable_set(inventory)
                                                   : inventory_spare(inventory, COPIES_LIKELY) >= 0)
        return 0;
    json_auto_t *why = inventory_explain(inventory);
    return refuse(change, "%s%s", json_string_value(why) ?: "",
                  has_readable_set(inventory) ? ". Add 'force' to activate the other bricks" : "");
}

static int activate_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = operation_find(operation, ".");

    if (ret < 0)
        return ret;
    const bool is_for_reading = field_is_known(operation->request, "reading");
    if (operation->record->active == ANSWER_YES && !snapshot_is_only_read(operation->record) &&
        (is_for_reading || !command_truth(operation->request, "force")))
        return refuse(change, "Snapshot %s is already activated.", operation->record->name);
    ret = copies_check(container_of(operation, struct activation, operation));
    return ret ?: active_set(operation, true);
}

static int deactivate_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = operation_find(operation, ".");

    if (ret == 0 && operation->record->active != ANSWER_YES)
        return refuse(change, "Snapshot %s is already deactivated.", operation->record->name);
    if (ret == 0 && field_is_known(operation->request, "reading") &&
        field_number(operation->request, "reading") != operation->record->reading)
        return refuse(change, "Snapshot %s has been activated again.", operation->record->name);
    return ret ?: active_set(operation, false);
}

static int bricks_await(struct operation *operation, char error[BRICKS_ERROR_SIZE])
{
    AUTO(volume) volume = snapshot_volume(operation->change.next, operation->record);

    if (!volume)
        return -ENOMEM;
    return servers_wait_volume(operation->change.glusterd, volume,
                               command_truth(operation->request, "force"),
                               env_now_ns() + BRICKS_LIMIT_S * NS_PER_S, error);
}

static bool has_device(const struct snapshot_entry *entry)
{
    return *entry->device;
}

json_t *snapshot_deactivate(const json_t *request, void *arg)
{
    char error[BRICKS_ERROR_SIZE] = "";
    OPERATION operation = operation_of(arg, request);
    int ret = change_run(&operation.change, deactivate_prepare);

    if (ret == 0 && bricks_await(&operation, error) < 0)
        ret = refuse(&operation.change,
                     "The snapshot is deactivated, but some of its bricks are still running: %s",
                     error);
    if (ret == 0) /* a device that stays mounted does no harm */
        json_decref(steps_run(arg, operation.record, "unmount", has_device, BRICKS_LIMIT_S));
    return operation_answer(&operation, ret);
}

/* With `force`, the bricks that can start serve, and the others are tried again and again. */
static json_t *activation_run(struct activation *activation)
{
    struct operation *operation = &activation->operation;
    char error[BRICKS_ERROR_SIZE] = "";
    int ret = change_run(&operation->change, activate_prepare);

    if (ret < 0 || bricks_await(operation, error) == 0)
        return operation_answer(operation, ret);
    if (command_truth(operation->request, "force") || activation->has_offline_disk) {
        json_t *reply = operation_answer(operation, 0);
        json_object_set_new(reply, "notes", json_sprintf("Not all bricks have started: %s", error));
        return reply;
    }
    json_decref(snapshot_deactivate(operation->request, operation->change.glusterd));
    return operation_answer(operation,
                            refuse(&operation->change,
                                   "%s. Add 'force' to activate the other bricks", error));
}

json_t *snapshot_activate(const json_t *request, void *arg)
{
    struct activation activation = { .operation = operation_of(arg, request) };
    json_t *reply = activation_run(&activation);

    operation_fini(&activation.operation);
    return reply;
}
