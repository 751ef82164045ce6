/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume rebalance`, and what other commands need to know about a volume's task. */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/task.h"

/* Refuses the change unless the volume is started and has several subvolumes. */
must_check int task_check_volume(struct change *change);
/* Refuses the change while bricks are being removed. */
must_check int task_check_no_removal(struct change *change);
/* The status over all servers; 0 without a task. An unreachable server counts as running. */
int task_status(struct glusterd *glusterd, const struct volume *volume);
/* Gives change->volume a new task, if all its bricks are up. */
must_check int task_begin(struct change *change, enum rebalance_kind kind);
/* Answers a `status` request if `check` accepts it. */
json_t *task_show(struct change *change, change_fn *check);
/* Runs a `start` or `stop`, waits for the processes, and answers with the task's progress. */
json_t *task_change(struct change *change, change_fn *prepare);
/* The "tasks" array of `volume status`. */
json_t *task_list(struct glusterd *glusterd, const struct volume *volume);

command_fn task_progress_here;
/* brick_leftover.c: {"path"} -> {"file"} names a file with data on that brick, if there is one. */
command_fn brick_leftover_here;
/* emptied.c: refuses unless these bricks of the volume, by index, have no such file. */
must_check int bricks_check_emptied(struct change *change, const bool *is_named);
