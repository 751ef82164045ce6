/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The directories of bricks as commands find and make them (spec/disk.md 1.12). What is done is
 * noted in change->dirs, to be kept or undone with the change. */
#pragma once

#include "mgmt/config/config.h"

struct change;

/* Checks the place of a new brick, makes and labels its directory for change->id, and fills in what
 * the brick's file says of it. Refuses in the words of `volume create`. */
must_check int brick_dir_make(struct change *change, struct brick *brick, bool is_forced);
/* At the start of a volume: is its directory there, and its own? Forced, one that has no label gets
 * its own. Refuses in the words of `volume start`. */
must_check int brick_dir_check(struct change *change, const struct brick *brick, bool is_forced);
/* What those two do on the brick's own server. */
must_check int brick_dir_make_here(struct change *change, struct brick *brick, bool is_forced);
must_check int brick_dir_check_here(struct change *change, const struct brick *brick,
                                    bool is_forced);
/* Sets the brick's fsid and mount_dir from its open directory. Blocks. */
must_check int brick_dir_describe(int fd, struct brick *brick);
/* Whether the path is, contains or lies in a brick of this server, symlinks included. Blocks. */
bool brick_dir_is_taken(const struct config *config, const char *path);
