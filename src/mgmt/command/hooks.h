/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scripts that want to know of changes: hooks/1/OP/pre/S* and .../post/S* of the working
 * directory, in the order of their names. What they return changes nothing; those of `post` are
 * not waited for. Every connected server of the pool runs its own. */
#pragma once

#include "rpc/command.h"

struct change;
struct config;
struct glusterd;

/* Whether there are any to be run before the change. */
bool hooks_wait_before(const struct change *change);
void hooks_before(const struct change *change);
/* Starts them and returns. */
void hooks_after(const struct change *change);
command_fn hooks_run_here;
/* Starts this server's scripts of `join` for each volume that is new to it and already started,
 * and those of `share` for each whose Samba share must change. */
void hooks_follow(struct glusterd *glusterd, const struct config *before, const struct config *now);
