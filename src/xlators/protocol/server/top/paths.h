/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the paths of many gfids within a deadline. The disk is read on a fiber of its own, so one
 * that hangs costs only the paths, and keeps no other command from the brick.
 *
 *     top_paths_want(paths, &gfid, false);   ...
 *     top_paths_find(paths, until_ns);
 *     json_t *directory = top_paths_directory(paths, &gfid);   ...
 *     top_paths_forget(paths);
 *
 * It has one user at a time. */
#pragma once

#include <jansson.h>

#include "core/map.h"
#include "core/sync.h"
#include "graph/xlator.h"

struct top_paths {
    struct xlator *server;
    pthread_mutex_t mutex; /* over the rest */
    struct fcond finished;
    struct map wanted;
    uint64_t until_ns;
    bool is_searching; /* `wanted` gains and loses no entry meanwhile */
};

void top_paths_init(struct top_paths *paths, struct xlator *server) nowait;
void top_paths_stop(struct top_paths *paths);
void top_paths_fini(struct top_paths *paths);

/* They are searched in this order. is_directory false: not known. */
void top_paths_want(struct top_paths *paths, const gfid_t *gfid, bool is_directory) nowait;
void top_paths_find(struct top_paths *paths, uint64_t until_ns);
/* Its path; and the directory that it is, or is in. Both are the caller's. NULL: not found. */
json_t *top_paths_file(struct top_paths *paths, const gfid_t *gfid) nowait;
json_t *top_paths_directory(struct top_paths *paths, const gfid_t *gfid) nowait;
void top_paths_forget(struct top_paths *paths);
