/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The steps of a directory's repair, which clients take at once and the heal daemon in turns. Each
 * needs an exclusive burst. */
#pragma once

#include "cluster/heal/heal_names.h"
#include "xlators/cluster/disperse/burst.h"

/* --- repair.c --------------------------------------------------------------------------------- */

/* names_recorded, for a search that has `since` and `compared`. */
must_check int repair_read_records(struct disperse_burst *burst, struct names_search *search,
                                   struct map *names);
must_check int repair_compare_all(struct disperse_burst *burst, brick_set bricks,
                                  struct map *names);
/* Repairs up to `count` names from *next on, which it advances. Those that may still differ stay in
 * the set. */
must_check int repair_names(struct disperse_burst *burst, brick_set sinks, struct map *names,
                            void **next, size_t count, struct small_fragments *small);
/* The bricks differ in no other names. Repairs these, and makes the sinks current. Returns 1 if
 * there were any of either. */
must_check int repair_finish(struct disperse_burst *burst, brick_set sinks, struct map *names);

/* --- heal_directory.c ------------------------------------------------------------------------- */

/* The stale bricks that the job can heal in this burst. */
brick_set sinks_of(const struct heal *heal, const struct disperse_burst *burst) nowait;
/* Starts and, on success, ends with the claim joined. Returns 1 if it has changed something.
 * is_blank: a brick's copy has never been current, as on a new disk. */
must_check int heal_directory(struct heal *heal, struct claim *claim, bool compares_all,
                              bool is_blank);
