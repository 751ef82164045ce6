/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterfind's output file. It appears only when it is complete. */
#pragma once

#include "find/arguments.h"
#include "journal/feed.h"

/* Lists the feed's changes, or all files if feed is NULL. Unless the result is 0, why says what
 * is wrong. -ESTALE: records are lost. */
must_check int output_write(const struct arguments *arguments, struct graph *graph,
                            struct feed *feed, char why[FEED_WHY_SIZE]);
