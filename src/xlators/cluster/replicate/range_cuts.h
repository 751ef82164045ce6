/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the bricks' records of changed ranges short during a burst that never ends, without a
 * request of its own (docs/spec/mortar-ranges.md). An application's fsync *cuts* the records. Once
 * the changes from before the cut have ended and a later fsync has succeeded on every brick, the
 * next cut tells the bricks to drop them. */
#pragma once

#include "xlators/cluster/replicate/replicate.h"

struct replica_burst;

struct range_cuts {
    _Atomic uint64_t era;        /* counts the cuts */
    _Atomic unsigned running[2]; /* changes, by the parity of the era in which they began */
    _Atomic bool is_taken;       /* an fsync has a step, and owns the rest */
    uint64_t open, settled;      /* the id of the latest cut, before and after that later fsync */
    uint64_t cut_ns;
    _Atomic uint64_t renew_ns; /* a large block's burst ends then; 0: it has no region map */
};

/* With the pre-op, at which the bricks begin a record if the file is large. */
void range_cuts_open(struct replica_burst *burst) nowait;
/* After a successful change of data. Ends the burst of a large file if its records no longer bound
 * a heal, so that the next one begins new records. */
void range_cuts_note_change(struct replica_burst *burst, enum fop op, const void *args, void *reply)
    nowait;

/* Around each change of data. */
uint64_t range_cuts_enter(struct range_cuts *cuts) nowait;
void range_cuts_leave(struct range_cuts *cuts, uint64_t era) nowait;

/* Whether the next FSYNC of data has a step to take. */
bool range_cuts_want_sync(struct replica_burst *burst) nowait;

struct cut_step {
    bool is_taken;
    uint64_t id;        /* of a new cut; 0: the fsync may settle the open one */
    struct dict *xdata; /* if not NULL, it replaces that of the FSYNC */
};

/* Around each FSYNC of data. done: the bricks on which it has succeeded. */
struct cut_step range_cuts_begin(struct replica_burst *burst, const struct dict *xdata) nowait;
void range_cuts_end(struct replica_burst *burst, struct cut_step *step, brick_set done) nowait;
