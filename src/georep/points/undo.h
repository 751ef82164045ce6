/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Takes back the changes that the receiving volume's own journals name. A promotion uses it with a
 * recovery point as the source, and a failback with the promoted volume. */
#pragma once

#include "georep/primary/sync.h"

/* The names and inodes that have changed since the position, in the `names` and `work` of a new
 * sync. Fails as records_read_all does. */
must_check int changes_collect(struct graph *graph, const json_t *position,
                               struct sync **ret_changes);
void changes_free(struct sync *changes);
/* Takes some out, and encodes them as journal records. Nothing is written when none is left. */
void changes_encode(struct sync *changes, struct writer *w) nowait;

/* Asks the agent what has changed since a position in its journals, and makes that the work of
 * sync_overwrite. Without a position, or if records are lost, that compares everything, and the
 * phase is SYNC_COMPARING. Returns 1 if anything but the root's attributes may have changed. */
must_check int undo_plan(struct sync *sync, const json_t *position);
