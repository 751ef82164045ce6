/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives the bricks of replica sets their first standing (brick/standing_file.h). The first three
 * functions are for a prepare function, and refuse the change when they fail. */
#pragma once

#include "mgmt/command/change.h"

/* For whole new sets, from brick `first` on. If only some bricks of a set have contents, the others
 * have to be filled from those. */
must_check int standings_found_sets(struct change *change, const struct volume *volume,
                                    unsigned first);
/* The brick, which is not running, joins a set that has data. */
must_check int standing_enlist_brick(struct change *change, const struct brick *brick);
/* For a change after which the filled bricks are no majority: refuses if a connected client could
 * not go on with them alone. */
must_check int standings_check_clients(struct change *change);
/* The heal daemon's report on each brick without a vote, with its "name". */
json_t *standings_list_unfilled(struct glusterd *glusterd, const struct volume *volume);

command_fn brick_standing_here;
