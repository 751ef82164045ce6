/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Walks a tree of the brick and produces the events of fop/du.h. A file counts once in each
 * directory below which it has a name, as with `du -s` of that directory.
 *
 * Promises: it changes nothing, access times included, and follows no symbolic link.
 * Keeps:    a few descriptors, and what `memory` allows for names and hard links.
 * What is not `nowait`, or du_walk_new, runs inside hop. */
#pragma once

#include "fop/du.h"
#include "xlators/storage/posix/posix.h"

struct du_walk;

struct du_counts {
    uint64_t entries;        /* read so far */
    uint64_t read_bytes;     /* for the digests of data */
    uint64_t skipped;        /* unreadable, too deep, or on another file system */
    uint64_t migrating;      /* files that neither of two sets may count */
    uint64_t doubtful;       /* replicas that a reboot may have left incomplete */
    uint64_t repeated_bytes; /* of hard links that may have been counted more than once */
    int top_error;           /* -ENOENT or -ENOTDIR: the stream is that of an empty directory */
};

/* `path` is from du_path_parse. Files with an mtime before before_s are unchanged. NULL: no memory.
 */
struct du_walk *du_walk_new(struct posix *posix, const char *path, int64_t before_s, size_t memory);
/* Before the first step: makes it a listing. It then begins in the parent of `path`, where it has
 * only that entry, and leaves the trash out. */
void du_walk_list(struct du_walk *walk) nowait;
/* After that: gives the entries their data, as the request says (docs/spec/mortar-snapshots.md). */
must_check int du_walk_digest(struct du_walk *walk, const struct json_t *request) nowait;
/* Before the first step: only this user's files count. */
void du_walk_select(struct du_walk *walk, uint32_t owner) nowait;
/* Does a bounded piece of work and appends its events. 1: there is more. 0: it has ended. */
must_check int du_walk_step(struct du_walk *walk, struct json_t *events);
struct du_counts du_walk_counts(const struct du_walk *walk) nowait;
void du_walk_free(struct du_walk *walk);
