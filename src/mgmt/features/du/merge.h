/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Adds up one stream of fop/du.h for each set, and keeps the largest directories. The result is
 * exact. It holds two pages of each stream, the open directories and the result. Nothing waits.
 *
 *     while ((ret = du_merge_run(merge)) > 0)
 *         for (each stream)
 *             if (du_merge_has_room(merge, stream))
 *                 du_merge_add(merge, stream, next_page(stream));
 */
#pragma once

#include <jansson.h>

#include "mgmt/features/du/diff.h"

struct du_merge;

/* `top` is from du_path_parse. NULL: no memory. */
struct du_merge *du_merge_new(unsigned streams, const char *top, unsigned rows_max);
void du_merge_free(struct du_merge *merge);
AUTO_DEFINE(du_merge, du_merge_free)
/* The streams are listings, which it passes on to the borrowed `diff`. */
void du_merge_compare(struct du_merge *merge, struct du_diff *diff);

bool du_merge_has_room(const struct du_merge *merge, unsigned stream);
/* Whether the merge cannot go on without another page of that stream. */
bool du_merge_awaits(const struct du_merge *merge, unsigned stream);
/* References the array of events, unless it is empty. */
void du_merge_add(struct du_merge *merge, unsigned stream, json_t *page);
/* 1: it needs a page. 0: it has ended. -EBADMSG, -ENOMEM. */
must_check int du_merge_run(struct du_merge *merge);
/* After the end: the top's row, with "directories": [ROW]. Owned. NULL: no memory. */
json_t *du_merge_result(const struct du_merge *merge);
/* Before the first page. Directories then have no size, and are listed only if they have files. */
void du_merge_count_only_files(struct du_merge *merge) nowait;
