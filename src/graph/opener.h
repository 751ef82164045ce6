/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who has opened a descriptor of fd_new. A brick that gets the file later must open it too, and
 * refuses the process's own identity where root is squashed. */
#pragma once

#include "fop/call.h"
#include "graph/inode.h"

/* Remembers the first caller who is not root. Without memory it remembers nobody. */
void fd_note_opener(struct fd *fd, const struct call *call) nowait;
/* A call with that identity, or root's. Its groups last as long as the descriptor. */
struct call fd_opener(const struct fd *fd) nowait;
