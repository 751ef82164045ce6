/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume du`: one brick of each set walks the tree, and this server adds up what they report. */
#pragma once

#include "mgmt/features/du/diff.h"
#include "mgmt/glusterd.h"

command_fn volume_du;

/* Compares an escaped path in two served volumes; newer NULL: with nothing. Returns the command's
 * failure, or a reply with "warnings". Free *ret_diff either way. */
json_t *du_compare(struct glusterd *glusterd, const struct volume *older,
                   const struct volume *newer, const char *text, struct du_diff **ret_diff);
/* false also if the bricks cannot tell. */
bool du_path_is_missing(struct glusterd *glusterd, const struct volume *volume, const char *text);
/* du_path_parse for commands. NULL: the path is good. */
json_t *du_path_refusal(const char *text, char path[PATH_MAX]) nowait;

/* sources.c: puts the index of the brick to read for each set into `sources`, and appends
 * to `warnings` why one may be outdated. Returns the command's failure, or command_ok. */
json_t *du_sources_choose(struct glusterd *glusterd, const struct volume *volume, unsigned *sources,
                          json_t *warnings);
