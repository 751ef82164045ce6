/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An RMDIR or RENAME also claims the directory that it removes, its victim, so that nothing is
 * created in it meanwhile. The victim is looked up before the parent is locked. */
#pragma once

#include "cluster/burst.h"

struct victim_search {
    const char *name;
    uint64_t began_ns;
    const struct inode *found; /* or NULL */
};

/* Call it after an operation on names, before its claims end. */
void victim_note_change(const struct claim *claims, unsigned count, enum fop op, const void *args,
                        const void *reply) nowait;

/* Whether any client has given the name to a different directory since the search. The caller
 * has a claim in the parent's burst, and the brick is current for the parent. This costs a request
 * only if the burst's turn began, or it has named a directory, after the search. */
bool victim_is_outdated(const struct victim_search *search, const struct burst *parent,
                        const struct cluster_view *view, unsigned brick);
