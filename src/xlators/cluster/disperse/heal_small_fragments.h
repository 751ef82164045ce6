/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fills new bricks with the small files of a directory, a batch of names at a time
 * (docs/spec/mortar-heal.md). Whatever fails stays marked in those bricks' indexes, for the
 * ordinary heal.
 *
 *     struct small_fragments batch;
 *     small_fragments_begin(dir, sinks, &equal, &batch);
 *     ...                                          // names_repair, under the directory's lock
 *     small_fragments_end(&batch);                 // before waiting for any other lock
 */
#pragma once

#include "cluster/heal/heal_names.h"
#include "xlators/cluster/disperse/disperse.h"

enum {
    SMALL_FRAGMENTS_MAX = 64
};

struct small_fragments {
    struct heal *dir;
    struct map *equal; /* gets the names that it creates */
    brick_set sinks;   /* empty: the batch takes no files */
    bool is_synced;    /* one sync has covered the previous step of all files */
    unsigned count;
    struct fragment_fill *files; /* room for SMALL_FRAGMENTS_MAX */
};

void small_fragments_begin(struct heal *dir, brick_set sinks, struct map *equal,
                           struct small_fragments *ret_batch);
/* entry has inspected a name that the sinks should get. Returns 1 if the batch has created the
 * file, and 0 if it does not take it. batch may be NULL. */
must_check int small_fragments_create(struct small_fragments *batch, const struct heal *entry,
                                      const char *name);
void small_fragments_end(struct small_fragments *batch);
