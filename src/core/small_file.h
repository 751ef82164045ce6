/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Replaces a small file: after a crash or a power cut it has the old contents or the new ones.
 * The functions block, so call them inside hop. One writer at a time.
 *
 *     ret = small_file_replace(&(struct small_file){ dir, "state", text, .bytes = strlen(text) });
 */
#pragma once

#include "core/env.h"

struct small_file {
    int dir; /* or AT_FDCWD */
    const char *path;
    const void *data;
    size_t bytes;

    /* Optional: */
    mode_t mode;                            /* default 0600 */
    const char *draft;                      /* default PATH.tmp; on the same file system */
    bool skips_sync;                        /* a power cut may then leave it empty */
    int (*write)(int fd, const void *data); /* for contents that depend on the new inode */
};

/* The result is always a new inode. A failure leaves no draft. */
must_check int small_file_replace(const struct small_file *file);

/* Its steps, for several files that are all written before the first is replaced. The caller syncs
 * the directory. */
must_check int small_file_stage(const struct small_file *file);
must_check int small_file_publish(const struct small_file *file);
void small_file_discard(const struct small_file *file);
