/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares the listings of an older and a newer tree, as the merge passes them on. It keeps the
 * names of one directory, and those that differ. Nothing waits. */
#pragma once

#include <jansson.h>

#include "fop/du.h"

struct du_diff;

/* `path` is from du_path_parse. The streams below older_streams are those of the older tree. */
struct du_diff *du_diff_new(const char *path, unsigned older_streams);
void du_diff_free(struct du_diff *diff);
AUTO_DEFINE(du_diff, du_diff_free)

/* For a dispersed volume: which fragment each stream has. The array must last while they do. */
void du_diff_set_fragments(struct du_diff *diff, const unsigned *fragments);

/* An entry of the present directory. -ENOMEM */
must_check int du_diff_add(struct du_diff *diff, unsigned stream, const struct du_event *event);
/* Every stream has listed the directory. Enters `name`, or with NULL leaves. -E2BIG, -ENOMEM. */
must_check int du_diff_move(struct du_diff *diff, const char *name);

/* The rest is for after the merge. Whether either tree has the path: */
bool du_diff_has_path(const struct du_diff *diff);
/* Sets of gfids, of files whose attributes are equal. */
struct du_verdicts {
    json_t *changed;
    json_t *doubtful; /* exact digests would tell */
    json_t *sharded;  /* their blocks would */
    json_t *unknown;  /* the bricks have other fragments, or run release 0.9 */
};
/* Adds to them. -ENOMEM */
must_check int du_diff_judge(struct du_diff *diff, bool is_of_blocks, struct du_verdicts *verdicts);
/* From then on the changed ones differ, and for du_diff_each the unknown ones too. */
void du_diff_conclude(struct du_diff *diff, const struct du_verdicts *verdicts);
/* Call it once. Puts "changes" and their "count" into the reply; a long list is cut. -ENOMEM */
must_check int du_diff_report(struct du_diff *diff, json_t *reply);
/* Calls fn on each path that differs, in byte order, until it fails. Returns its error. */
typedef int du_path_fn(const char *path, bool is_in_older, void *arg);
must_check int du_diff_each(struct du_diff *diff, du_path_fn *fn, void *arg);
