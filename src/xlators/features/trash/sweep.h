/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Goes through the trash from its oldest entry, to measure or delete. One fiber uses it at a time.
 *
 *     ret = trash_sweep_begin(sweep) ?: trash_sweep_read(sweep, &index, until_s, &scan);
 *     ret = trash_sweep_erase(sweep, &scan.entries[0]);
 */
#pragma once

#include "core/map.h"
#include "xlators/features/trash/notes.h"
#include "xlators/features/trash/scan.h"

struct trash_sweep {
    const struct trash_io *io;
    const _Atomic bool *is_read_only; /* or NULL */
    struct map batches;               /* what it remembers of each, by gfid */
    struct age_log ages;              /* the stored one, which the keeper advances */
    bool has_unsaved_ages;            /* so the stored one is out of date */
    uint64_t permitted_until_ns;      /* no restore begins before */
    uint64_t erased;                  /* entries, since the last report */

    uint64_t freed_bytes; /* that the notes do not count yet */
    int64_t freeable_kib; /* for the notes, as last measured */

    /* As of trash_sweep_begin: */
    int64_t now_s;
    int64_t held_s; /* what was deleted before this corrected time is in a snapshot; or 0 */
    struct trash_notes notes;
    struct trash_folder *folders; /* the oldest first */
    size_t count;
};

void trash_sweep_init(struct trash_sweep *sweep, const struct trash_io *io) nowait;
void trash_sweep_fini(struct trash_sweep *sweep) nowait;
/* Lists the batches. The keeper also stores when each new one began, and counts time. */
must_check int trash_sweep_begin(struct trash_sweep *sweep);
/* Reads the batches from *index on that began before until_s, and advances *index. The entries are
 * sorted by their times, which are corrected like those of the batches. */
must_check int trash_sweep_read(struct trash_sweep *sweep, size_t *index, int64_t until_s,
                                struct trash_scan *scan);
/* Stops at `enough`. Unless is_exact, a batch that no client fills any more is read only once. */
must_check int trash_sweep_measure(struct trash_sweep *sweep, bool is_exact, uint64_t enough,
                                   uint64_t *ret_bytes);
/* Fails only if the sweep must end. -EBUSY: for a restore. */
must_check int trash_sweep_erase(struct trash_sweep *sweep, const struct trash_entry *entry);
/* Logs the deletions since the last report. Returns whether there were any. */
bool trash_sweep_report(struct trash_sweep *sweep, const char *reason);
/* Tells the clients what it has freed, so that they no longer count that as trash. */
void trash_sweep_publish(struct trash_sweep *sweep);
