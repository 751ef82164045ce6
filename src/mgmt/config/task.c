/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/task.h"

#include <limits.h>
#include <stdio.h>

#include "mgmt/base/paths.h"

#define TASK_KEY "mortar-task" /* a line of the volume's info file: "UUID,KIND,STOPPED" */

bool task_get(const struct volume *volume, struct volume_task *ret_task)
{
    const char *text = option_set_get(&volume->others, TASK_KEY);
    char id[UUID_TEXT_SIZE], kind[2], stopped[2];

    if (!text || sscanf(text, "%36s,%1[1456],%1[01]", id, kind, stopped) != 3)
        return false;
    ret_task->kind = (enum rebalance_kind)(kind[0] - '0');
    ret_task->is_stopped = stopped[0] == '1';
    return gfid_parse(id, &ret_task->id) == 0;
}

int task_set(struct volume *volume, const struct volume_task *task)
{
    char id[UUID_TEXT_SIZE], text[64];

    snprintf(text, sizeof(text), "%s,%d,%d", gfid_format(&task->id, id), task->kind,
             task->is_stopped);
    return option_set_put(&volume->others, TASK_KEY, text);
}

int task_stop(struct volume *volume)
{
    struct volume_task task;

    if (!task_get(volume, &task))
        return 0;
    task.is_stopped = true;
    return task_set(volume, &task);
}

void task_clear(struct volume *volume)
{
    option_set_drop(&volume->others, TASK_KEY);
}

void task_state(const struct paths *paths, const char *volume, const struct volume_task *task,
                struct rebalance_state *ret_state)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/vols/%s/" TASK_STATE_FILE, paths->work_dir, volume);
    rebalance_state_load(path, &task->id, ret_state);
    if (task->is_stopped && ret_state->status == REBALANCE_RUNNING)
        ret_state->status = REBALANCE_STOPPED;
}

bool task_service_is_wanted(const struct config *config, const struct volume *volume)
{
    struct volume_task task;

    if (volume->status != VOLUME_STARTED || !task_get(volume, &task) || task.is_stopped)
        return false;
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &config->node))
            return true;
    return false;
}

bool task_service_is_finished(const struct paths *paths, const struct volume *volume)
{
    struct rebalance_state state;
    struct volume_task task;

    if (!task_get(volume, &task))
        return true;
    task_state(paths, volume->name, &task, &state);
    return state.status != REBALANCE_RUNNING;
}
