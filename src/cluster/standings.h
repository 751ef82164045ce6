/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads and stores the standings of a set's bricks (fop/standing.h). */
#pragma once

#include "cluster/cluster.h"
#include "fop/standing.h"

/* Asks the members that run Mortar. NULL: none does, or no memory. */
struct fanout *standings_ask(const struct cluster_view *view, brick_set *ret_asked);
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
