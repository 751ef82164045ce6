/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For a change that no brick may miss. Bricks go on running while their glusterd is down. */
#pragma once

#include "mgmt/command/change.h"

/* Refuses the change unless every server replies. purpose ends the refusal: "quota". */
must_check int all_servers_check(struct change *change, const char *purpose);

#define UPGRADED_STEP "snapshot-holds" /* which release 0.8 does not know */

/* Refuses the change if a server runs release 0.8, or is down and is_forced is false. Any server
 * can take a command or become the leader. `what` is what it would ignore: "the hold". */
must_check int all_servers_check_upgraded(struct change *change, const char *what, bool is_forced);
command_fn upgraded_confirm_here;
