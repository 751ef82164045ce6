/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks take part and which of them vote, from the standings that the bricks store
 * (fop/standing.h). A brick takes part only on a connection on which its standing has been read. */
#pragma once

#include "fop/standing.h"
#include "xlators/cluster/replicate/replicate.h"

static_assert((int)REPLICAS_MAX <= (int)STANDING_PEERS_MAX, "a standing names all other bricks");

struct standings {
    struct cluster_view view; /* its members have replied */
    brick_set stored;         /* support standings; the others count as filled */
    brick_set filling, suspect;
    brick_set rolled_back; /* suspect, though their own standing may not say so yet */
    brick_set stamp_due, restarted;
    struct standing of[REPLICAS_MAX];
};

static inline brick_set standings_filled(const struct standings *standings)
{
    return standings->view.members & ~standings->filling & ~standings->suspect;
}

/* Asks every connected brick. */
void standings_read(struct replicate *rep, struct standings *ret_standings);
/* What one brick's standing says about another brick. */
struct standing_peer standing_peer_of(const struct replicate *rep, const struct standing *standing,
                                      unsigned brick) nowait;
/* The highest stamp that the other bricks remember of this one. */
uint64_t standings_floor(const struct standings *standings, unsigned brick) nowait;

/* Whether the standing of every connected brick has been read on its present connection. */
bool standings_are_current(const struct cluster *cluster) nowait;
/* Reads and applies the standings; the second only if they are not current. */
void standings_refresh(struct cluster *cluster);
void standings_update(struct cluster *cluster);
/* A fiber that keeps them current until the translator stops; arg is the struct cluster. */
void standings_watch(void *arg);
