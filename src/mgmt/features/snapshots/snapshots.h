/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What feature.c and other features need of snapshots (docs/spec/mortar-snapshots.md). */
#pragma once

#include "mgmt/command/change.h"

/* `gluster snapshot` */
command_fn snapshot;
/* Steps */
command_fn snapshot_step_here, snapshot_running_here, snapshot_copies_here;
/* Runs reset-brick, replace-brick or remove-brick. If a snapshot needs the disk and the request has
 * "can-ask", the reply is a "question" instead. */
json_t *snapshots_guard_departure(command_fn *command, const json_t *request,
                                  struct glusterd *glusterd);

/* Before a brick starts: mounts its device if it came from a snapshot, and completes a restore. */
must_check int snapshot_brick_prepare(const struct paths *paths, const struct volume *volume,
                                      unsigned index, char error[BRICKS_ERROR_SIZE]);
/* Before every commit. No snapshot loses its volume, and `.snaps` needs a pool that knows it. */
must_check int snapshots_check(struct change *change);
must_check int snapshots_check_none_taken(struct change *change);
/* With `force`, snapshots give up their copies on that server if they can. Otherwise it refuses. */
must_check int snapshots_detach(struct change *change, const gfid_t *node, const char *host);
/* Refuses a new brick of this server that lies among copies or above them, or has files that a
 * restore has undone. `real` is its resolved path. Reads the disk. */
must_check int snapshots_check_brick(struct change *change, const struct brick *brick,
                                     const char *real);

/* A fiber that, on the pool's leader, completes what commands have left and runs the schedules. */
must_check int snapshots_start(struct glusterd *glusterd);
void snapshots_wake(struct glusterd *glusterd) nowait; /* after every change */
void snapshots_end(struct glusterd *glusterd) nowait;  /* long commands give up */
void snapshots_stop(struct glusterd *glusterd);

/* jobs.c */
void snapshot_jobs_add(json_t *list, const struct config *config, const json_t *report) nowait;
