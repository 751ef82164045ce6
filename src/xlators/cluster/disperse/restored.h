/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bricks that have been restored from a backup or rolled back to a snapshot of their disk. Their
 * stale fragments are in no index, and look clean (docs/spec/mortar-disperse.md). */
#pragma once

#include "cluster/heal/heal_daemon.h"
#include "xlators/cluster/disperse/disperse.h"

/* --- restored.c ------------------------------------------------------------------------------- */

/* Those whose files self-heal has yet to compare. Asks the bricks if one has connected since. */
brick_set restored_bricks(struct disperse *disperse);
/* Whether those and the bricks that are away could have been k that took a change. It
 * also brings disperse->restored up to date. */
bool restored_hide_changes(struct disperse *disperse);
/* New disks whose root self-heal has yet to repair. No index lists what they lack. Asks the bricks
 * only if one is blank, or has connected since. */
brick_set blank_bricks(struct cluster *cluster);
/* For the heal daemon. Raises the stamps, and starts the comparison of a restored brick. */
void restored_tend(struct disperse *disperse);
/* For the heal daemon, outside the gate. Ends a comparison. Returns whether one is left. */
bool restored_settle(struct healer *healer,
                     void (*find_uncompared)(struct crawl *crawl, struct heal *heal,
                                             int inspected));

/* --- outdated.c ------------------------------------------------------------------------------- */

/* Whether the verdict is a state that the file had left before its bricks were restored. */
bool outdated_is_verdict(struct disperse *disperse, const struct survey *survey,
                         const struct verdict *verdict);
/* Makes these fragments count for nothing, also when the brick that proves them old is away. */
void outdated_mark(const struct cluster_view *view, brick_set bricks, struct inode *inode);
/* `volume heal VOLUME split-brain source-brick`, for one file and for all. */
int outdated_serve_resolve(struct heal *root, const json_t *request, json_t *answer);
int outdated_serve_resolve_all(struct heal *root, const json_t *request, json_t *answer);
