/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* In a subdirectory mount, the root gfid means that subdirectory. Paths that bricks report still
 * begin at the top of the volume, and the volume's own directories are outside the mount. */
#pragma once

#include "graph/xlator.h"

/* Whether xl is part of a client that has mounted a subdirectory. */
bool subdir_is_mounted(const struct xlator *xl) nowait;
/* Prepares a walk along a path from a brick. Returns the rest of the path, without a leading slash,
 * and the directory at which it begins. NULL: this client cannot reach it. */
char *subdir_walk_begin(const struct xlator *xl, char *path, gfid_t *ret_start) nowait;

/* A mount binds one directory on all bricks and for good, whatever has its path later. NULL: none
 * yet. */
const gfid_t *subdir_bound(const struct graph *graph) nowait;
/* Reports the directory that one brick has found, and returns whether the mount binds that one. A
 * brick may have missed a rename, so at first this waits briefly for a majority. */
bool subdir_bind(struct graph *graph, const gfid_t *gfid);

/* A brick that was added to a volume has no directories until a client of the whole volume looks
 * them up. A subdirectory mount cannot do that, nor can a client whose root is squashed, so the
 * brick's process supplies such a client. It takes a path, or a directory's gfid as text. */
typedef int subdir_fetch_fn(const char *path);
void subdir_set_fetcher(subdir_fetch_fn *fetch) nowait;
/* 0: the volume has the path, and this brick should have it now. */
must_check int subdir_fetch(const char *path);
