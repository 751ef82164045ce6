/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster snapshot repair`. A missing copy is replaced by an empty brick, which the snapshot's own
 * heal daemon fills. All state is in the record, so any leader can go on with it
 * (docs/spec/mortar-snapshots.md). */
#pragma once

#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/inventory.h"

/* --- plan.c: decides, and edits the inventory's record; nothing waits --- */

/* How many replicas each set must give up, because the volume has no bricks for them. */
size_t plan_surplus(const struct inventory *inventory) nowait;
/* Whether a repair gives that entry a new copy. */
bool plan_rebuilds(const struct inventory *inventory, size_t index) nowait;
/* Whether its set can be healed, which needs a process for every entry. */
bool plan_covers(const struct inventory *inventory, size_t index) nowait;
bool plan_has_work(const struct inventory *inventory) nowait;
/* Appends the entry to `discards` if it has a copy. It may be NULL. */
must_check int plan_discard(struct snapshot *discards, const struct snapshot_entry *entry) nowait;
/* These append the entries whose copies are to be removed to `discards`. */
/* Takes the next safe step. Returns 1 if there was one; the inventory is then out of date. */
must_check int plan_advance(struct inventory *inventory, struct snapshot *record,
                            struct snapshot *discards) nowait;
/* Self-heal has ended: the new copies count, and those that they replace go. */
must_check int plan_complete(const struct inventory *inventory, struct snapshot *discards) nowait;
/* Ends the repair. Unfinished copies go, and those that they were to replace return. */
must_check int plan_abandon(struct snapshot *record, struct snapshot *discards) nowait;

/* --- rounds.c --- */

/* On the leader: advances the volume's repairs, one snapshot at a time. */
void repairs_run(struct glusterd *glusterd, const struct volume *volume);
/* An empty record for such entries. NULL: no memory. */
struct snapshot *discards_new(void) nowait;
/* Stores the record, and one that has the servers remove the discarded copies. */
must_check int repair_put(struct config *next, const struct snapshot *record,
                          struct snapshot *discards) nowait;
/* Before a delete or restore: has the copies removed that were being replaced. */
must_check int repair_forget(struct config *next, struct snapshot *record) nowait;
/* Gives the new entry for that index its sizes, from the replies to the step "measure". */
void repair_estimate(const struct snapshot *record, const json_t *sizes, size_t index,
                     struct snapshot_entry *entry) nowait;

/* --- command.c --- */
command_fn snapshot_repair;
