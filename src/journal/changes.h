/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Turns journal records into glusterfind's lines. Applied in order to a copy of the volume as it
 * was at the feed's position, they give the volume as it is now. DELETE takes a directory with all
 * that is left in it, and RENAME and NEW replace a file. */
#pragma once

#include "journal/feed.h"

enum change_kind {
    CHANGE_NEW,
    CHANGE_MODIFY,
    CHANGE_RENAME,
    CHANGE_DELETE,
};

/* new_path is NULL but for RENAME. The root's path is "". */
typedef int change_line_fn(void *arg, enum change_kind kind, const char *path,
                           const char *new_path);

/* Reads the feed to its end. After a failure the lines are incomplete. */
must_check int changes_list(struct graph *graph, struct feed *feed, change_line_fn *fn, void *arg);
