/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A copy of the brick as it was at one instant, made while it goes on changing. The result is an
 * ordinary brick. It is not synced, and is worthless unless copy_result has returned 0. */
#pragma once

#include "xlators/storage/posix/posix.h"

struct copy;
struct job;

/* target: an empty directory. is_full: copy the data instead of sharing it. Waits. */
must_check int copy_new(struct posix *posix, const gfid_t *id, const char *target, bool is_full,
                        struct copy **ret_copy);
/* Inside hop: the copy that the brick's previous process left. */
must_check int copy_load(struct posix *posix, gfid_t *ret_id, struct copy **ret_copy);
/* At a clean stop. */
void copy_suspend(struct copy *copy);
/* Stops all further work, also that of a later process. */
void copy_cancel(struct copy *copy);
struct copy *copy_ref(struct copy *copy) nowait;
void copy_unref(struct copy *copy); /* NULL is fine */
AUTO_DEFINE(copy, copy_unref)
struct posix *copy_brick(const struct copy *copy) nowait;

/* Saves what the operation is about to change. Every change from the instant on must pass here,
 * until copy_walk has returned true. */
void copy_preserve(struct copy *copy, enum fop op, const void *args);
/* Copies everything else, or fails. false: the brick is stopping. */
bool copy_walk(struct copy *copy, struct job *job);
/* The names that the walk has passed, and an estimate of their total. */
void copy_progress(const struct copy *copy, uint64_t *ret_done, uint64_t *ret_total) nowait;
/* Puts the directories together. */
void copy_finish(struct copy *copy);
/* -EINPROGRESS until then. If an entry was not made through the volume, *ret_stray is its name. */
must_check int copy_result(struct copy *copy, const char **ret_stray) nowait;
