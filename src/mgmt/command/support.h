/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether the servers and running bricks are new enough for a feature. */
#pragma once

#include "mgmt/command/change.h"

/* Refuses the change unless every server, and every running brick, is new enough. feature: for the
 * message. */
must_check int data_support_check(struct change *change, const char *feature);
/* Its second half: every running brick must know the question `what`. */
must_check int bricks_confirm_feature(struct change *change, const char *what, const char *feature);
/* The step behind each "...-supported". A release that lacks the step lacks the feature. */
command_fn supported_here;

/* The bricks' replies to "ask" with `what`, as from bricks_ask_all. */
json_t *data_bricks_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                        uint64_t until_ns);
