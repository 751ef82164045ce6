/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume du`: one brick of each set walks the tree, and this server adds up what they report. */
#pragma once

#include "mgmt/glusterd.h"

command_fn volume_du;

/* sources.c: puts the index of the brick to read for each set into `sources`, and appends
 * to `warnings` why one may be outdated. Returns the command's failure, or command_ok. */
json_t *du_sources_choose(struct glusterd *glusterd, const struct volume *volume, unsigned *sources,
                          json_t *warnings);
