/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A SETATTR or FSETATTR that travels with its burst's lock and mark. If only some bricks run it, it
 * is undone while they are still locked, so a race between clients leaves nothing to heal. */
#pragma once

#include "xlators/cluster/replicate/burst.h"

bool early_setattr_is_possible(const struct replica_burst *burst, const struct early_change *early);
/* Like compound_lock_and_mark. A mark that must stay for self-heal is not in burst->marked. */
bool early_setattr_run(struct replica_burst *burst, const struct mark_delta *delta,
                       struct early_change *early, struct marks *ret_marks);
