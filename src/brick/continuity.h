/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells a brick's translator whether all that its predecessor wrote without a sync is still there.
 * root is the brick's directory, and dir the translator's. The functions block. */
#pragma once

#include "core/auto.h"

#define CONTINUITY_FILE "state"
/* GlusterFS creates it, and storage/posix changes its mtime after each of GlusterFS's stays. */
#define CONTINUITY_GLUSTERFS_DIR ".glusterfs/changelogs"

enum continuity {
    CONTINUITY_BROKEN,  /* the host crashed, the brick was copied, or GlusterFS served it */
    CONTINUITY_KILLED,  /* the process died, but the page cache is the same */
    CONTINUITY_STOPPED, /* by continuity_end */
};

enum continuity continuity_check(int root, int dir);
/* If GlusterFS has served the brick since continuity_begin, a number that stands for that stay and
 * is not 0. */
uint64_t continuity_foreign_stay(int root, int dir);
/* Before the first write. */
must_check int continuity_begin(int root, int dir);
/* For a complete copy of a stopped brick, before that is synced. -ESTALE: its source did not stop
 * with continuity_end. */
must_check int continuity_rehome(int root, int dir);
/* After the last write. It syncs the file system. */
must_check int continuity_end(int root, int dir);
