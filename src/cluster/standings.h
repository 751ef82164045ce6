/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads and stores the standings of a set's bricks (fop/standing.h). */
#pragma once

#include "cluster/cluster.h"
#include "fop/standing.h"

/* A brick that keeps no standing is in none of these sets. */
struct standing_replies {
    brick_set stored, failed, malformed;
    brick_set stamp_due, restarted;
};

/* Asks the members that run Mortar. ret_of has an element for each brick. */
struct standing_replies standings_ask(const struct cluster_view *view, struct standing *ret_of);
/* Whether the brick with that name lacks a stamp that one of the witnesses has recorded. */
bool standing_is_behind(const struct standing *own, const char *name, const struct standing *of,
                        brick_set witnesses) nowait;
/* Stores `next` on the brick and then in *own. -ESTALE: *own is out of date. */
must_check int standing_update(const struct cluster_view *view, unsigned brick,
                               struct standing *own, struct standing next);
/* The same, and first tells the brick that its set may go back to an earlier state. */
must_check int standing_update_after_loss(const struct cluster_view *view, unsigned brick,
                                          struct standing *own, struct standing next);
/* Call it before the first raise of a stamp after the brick has started. */
void standing_skip_stamps(struct standing *standing) nowait;
/* Call it for a brick that was rolled back, before its stamp is raised above that floor. */
void standing_begin_history(struct standing *standing, uint64_t floor) nowait;
/* What the standing says of the peer with that name; zeros if nothing. */
struct standing_peer standing_peer_named(const struct standing *standing, const char *name) nowait;
