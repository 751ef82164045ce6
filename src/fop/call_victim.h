/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* UNLINK, RMDIR and RENAME read the gfid behind the name that they remove or replace. storage/posix
 * shows it to protocol/server first, which would else need a LOOKUP to recall cache leases. */
#pragma once

#include <string.h>

#include "core/uuid.h"

struct call_victim {
    const gfid_t *parent;
    const char *name;
    /* On a worker, under the name's lock; it never waits. If it returns false, the operation
     * changes nothing and returns -FOP_DECLINED. */
    bool (*may_remove)(struct call_victim *victim, const gfid_t *gfid, uint64_t size);
};

static inline bool call_victim_is_at(const struct call_victim *victim, const gfid_t *parent,
                                     const char *name)
{
    return victim && gfid_equal(victim->parent, parent) && strcmp(victim->name, name) == 0;
}
