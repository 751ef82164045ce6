/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files of texts, replaced whole and durably. All of it blocks: inside hop.
 *
 *     ret = dir_stage(dir, "info", text);       // info.tmp, on disk
 *     ret = dir_publish(dir, "info");           // takes its place; dir_sync makes that last
 */
#pragma once

#include "core/auto.h"

enum {
    DIR_TEXT_BYTES_MAX = 8 << 20,
    DIR_DEPTH_MAX = 8
};

/* An open directory below `at`; made when it is missing and mode is not 0. */
must_check int dir_open(int at, const char *name, unsigned mode);
/* -EFBIG: over the limit; -EBADMSG: a NUL in it. */
must_check int dir_read(int dir, const char *name, char **ret_text);
/* A failure leaves nothing behind. */
must_check int dir_stage(int dir, const char *name, const char *text);
must_check int dir_publish(int dir, const char *name);
void dir_unstage(int dir, const char *name);
must_check int dir_sync(int dir);
/* All of it at once, unless it is so already: 1 when it was not. */
must_check int dir_replace(int dir, const char *name, const char *text);

/* visit(dir, name, is_directory, arg) for all but . and .., until it returns less than 0.
 * Entries may be removed by it. */
typedef int dir_visit_fn(int dir, const char *name, bool is_directory, void *arg);
must_check int dir_each(int dir, dir_visit_fn *visit, void *arg);
/* With all below it. What is not there is fine. */
must_check int dir_remove(int at, const char *name);
