/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a region map on each large file that has a record of changed ranges, so that self-heal is
 * bounded also after a crash or power cut (docs/spec/mortar-ranges.md).
 * Promises: while a valid map is on disk, no change outside it can be. In any doubt the map is
 *           removed, durably, and only clean marks let another begin.
 * Keeps:    REGIONS_XATTR while the file's data marks are not clean, and REGIONS_EPOCH_FILE.
 * Locks:    regions.storing, the inode's stripe, node.mutex. */
#pragma once

#include "xlators/storage/posix/object.h"
#include "xlators/storage/posix/ranges/ranges.h"

/* At the start, inside hop. The first ends all maps, and needs no posix->ranges. */
must_check int regions_distrust(struct posix *posix);
must_check int regions_load_epoch(struct posix *posix);

/* Before an operation that may change something, which must not run after a failure. */
must_check int regions_note(struct posix *posix, enum fop op, const void *args);
/* After ranges_cut: drops the regions that are settled and idle. */
void regions_trim(struct posix *posix, struct node *node, int fd);

/* These two run on a worker that holds no inode lock. */
/* After ranges_follow_marks, with its result. A failure must fail the XATTROP. */
must_check int regions_follow_marks(struct posix *posix, const struct marked_file *file,
                                    const struct object *object, enum record_event event);
/* After ranges_answer: adds the map if that has added nothing. */
must_check int regions_answer(struct posix *posix, const struct marked_file *file,
                              struct dict *reply);

/* Whether the file is known to have a map. */
bool regions_are_kept(const struct posix *posix, struct node *node) nowait;
/* The file is new, or its xattrs were listed under its stripe. Saves a search for its map. */
void regions_note_none(struct node *node) nowait;
/* No client has the file open any more. */
void regions_note_closed(struct node *node) nowait;
void regions_free(struct regions *regions) nowait; /* accepts NULL */
