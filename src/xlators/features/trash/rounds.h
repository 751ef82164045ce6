/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whose entries go first when some must go early: those of the largest bins. Each round is for the
 * bins above half of the largest, and takes none below that. So nobody empties the others' bins.
 *
 *     while (trash_rounds_next(&rounds))          // trash_sweep_read skips the other bins
 *         if (trash_rounds_allow(&rounds, entry))
 *             trash_rounds_take(&rounds, entry);
 */
#pragma once

#include "xlators/features/trash/sweep.h"

struct trash_rounds {
    struct trash_sweep *sweep;
    bool of_inodes;
    struct map bins; /* by UID */
    uint64_t floor;  /* 0: it is the last round */
    unsigned count;  /* so far */
};
void trash_rounds_fini(struct trash_rounds *rounds) nowait;
#define TRASH_ROUNDS __attribute__((cleanup(trash_rounds_fini))) struct trash_rounds

/* After trash_sweep_begin. It measures the bins if there are several. */
must_check int trash_rounds_begin(struct trash_rounds *rounds);
bool trash_rounds_next(struct trash_rounds *rounds) nowait;
bool trash_rounds_allow(const struct trash_rounds *rounds, const struct trash_entry *entry) nowait;
void trash_rounds_take(struct trash_rounds *rounds, const struct trash_entry *entry) nowait;
