/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume heal accept-brick` on a dispersed volume: lets a copy of a stopped brick start. */
#pragma once

#include "mgmt/glusterd.h"
#include "rpc/command.h"

json_t *copied_brick_accept(struct glusterd *glusterd, const struct volume *volume,
                            const struct brick *brick);
command_fn copied_brick_accept_here;
