/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Works without a slow brick that glusterd has named, for as long as all others are sound
 * (docs/spec/mortar-slow-parts.md). The brick stays connected, and is blamed like one that is away.
 * It must agree first, and then admits no client of GlusterFS, which would read it all the same.
 * It still gets applications' locks, so that they keep a quorum when another brick fails. */
#pragma once

#include "cluster/cluster.h"

/* The bricks of `present` that take part. */
static inline brick_set sideline_apply(const struct cluster *cluster, brick_set present)
{
    const brick_set omitted = cluster->sideline.omitted;

    return (present | omitted) == cluster->all ? present & ~omitted : present;
}

/* After a change of sideline.wanted, of the connections or of the standings. */
void sideline_update(struct cluster *cluster) nowait;
/* The others do not suffice: uses the brick again for a while. Returns whether it was omitted. */
bool sideline_lift(struct cluster *cluster) nowait;
/* Does that if a leg has met a fault of its brick. */
void sideline_check_legs(struct cluster *cluster, const struct fanout *fan) nowait;
/* Whether the brick still keeps GlusterFS's clients away. If so, any that it admits later will see
 * the blame that is on disk by now. */
bool sideline_has_consent(struct cluster *cluster, brick_set brick) nowait;
/* The omitted brick has missed a lock, probably of a file that it does not have. */
void sideline_note_missed_lock(struct cluster *cluster) nowait;
/* A fiber that runs until the cluster stops. */
void sideline_watch(void *arg);
