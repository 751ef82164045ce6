/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For a change that no brick may miss. Bricks go on running while their glusterd is down. */
#pragma once

#include "mgmt/command/change.h"

/* Refuses the change unless every server replies. purpose ends the refusal: "quota". */
must_check int all_servers_check(struct change *change, const char *purpose);

/* Release 0.9 asks every server for this step before a hold, or a read-only user. */
#define UPGRADED_STEP "snapshot-holds"
command_fn upgraded_confirm_here;
