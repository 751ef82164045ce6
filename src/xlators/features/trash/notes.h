/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Numbers that daemons and clients store for each other in xattrs of the trash's directories.
 * fop/keys.def explains each. One that is absent reads as 0. */
#pragma once

#include "core/age.h"
#include "xlators/features/trash/io.h"

struct trash_notes { /* of the top */
    int64_t listed_s, snapshot_s, early_s, bypassed_s, change, rest_s;
    int64_t freed_kib, freeable_kib; /* counters that wrap */
    struct age_log ages;             /* empty if there is none */
};

int64_t trash_counter_add(int64_t kib, uint64_t bytes) nowait;
/* The bytes by which a counter is ahead of another, or 0. */
uint64_t trash_counter_lead(int64_t kib, int64_t other_kib) nowait;

must_check int trash_notes_read(const struct trash_io *io, struct trash_notes *ret_notes);
must_check int trash_note_read(const struct trash_io *io, const gfid_t *dir, const char *key,
                               int64_t *ret_value);
must_check int trash_note_write(const struct trash_io *io, const gfid_t *dir, const char *key,
                                int64_t value);
must_check int trash_ages_write(const struct trash_io *io, const struct age_log *ages);
/* Stores the present time on the top. It serves only reports, so a failure is ignored. */
void trash_note_event(const struct trash_io *io, const char *key);
/* Entries have left the trash, so the sizes that others remember are too large. */
void trash_note_change(const struct trash_io *io);
/* So many bytes that counted as free have left it. A success sets *ret_kib to the new counter. */
void trash_note_freed(const struct trash_io *io, uint64_t bytes, int64_t *ret_kib);
