/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume du`: one brick of each set walks the tree, and this server adds up what they report. */
#pragma once

#include "mgmt/features/du/diff.h"
#include "mgmt/glusterd.h"

command_fn volume_du;

struct du_listing {
    struct glusterd *glusterd;
    const struct volume *older, *newer; /* without the second, entries have no data */
    const char *path;                   /* escaped */
    json_t *files;                      /* gfids; NULL: all */
    bool is_exact, is_of_blocks;
    bool seeks_only_top; /* it ends once the path is known to exist */
};

/* One walk of each volume. The result is that of du_compare. */
json_t *du_listing_run(const struct du_listing *listing, struct du_diff **ret_diff);
/* compare.c: compares an escaped path in two served volumes; newer NULL: with nothing. Returns the
 * command's failure, or a reply with "warnings" and the number of files whose data is "uncompared".
 * Free *ret_diff either way. */
json_t *du_compare(struct glusterd *glusterd, const struct volume *older,
                   const struct volume *newer, const char *text, struct du_diff **ret_diff);
/* false also if the bricks cannot tell. */
bool du_path_is_missing(struct glusterd *glusterd, const struct volume *volume, const char *text);
/* du_path_parse for commands. NULL: the path is good. */
json_t *du_path_refusal(const char *text, char path[PATH_MAX]) nowait;

/* sources.c: puts the index of the brick to read for each set into `sources`, and appends to
 * `warnings` why one may be outdated. Returns the command's failure, or a reply whose "fit" has a
 * bit for each position at which every set has a brick that is as good. */
json_t *du_sources_choose(struct glusterd *glusterd, const struct volume *volume, unsigned *sources,
                          json_t *warnings);
