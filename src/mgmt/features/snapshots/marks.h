/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pending heals in a copy. They name the bricks of a volume, so a clone needs them under its
 * own name. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

#define MARKS_SET_MAX 32

/* Renames trusted.afr.*-client-N to trusted.afr.VOLUME-client-N on everything in the heal index of
 * a brick that is not running. Call it inside hop. */
must_check int marks_rename(int root, const char *volume);
/* A bit for each replica that such a brick blames, and its own if it has a demoted copy. For
 * fragments, ids is NULL: all bits are set if any brick is stale. */
must_check int marks_find_stale(int root, const char *const *ids, size_t count, size_t own,
                                uint32_t *ret_stale);
/* Takes back the demotion of files that were being written when the copy was taken. */
must_check int marks_reinstate(int root);
/* "-client-N" at the end of a brick's ID or a mark's name, or NULL. */
const char *marks_suffix(const char *name) nowait;
