/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which process serves the mount, and whether its death starts a recovery. All processes of a mount
 * and their guards share this one word, so of a successor and a recovery only one can win.
 *
 * It is text, because the guard is a shell: a process ID of seven digits, then `r` (recover) or `e`
 * (end the mount). Releases share it, so it never changes. */
#pragma once

#include <sys/types.h>

#include "core/auto.h"

/* Takes over fd. With -1 it makes a new word, which names that process. */
must_check int owner_open(int fd, pid_t pid);
/* -1: there is none. */
int owner_descriptor(void) nowait;
/* Makes this process the owner. false: `from` is not the owner any more. */
must_check bool owner_claim(pid_t from, bool may_recover) nowait;
/* From now on the death of this process ends the mount. */
void owner_forbid_recovery(void) nowait;
