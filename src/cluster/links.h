/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick that has missed a hard link would delete its copy together with the file's other name,
 * although the set may need that copy. In a directory that awaits healing, the client compares the
 * link counts first. Elsewhere that would cost a round trip, so the brick refuses instead. */
#pragma once

#include "cluster/cluster.h"

/* What removing a name would do to the copies of its file. */
struct link_counts {
    gfid_t gfid;
    brick_set losing;  /* their last name */
    brick_set keeping; /* another name; empty unless some brick is losing */
};

/* From the bricks' replies to a LOOKUP of the name. */
struct link_counts links_count(const struct fanout *lookups) nowait;

/* Whether the operation deletes a file that has no name but that one. */
bool links_may_delete(enum fop op, const void *args) nowait;

/* For a removal that would delete a needed copy, after it has given up its locks. Returns whether
 * to try it again; attempts count from 1. */
bool links_heal_for_removal(struct cluster *cluster, const gfid_t *gfid, unsigned attempt);

/* After such an operation with UNLESS_NEEDED_KEY. A brick that has refused it is left behind if
 * the file lives on in a quorum: self-heal then parks its copy. Otherwise it gets `args` again,
 * without the key. */
void links_complete_removal(const struct cluster_view *view, struct fanout *fan, enum fop op,
                            const void *args);
