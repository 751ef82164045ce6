/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot hold and release. A copy is removed only after a commit has taken its record out of the
 * state SNAPSHOT_READY, and holds_check refuses every such commit for a held one. */
#pragma once

#include "mgmt/features/snapshots/steps.h"

command_fn snapshot_hold, snapshot_release;

/* Refuses if the record is held. For commands that can stop before they begin any work. */
must_check int hold_check(struct change *change, const struct snapshot *record) nowait;
/* Refuses a change that ends a held snapshot of that volume, as it was before the change. */
must_check int holds_check(struct change *change, const struct volume *before) nowait;
/* schedule NULL: of all snapshots of the volume. */
int64_t holds_count(const struct volume *volume, const char *schedule) nowait;
