/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The syncs that keep a moving inode's name through a power loss. Each brick then has the changes
 * up to some moment of its own, and each name is decided by itself (names.c). That leaves an inode
 * a name if it has only two candidates, and the old one goes only where k bricks have the move. */
#pragma once

#include "xlators/cluster/disperse/burst.h"

/* The bursts are those of directories, which the caller has to itself. */

/* Before a name goes whose inode lives on, in this directory or, with leaves_dir, in another. */
must_check int moves_before_departure(struct disperse_burst *burst, const char *name,
                                      bool leaves_dir);
/* Before a rename, link or mkdir makes the name. */
must_check int moves_before_arrival(struct disperse_burst *burst, const char *name);
must_check int moves_before_mkdir(struct disperse_burst *burst);
must_check int moves_before_rmdir(struct disperse_burst *burst);

/* A link and an unlink are a move too. */
void moves_note_link(struct disperse *disperse, const struct link_args *link) nowait;
/* The bricks have reported one, through UNLESS_LINKED_KEY. */
void moves_note_some_link(struct disperse *disperse) nowait;
bool moves_have_recent_link(const struct disperse *disperse) nowait;

enum recent_link {
    LINKED_NOWHERE,
    LINKED_HERE,
    LINKED_ELSEWHERE,
};
/* Where there may be an unsynced link to a file that has a name in dir. */
enum recent_link moves_find_link(struct disperse *disperse, const struct inode *dir,
                                 const struct iatt *file);
