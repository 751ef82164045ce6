/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/bricks/rebalance.h"

#include <errno.h>
#include <string.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/volume.h"
#include "mgmt/volume/commands.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    PROGRESS_LIMIT_S = 10,
    SERVICE_LIMIT_S = 60,
    LAYOUT_STATUS_OFFSET = 4, /* fix-layout has status numbers of its own */
};

/* --- progress --- */

json_t *task_progress_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));
    struct rebalance_state state;
    struct volume_task task;

    if (!volume || !task_get(volume, &task))
        return command_error(-1, ENOENT, "The volume has no task");
    task_state(&glusterd->paths, volume->name, &task, &state);
    return json_pack("{s:i, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o}", "ret", 0, "status",
                     (json_int_t)state.status, "files", (json_int_t)state.files, "size",
                     (json_int_t)state.bytes, "lookups", (json_int_t)state.scanned, "failures",
                     (json_int_t)state.failures, "skipped", (json_int_t)state.skipped, "run-ms",
                     (json_int_t)state.run_ms, "percent", (json_int_t)state.percent, "left-s",
                     (json_int_t)state.left_s, "note", name_to_json(state.note));
}

static json_t *progress_of(struct glusterd *glusterd, const struct volume *volume,
                           const struct volume_task *task)
{
    json_t *request = json_pack("{s:s, s:s}", "command", "task-progress", "volume", volume->name);
    json_t *nodes = servers_call(glusterd, volume, request,
                                 env_now_ns() + PROGRESS_LIMIT_S * NS_PER_S);

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);
        if (command_number(node, "ret", -1) == 0)
            continue;
        json_object_set(node, "note", json_object_get(node, "message"));
        json_object_set_new(node, "status",
                            json_integer(task->is_stopped ? REBALANCE_STOPPED : REBALANCE_RUNNING));
    }
    return nodes;
}

static int overall_status(const json_t *nodes)
{
    static const int precedence[] = { REBALANCE_RUNNING, REBALANCE_FAILED, REBALANCE_STOPPED,
                                      REBALANCE_COMPLETE };

    for (size_t rank = 0; rank < ARRAY_SIZE(precedence); rank++)
        for (size_t i = 0; i < json_array_size(nodes); i++)
            if (command_number(json_array_get(nodes, i), "status", 0) == precedence[rank])
                return precedence[rank];
    return REBALANCE_RUNNING;
}

int task_status(struct glusterd *glusterd, const struct volume *volume)
{
    struct volume_task task;

    if (!task_get(volume, &task))
        return 0;
    json_auto_t *nodes = progress_of(glusterd, volume, &task);
    return overall_status(nodes);
}

static void put_status(json_t *object, const struct volume_task *task, int64_t status)
{
    static const char *const texts[] = { "not started", "in progress", "stopped", "completed",
                                         "failed" };
    bool is_layout = task->kind == REBALANCE_LAYOUT;

    status = status > 0 && status <= REBALANCE_FAILED ? status : 0;
    json_object_set_new(object, "status",
                        json_integer(status + (is_layout ? LAYOUT_STATUS_OFFSET : 0)));
    json_object_set_new(object, "status-text",
                        json_sprintf("%s%s", is_layout ? "fix-layout " : "", texts[status]));
}

static json_t *add_progress(json_t *answer, struct glusterd *glusterd, const struct volume *volume)
{
    struct volume_task task;
    char id[UUID_TEXT_SIZE];

    if (!task_get(volume, &task))
        return answer;
    json_t *nodes = progress_of(glusterd, volume, &task);
    put_status(answer, &task, overall_status(nodes));
    for (size_t i = 0; i < json_array_size(nodes); i++)
        put_status(json_array_get(nodes, i), &task,
                   command_number(json_array_get(nodes, i), "status", 0));
    json_object_set_new(answer, "nodes", nodes);
    json_object_set_new(answer, "task", json_string(gfid_format(&task.id, id)));
    return answer;
}

json_t *task_list(struct glusterd *glusterd, const struct volume *volume)
{
    struct volume_task task;
    char id[UUID_TEXT_SIZE];

    if (!task_get(volume, &task) || task.is_stopped)
        return json_array();
    json_t *row = json_pack("{s:s, s:s}", "type",
                            task.kind == REBALANCE_REMOVE ? "Remove brick" : "Rebalance", "id",
                            gfid_format(&task.id, id));
    put_status(row, &task, task_status(glusterd, volume));
    if (task.kind == REBALANCE_REMOVE)
        json_object_set_new(row, "bricks", json_array());
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_decommissioned)
            json_array_append_new(json_object_get(row, "bricks"),
                                  json_sprintf("%s:%s", volume->bricks[i].host,
                                               volume->bricks[i].path));
    return json_pack("[o]", row);
}

json_t *task_show(struct change *change, change_fn *check)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *current = config_volume(config, change->name);
    AUTO(volume) volume = change->volume = current ? volume_copy(current) : NULL;

    int ret = check(change);
    change->volume = NULL;
    return ret < 0 ? change_answer(change, ret)
                   : add_progress(json_pack("{s:i}", "ret", 0), change->glusterd, volume);
}

/* --- changes --- */

int task_check_volume(struct change *change)
{
    const struct volume *volume = change->volume;

    if (!volume)
        return refuse(change, "Volume %s does not exist", change->name);
    if (volume->brick_count <= volume_set_size(volume))
        return refuse(change,
                      "Volume %s is not a distribute volume or contains only 1 brick.\nNot "
                      "performing rebalance",
                      change->name);
    if (volume->status != VOLUME_STARTED)
        return refuse(change, "Volume %s needs to be started to perform rebalance", change->name);
    return 0;
}

int task_check_no_removal(struct change *change)
{
    for (unsigned i = 0; i < change->volume->brick_count; i++)
        if (change->volume->bricks[i].is_decommissioned)
            return refuse(change,
                          "A remove-brick task on volume %s is not yet committed. Either commit or "
                          "stop the remove-brick task.",
                          change->name);
    return 0;
}

/* They never read the layout of /.shard again, so bricks would have to refuse their new blocks. */
static int check_no_glusterfs_clients(struct change *change)
{
    json_auto_t *client = NULL;
    const int ret = glusterfs_client_find(change->glusterd, change->volume, &client);

    if (ret < 0 || !client)
        return ret;
    return refuse(change,
                  "Volume %s is sharded, and its client %s runs GlusterFS, which cannot "
                  "follow a change of the layout. Unmount or upgrade all such clients first",
                  change->name, json_string_value(client));
}

int task_begin(struct change *change, enum rebalance_kind kind)
{
    struct volume *volume = change->volume;
    json_auto_t *states = servers_brick_states(change->glusterd, volume);
    struct volume_task task = { .kind = kind };

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (!command_truth(json_array_get(states, i), "online"))
            return refuse(
                change, "Found stopped brick %s:%s. Migrating files needs all bricks of the volume",
                volume->bricks[i].host, volume->bricks[i].path);
    const int ret = volume_has(volume, "features.shard") ? check_no_glusterfs_clients(change) : 0;
    gfid_generate(&task.id);
    return ret < 0 ? ret : task_set(volume, &task);
}

json_t *task_change(struct change *change, change_fn *prepare)
{
    char error[BRICKS_ERROR_SIZE];

    int ret = change_run(change, prepare);
    if (ret < 0)
        return change_answer(change, ret);
    /* A brick that is down does not undo the change, and the progress shows it. */
    (void)servers_wait_volume(change->glusterd, change->volume, false,
                              env_now_ns() + SERVICE_LIMIT_S * NS_PER_S, error);
    return add_progress(change_answer(change, 0), change->glusterd, change->volume);
}

/* Word 0 is the volume's name. */
static bool has_word(const json_t *request, size_t index, const char *word)
{
    const char *text = json_string_value(json_array_get(json_object_get(request, "words"), index));

    return text && strcmp(text, word) == 0;
}

static int check_rebalancing(struct change *change)
{
    struct volume_task task;
    int ret = task_check_volume(change);

    if (ret == 0 && (!task_get(change->volume, &task) || task.kind == REBALANCE_REMOVE))
        return refuse(change, "Rebalance not started for volume %s.", change->name);
    return ret;
}

static int start_prepare(struct change *change)
{
    int ret = task_check_volume(change);

    if (ret == 0)
        ret = task_check_no_removal(change);
    if (ret < 0)
        return ret;
    if (task_status(change->glusterd, change->volume) == REBALANCE_RUNNING)
        return refuse(change, "Rebalance on %s is already started", change->name);
    if (has_word(change->request, 1, "fix-layout"))
        return task_begin(change, REBALANCE_LAYOUT);
    return task_begin(change,
                      has_word(change->request, 2, "force") ? REBALANCE_FORCE : REBALANCE_DATA);
}

static int stop_prepare(struct change *change)
{
    int ret = check_rebalancing(change);

    return ret < 0 ? ret : task_stop(change->volume);
}

json_t *volume_rebalance(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    if (has_word(request, 1, "start") || has_word(request, 1, "fix-layout"))
        return task_change(&change, start_prepare);
    return has_word(request, 1, "stop") ? task_change(&change, stop_prepare)
                                        : task_show(&change, check_rebalancing);
}
