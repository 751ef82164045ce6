/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What is left of one snapshot: the state of each copy, where it belongs now that the volume's
 * bricks have changed, and how many more copies the snapshot can lose. Nothing here waits. */
#pragma once

#include <stdlib.h>

#include "mgmt/features/snapshots/copies.h"

#define STATE_BIT(state) (1u << (state))
/* Which copies count. */
#define COPIES_CERTAIN STATE_BIT(COPY_PRESENT)
#define COPIES_LIKELY (COPIES_CERTAIN | STATE_BIT(COPY_UNKNOWN))
#define COPIES_POSSIBLE (COPIES_LIKELY | STATE_BIT(COPY_OFFLINE))

struct inventory {
    const struct volume *volume; /* borrowed, as is the record */
    const struct snapshot *record;
    size_t width, set;
    struct copy {
        enum copy_state state;
        const struct brick *home; /* the volume's brick beside which it belongs; may be NULL */
        bool is_stranded;         /* its disk has left the volume */
        bool is_guest; /* a restore makes it a brick of its own, not in its home's place */
    } copies[];
};

/* found: from copies_survey, or NULL if only the homes matter. NULL: no memory. */
struct inventory *inventory_take(const struct config *config, const struct volume *volume,
                                 const struct snapshot *record, const json_t *found) nowait;
AUTO_DEFINE(inventory, free)
/* Its first part, in homes.c. */
must_check int homes_assign(struct inventory *inventory, const struct config *config) nowait;

/* How many more copies the set of that entry can lose, whichever they are. -1: it has too few. */
int inventory_set_spare(const struct inventory *inventory, size_t index, unsigned states) nowait;
/* The least of all sets. */
int inventory_spare(const struct inventory *inventory, unsigned states) nowait;
/* The copies of that set that hold data. */
size_t inventory_set_holders(const struct inventory *inventory, size_t index, unsigned states)
    nowait;
/* Whether every set has data, though some of it may be out of date. */
bool inventory_has_data(const struct inventory *inventory, unsigned states) nowait;
/* Sets or clears is_lost in the record's entries. A lost copy gets no process. */
void inventory_note_losses(const struct inventory *inventory) nowait;
/* Like snapshot_entry_new, for the home of that entry and with the same brick ID. */
struct snapshot_entry inventory_entry_at_home(const struct inventory *inventory, size_t index,
                                              struct snapshot *record, size_t number) nowait;
/* A sentence about a snapshot that has too few copies; owned. */
json_t *inventory_explain(const struct inventory *inventory) nowait;
