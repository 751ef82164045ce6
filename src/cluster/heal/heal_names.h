/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the names on which the bricks of a directory may differ: in the bricks' records of changed
 * names (docs/spec/mortar-changed-names.md), or by listing the directory.
 *
 *     NAME_SET names = name_set_empty();
 *     ret = names_recorded(dir, &search, &names);          // under the directory's lock
 *     if (ret == 0)
 *         ret = names_compare(dir, bricks, &names); */
#pragma once

#include "cluster/heal/heal_job.h"
#include "core/map.h"
#include "fop/changed_names.h"

/* A map whose keys are names. */
static inline struct map name_set_empty(void)
{
    return map_of(sizeof(uint64_t));
}

void name_set_fini(struct map *names) nowait;
#define NAME_SET __attribute__((cleanup(name_set_fini))) struct map

struct names_search {
    enum names_since since;
    brick_set compared;
    brick_set asked; /* the others are known to be unchanged */
    uint32_t type;   /* of an XATTROP that adds zeros to the marks, */
    struct dict *zeros;
    /* Read for NAMES_SINCE_POSITION, and always set to the end of each record. */
    struct names_position at[CLUSTER_BRICKS_MAX];
    bool versions_differ; /* set: the records are complete, but do not begin alike */
    struct map *equal;    /* from names_equal_empty, or NULL */
};

/* Names that a heal has made equal since the search's position. Only the repaired bricks have
 * recorded that, so the search would find them again. names_recorded empties the set. */
struct map names_equal_empty(void) nowait;
void names_note_equal(struct map *equal, const char *name, const gfid_t *gfid, brick_set bricks)
    nowait;

/* Returns 1 if the records are complete and the names are added, and 0 if they cannot be used. */
must_check int names_recorded(struct heal *dir, struct names_search *search, struct map *names);

/* These two need no lock, but may misjudge a name that changes meanwhile. The first needs memory
 * for each name of the directory. */
must_check int names_compare(struct heal *dir, brick_set bricks, struct map *names);

/* Passes the names that differ, and about one in 65,536 of the others for each of those. */
struct name_filter;
must_check int name_filter_new(struct heal *dir, brick_set bricks, struct name_filter **ret_filter);
bool name_filter_passes(const struct name_filter *filter, const char *name) nowait;
