/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How a brick gets its vote (docs/spec/mortar-replication.md):
 *
 *     suspect --- every inode demoted ---> filling --- none demoted any more ---> filled
 *
 * Ordinary self-heal does the copying. This part changes the standings around it. */
#pragma once

#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/standing.h"

/* --- heal_standing.c; called inside the gate -------------------------------------------------- */

/* Reads the standings and maintains them: stamps, floors, exclusions and detected rollbacks. */
void standings_tend(struct replicate *rep, struct standings *ret_standings);
/* Moves a brick on to that state. -ESTALE: somebody else has changed its standing. */
must_check int standings_advance(struct standings *standings, unsigned brick,
                                 enum standing_state state);
/* A suspect brick has changes that the others lack. If it is intact it gets its vote back, as after
 * any outage. Otherwise it waits for an administrator. */
must_check int standings_note_needed(struct standings *standings, unsigned brick);
/* Before a suspect is demoted: from then on nobody can accept it as complete. */
must_check int standings_give_up(struct standings *standings, unsigned brick);
/* Whether most data bricks of the set are connected and filled, and so know of every change. */
bool standings_have_majority(const struct standings *standings) nowait;
/* The bricks that accept-brick has passed over, if they are a quorum and have changes that nobody
 * had heard of then. Those may have been acknowledged after the decision. */
brick_set standings_outcasts_ahead(const struct standings *standings) nowait;
/* Whether no standing says that a filled brick is still filling. */
bool standings_are_settled(const struct standings *standings) nowait;
/* An administrator's decision to go on with this brick's contents. The bricks that are away or
 * suspect will be filled again. -ENOTCONN. -ENODATA: it is incomplete, or an arbiter.
 * -EOPNOTSUPP: it has no standing. -EALREADY: the set needs no decision.
 * If the whole set is blank, it goes on empty, or with needs_data fails with -ENOMEDIUM. */
must_check int standings_accept(struct replicate *rep, unsigned brick, bool needs_data);

/* --- heal_prepare.c; called from outside the gate --------------------------------------------- */

/* -EBUSY: the suspect brick blames a filled one, and no majority of filled bricks shows that one of
 * them is a source. */
must_check int suspect_check_dispensable(struct healer *healer, const struct standings *standings,
                                         unsigned brick);
/* Erases its blame and demotes every inode on it. */
must_check int suspect_demote_all(struct healer *healer, const struct standings *standings,
                                  unsigned brick);

/* --- heal_fill.c ------------------------------------------------------------------------------ */

/* Takes this daemon's bricks as far as they can go now. Returns the number of connected bricks that
 * had no vote. Called from outside the gate. */
unsigned heal_fill_step(struct healer *healer);
/* "state", "missing" (entries known so far, or -1), "has-quorum" and "has-changes". NULL for a
 * filled brick. */
json_t *heal_fill_report(struct heal *root, unsigned brick);
