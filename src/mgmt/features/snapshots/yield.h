/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots that give way on a full disk. placement/space_watch.c decides when, and which. */
#pragma once

#include "mgmt/config/records/snapshot.h"
#include "mgmt/glusterd.h"

/* Deletes it, unless its volume's snapshots have changed since `measured`. `disk` is a directory of
 * this server, on which no snapshot that stays has those `bytes`. */
must_check int snapshot_give_way(struct glusterd *glusterd, const struct config *measured,
                                 const char *id, const char *disk, long long bytes);
/* Begins to remove the copies of a deleted one. The leader does whatever is left. */
void snapshot_remove_promptly(struct glusterd *glusterd, const char *id);
