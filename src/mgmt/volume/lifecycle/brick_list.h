/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Adds bricks to a volume's list, for `volume create` and `volume add-brick`.
 *
 *     ret = brick_list_append(change, change->volume, "server1:/bricks/a");   // for each brick
 *     ret = brick_list_prepare(change, change->volume, first_new);
 */
#pragma once

#include "mgmt/command/change.h"

enum {
    REPLICA_COUNT_MAX = 8,
    SUBVOLUMES_MAX = 1024, /* of cluster/distribute */
};

/* Checks the name and appends a brick with an unused id. Touches no disk. */
must_check int brick_list_append(struct change *change, struct volume *volume, const char *name);
/* Unless forced, refuses two replicas of one set on one server, in the sets from brick `first`. */
must_check int brick_list_check_spread(struct change *change, const struct volume *volume,
                                       unsigned first);
/* Creates and marks the directories of the bricks from `first` on. The volume must be in
 * change->next, so that each brick is checked against the ones before it. */
must_check int brick_list_prepare(struct change *change, struct volume *volume, unsigned first);
/* The same, but calls `inspect` before it touches each directory. */
typedef void brick_inspect_fn(struct change *change, const struct brick *brick, void *arg);
must_check int brick_list_prepare_with(struct change *change, struct volume *volume, unsigned first,
                                       brick_inspect_fn *inspect, void *arg);
/* Records the thin arbiter, which runs outside the pool. */
must_check int brick_list_set_thin_arbiter(struct change *change, struct volume *volume,
                                           const char *name);
