/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Brick directories that a change prepares in a pool of several servers.
 *
 * The brick's server notes what it did in mortar/pending/, with the index on which the change is
 * based. The next committed change decides: the directory stays if it is a brick then, and is
 * restored otherwise. So nothing is left behind when the server that runs the command dies. */
#pragma once

#include "mgmt/command/change.h"

/* brick_dir_make and brick_dir_check, on the brick's server. */
must_check int brick_pending_make(struct change *change, struct brick *brick, bool is_forced);
must_check int brick_pending_check(struct change *change, const struct brick *brick,
                                   bool is_forced);
/* The change was certainly not committed: restores its directories without delay. */
void brick_pending_cancel(struct change *change);
/* Keeps or restores this server's directories whose change is decided. */
void brick_pending_settle(struct glusterd *glusterd);
/* The same, and forces a decision on changes that nobody pursues any more. */
void brick_pending_upkeep(struct glusterd *glusterd);

command_fn brick_prepare_here, brick_cancel_here, is_changing_here;
