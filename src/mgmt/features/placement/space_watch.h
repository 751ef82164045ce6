/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The fiber that looks at this server's file systems each second, if the pool has reservations.
 * It tells the bricks what is withheld. */
#pragma once

#include "mgmt/glusterd.h"

must_check int space_watch_start(struct glusterd *glusterd);
/* Waits briefly until the bricks know the present reservations. */
void space_watch_settle(struct glusterd *glusterd);
void space_watch_note_brick(struct glusterd *glusterd, const struct volume *volume,
                            const char *path) nowait;
