/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What keeps data safe while a brick joins or leaves a replica set. All but the last function are
 * for a prepare function, and refuse the change when they fail. */
#pragma once

#include "mgmt/command/change.h"

enum departure {
    DEPARTURE_REPLACE,
    DEPARTURE_REMOVE
};

/* Heal would delete foreign files on a new brick, and take old replicas there for current ones. */
must_check int member_check_empty(struct change *change, const struct brick *brick);
bool member_is_empty(struct change *change, const struct brick *brick);
/* Refuses if the bricks that are `leaving` (brick ids) have, or may have, changes that the others
 * lack. From then on they acknowledge no such change, until members_stay. */
must_check int member_check_dispensable(struct change *change, const json_t *leaving,
                                        enum departure departure);
/* After a change that has certainly failed. */
void members_stay(struct change *change);
/* Refuses if the brick is running and no other is filled. Stopping it destroys nothing. */
must_check int member_check_resettable(struct change *change, unsigned index);
/* Makes the other bricks of the set accuse `count` bricks from `first` on of lacking everything.
 * It writes to their root directories, so that the marks precede the new bricks' first request. */
must_check int member_accuse(struct change *change, unsigned first, unsigned count);
/* After the change: waits for the heal daemon, and for the brick with that index or ALL_BRICKS. */
must_check int members_await(struct change *change, int only);
