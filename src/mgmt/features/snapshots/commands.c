/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/commands.h"

#include <errno.h>

#include "mgmt/features/snapshots/diff.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/snapshots.h"

struct operation operation_of(struct glusterd *glusterd, const json_t *request)
{
    return (struct operation){ .change = change_of(glusterd, NULL, NULL), .request = request };
}

void operation_fini(struct operation *operation)
{
    snapshot_free(operation->record);
    change_fini(&operation->change);
}

int refuse_as(struct change *change, int error, int ret)
{
    change->error = error;
    return ret;
}

int operation_find(struct operation *operation, const char *missing_suffix)
{
    struct change *change = &operation->change;
    const char *name = field(operation->request, "name");

    snapshot_free(operation->record);
    operation->record = snapshot_named(change->next, name);
    if (operation->record)
        return 0;
    return refuse_as(change, ERROR_NO_SNAPSHOT,
                     refuse(change, "Snapshot (%s) does not exist%s", name, missing_suffix));
}

int operation_list(struct operation *operation, const char *name)
{
    struct change *change = &operation->change;
    const struct volume *volume = name ? config_volume(change->next, name) : NULL;

    if (name && !volume)
        return refuse(change, "Volume (%s) does not exist", name);
    snapshot_free(operation->record);
    operation->record = volume ? snapshots_of(volume, SNAPSHOT_READY)
                               : snapshots_all(change->next, SNAPSHOT_READY);
    return 0;
}

int operation_edit_and_view(struct operation *operation, change_fn *edit,
                            struct config **ret_config, const struct volume **ret_only)
{
    const char *name = command_text(operation->request, "volume", NULL);
    int ret = edit ? change_run(&operation->change, edit) : 0;

    *ret_config = pool_get(operation->change.glusterd->pool);
    *ret_only = name ? config_volume(*ret_config, name) : NULL;
    if (ret == 0 && name && !*ret_only)
        return refuse(&operation->change, "Volume (%s) does not exist", name);
    return ret;
}

json_t *operation_answer(struct operation *operation, int ret)
{
    if (ret == -E2BIG)
        ret = refuse(&operation->change, "The volume has too many bricks for snapshots");
    if (ret < 0)
        return change_answer(&operation->change, ret);
    const struct volume *volume = config_volume(operation->change.next, operation->record->volume);
    return json_pack("{s:i, s:s, s:s, s:s, s:o}", "ret", 0, "name", operation->record->name, "uuid",
                     operation->record->uuid, "volume", volume->name, "volume-id",
                     uuid_to_json(&volume->id));
}

json_t *snapshot(const json_t *request, void *arg)
{
    static const struct command verbs[] = {
        { "activate", snapshot_activate, 0 },
        { "clone", snapshot_clone, 0 },
        { "config", snapshot_config, 0 },
        { "create", snapshot_create, 0 },
        { "deactivate", snapshot_deactivate, 0 },
        { "delete", snapshot_delete, 0 },
        { "diff", snapshot_diff, 0 },
        { "hold", snapshot_hold, 0 },
        { "info", snapshot_info, 0 },
        { "list", snapshot_list, 0 },
        { "release", snapshot_release, 0 },
        { "repair", snapshot_repair, 0 },
        { "restore", snapshot_restore, 0 },
        { "restore-path", snapshot_restore_path, 0 },
        { "schedule", snapshot_schedule, 0 },
        { "status", snapshot_status, 0 },
    };
    json_t *error = snapshots_import(arg);

    if (error)
        return error;
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (field_is(request, "verb", verbs[i].name))
            return verbs[i].run(request, arg);
    return command_error(-1, ERROR_MANAGEMENT, "Unknown snapshot command");
}
