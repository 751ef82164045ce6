/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A drain moves whole bricks, and then the copies of snapshots, one at a time in the pool.
 *
 *     next -> copying -> closing -> next ...
 *
 * The new disk's server copies the directory while the brick serves, and then what has changed. For
 * the last pass the clients pause and the brick stops, so it misses nothing. It returns at the new
 * place with its ID and its vote. Until then the old directory can return instead. */
#pragma once

#include "mgmt/config/records/move.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/proposal.h"

/* In a disk's directory, before the ID of a move or of the old disk. */
#define MOVE_PREFIX ".move-"

enum {
    SHORT_PASS_S = 3, /* clients can wait for another such pass */
};

/* --- choice.c --- */

/* The volume with which a clone shares blocks, or NULL. It moves first. */
const struct volume *move_origin(const struct config *config, const struct volume *volume) nowait;
/* If other disks can take all the volume's bricks on draining disks whole: adds them to the
 * forecast, describes the first move, and returns true. The proposal, unless NULL, gets the
 * resulting sets. */
bool moves_choose(const struct disk_survey *survey, const struct volume *volume,
                  struct space_forecast *forecast, struct placement_proposal *proposal,
                  struct move *ret_first) nowait;
/* The next snapshot's copy on a draining disk that has a place elsewhere. Returns its record, which
 * has counted the new slot, or NULL. */
struct snapshot *move_choose_copy(const struct disk_survey *survey, const struct volume *volume,
                                  struct move *ret_move) nowait;

/* --- steps.c: on the leader --- */

/* For a queued plan. Returns 1 if it has nothing to move whole, and must change the sets. */
must_check int move_begin(struct change *change, const struct disk_survey *survey);
/* Whether the plan is busy with a move. *ret_step is then its next commit, or NULL. */
bool move_continue(struct glusterd *glusterd, const struct volume *volume, struct leader_wait *wait,
                   change_fn **ret_step);
/* After a step has failed, or has ended a last pass: the clients need not wait, unless the brick is
 * offline. A brick that never stopped is their only sure source for that. */
void move_resume_clients(struct glusterd *glusterd, const struct volume *before);

/* --- sender.c and receiver.c: on the disks' servers --- */

/* A reply of tree_read, owned. -EAGAIN: the source still runs. -ENOTCONN: no reply. */
must_check int move_read(struct glusterd *glusterd, const gfid_t *node, const struct move *move,
                         json_t *request, json_t **ret_reply);
/* The moving brick's answer to `what` with these fields, which it takes. Owned; NULL: none. */
json_t *move_ask_brick(struct glusterd *glusterd, const struct move *move, const char *what,
                       json_t *fields);
must_check int receiver_start(struct glusterd *glusterd);
/* Of the move that this server receives, or 100. */
int receiver_percent(const struct glusterd *glusterd) nowait;
