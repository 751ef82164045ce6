/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick_counters.h"

#include "xlators/storage/posix/posix.h"

static const struct posix *posix_below(struct xlator *xl)
{
    while (xl->child_count > 0)
        xl = first_child(xl);
    assert(strcmp(xl->type->name, "storage/posix") == 0);
    return xl->state;
}

uint64_t brick_joined_writes(struct xlator *xl)
{
    return posix_below(xl)->joined_writes;
}

uint64_t brick_region_syncs(struct xlator *xl)
{
    return posix_below(xl)->region_syncs;
}
