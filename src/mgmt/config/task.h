/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's rebalance or remove-brick task. The configuration says which one is wanted; how far
 * each server has come is in a file on that server.
 *
 *     struct volume_task task;
 *     if (task_get(volume, &task)) ...
 */
#pragma once

#include "fop/rebalance_state.h"
#include "mgmt/config/config.h"

#define TASK_STATE_FILE "rebalance.progress" /* in the volume's directory */

struct paths;

struct volume_task {
    gfid_t id;
    enum rebalance_kind kind;
    bool is_stopped;
};

/* false: the volume has none. */
bool task_get(const struct volume *volume, struct volume_task *ret_task) nowait;
must_check int task_set(struct volume *volume, const struct volume_task *task) nowait;
must_check int task_stop(struct volume *volume) nowait;
void task_clear(struct volume *volume) nowait;
/* The task's progress on this server. */
void task_state(const struct paths *paths, const char *volume, const struct volume_task *task,
                struct rebalance_state *ret_state);

/* For its struct service_kind. */
bool task_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
bool task_service_is_finished(const struct paths *paths, const struct volume *volume);
