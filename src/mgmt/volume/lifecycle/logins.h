/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Drives the renewal of all volumes' logins after a detach (mgmt/config/volume_login.h). The state
 * is in the configuration, so any leader can continue it. */
#pragma once

#include "mgmt/glusterd.h"

/* Part of the change that detaches a server. -ENOMEM. */
must_check int logins_revoke(struct config *next) nowait;
/* On the leader or a server without peers: commits the next stage. Returns whether any is left. */
bool logins_upkeep(struct glusterd *glusterd);
/* Until the bricks of the connected servers refuse the old logins. -ETIMEDOUT. */
must_check int logins_await(struct glusterd *glusterd);
