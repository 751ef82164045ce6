/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster top`: who keeps the bricks busy (docs/spec/mortar-monitoring.md).
 *
 *     survey.c     each server asks its bricks
 *     samples.c    their rows become rates without copies, each with a process and a directory
 *     views.c      adds those up by process, client, user and directory
 *     lock_list.c  who waits for whom
 *
 * Nothing runs, and nothing is sent, between two requests. */
#pragma once

#include "mgmt/glusterd.h"

enum {
    TOP_BRICK_LIMIT_MS = 1200,
    TOP_LIST_MAX = 100, /* a view has so many leaders in each figure */
};

/* The reply of "top". It takes a second longer if nobody has asked lately. only: NULL for the pool.
 * NULL: no memory. */
json_t *top_report(struct glusterd *glusterd, const struct config *config,
                   const struct volume *only);
/* All of that but "incomplete" and users' names, from the "sources" of the servers' surveys. It
 * accepts any JSON. NULL: no memory. */
json_t *top_merge(const json_t *sources);

command_fn top_command, top_survey_here;

/* user_names.c */
must_check int user_names_open(struct glusterd *glusterd);
void user_names_close(struct glusterd *glusterd);
/* Replaces "user" in each object of the array whose "uid" this server knows. Waits only briefly for
 * the name service; a name that comes later serves the next call. */
void user_names_fill(struct glusterd *glusterd, const json_t *objects);
