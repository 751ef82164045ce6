/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each translator with several children wraps the directory cookies of those below it. When a graph
 * edit adds or removes such a translator, old cookies change their meaning. */
#pragma once

#include <errno.h>

#include "graph/xlator.h"

/* How many translators wrap the cookies that xl returns. Call inside the gate. */
static inline unsigned cookie_depth(const struct xlator *xl)
{
    unsigned depth = 0;

    for (; xl->child_count > 0; xl = xl->children[0])
        depth += xl->child_count > 1 || (xl->type->children_max > 1 && xl->type->passes_through &&
                                         !xl->type->passes_through(xl));
    return depth;
}

/* For an open directory, whose *depth this keeps. A translator that is added continues the listing
 * itself. -ESTALE: the last one has left, and the brick would take the cookie for an offset. */
static inline int cookie_check(const struct xlator *xl, uint64_t cookie, unsigned *depth)
{
    if (cookie == 0)
        *depth = cookie_depth(xl);
    return *depth > 0 && cookie_depth(xl) == 0 ? -ESTALE : 0;
}
