/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The work of snapshot commands on each brick's server. */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/snapshot.h"

typedef bool entry_filter(const struct snapshot_entry *entry);

/* Runs the step `verb` for the record's entries in parallel (filter NULL: for all). Returns one
 * reply for each entry, null for those left out. NULL: no memory. */
json_t *steps_run(struct glusterd *glusterd, const struct snapshot *record, const char *verb,
                  entry_filter *filter, unsigned limit_s);
static inline bool step_succeeded(const json_t *reply)
{
    return command_number(reply, "ret", -1) == 0;
}
/* Refuses the change with the failure of this entry's step. */
must_check int step_refuse(struct change *change, const struct snapshot_entry *entry,
                           const json_t *reply) nowait;
/* The same for the first step that failed; 0 if none did. */
must_check int steps_check(struct change *change, const struct snapshot *record,
                           const json_t *replies) nowait;
