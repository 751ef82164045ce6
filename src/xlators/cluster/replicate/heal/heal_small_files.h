/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fills a new brick with the small files of a directory, a batch of names at a time
 * (docs/spec/mortar-heal.md). Whatever fails stays demoted in that brick's index, for the ordinary
 * heal.
 *
 *     struct small_files files;
 *     small_files_begin(dir, &files);
 *     ...                                  // heal_locked_name, under the directory's lock
 *     ret = small_files_end(dir, &files);  // without that lock
 */
#pragma once

#include "xlators/cluster/replicate/heal/heal_job.h"

enum {
    SMALL_FILES_MAX = 64
};

struct small_files {
    brick_set sink; /* a set of one; empty: the batch takes no files */
    unsigned count;
    struct small_file {
        gfid_t gfid;
        unsigned source;
        uint32_t size;
    } list[SMALL_FILES_MAX];
};

/* For an inspected directory. */
void small_files_begin(struct heal *dir, struct small_files *files);
/* entry has inspected a name that only the sinks lack. Returns whether the batch will fill the
 * file. The caller then creates it demoted, with INDEXES_NEW_KEY and without blame. */
bool small_files_add(const struct heal *entry, brick_set sinks) nowait;
must_check int small_files_end(struct heal *dir, struct small_files *files);
