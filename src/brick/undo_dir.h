/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The files beside a brick's undo logs, which glusterd and features/undo share
 * (docs/spec/mortar-disperse.md). The functions block, so call them inside hop. */
#pragma once

#include "core/env.h"
#include "fop/keys.h"

#define UNDO_DIR ".glusterfs/" UNDO_DIR_NAME

/* The file "home" holds its own inode number and time of birth, so it shows a copy. */
struct undo_home {
    uint64_t ino, birth_ns;
};

/* dir: the undo directory. -ENODATA: it has no home. -EXDEV: it is a copy. */
must_check int undo_home_check(int dir, struct undo_home *ret_home);
must_check int undo_home_store(int dir);

/* What glusterd does to a brick that is not running. root: the brick's directory. */

/* Lets a copy start, and has self-heal check all its files. -EALREADY: it is no copy. */
must_check int undo_dir_accept(int root);
/* Lets an exact copy of the stopped brick take its place, without that check. */
must_check int undo_dir_rehome(int root);
/* Lets a snapshot start, and keeps the changes that were complete when it was taken. */
must_check int undo_dir_seal(int root);
