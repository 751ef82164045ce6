/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `remove-brick commit` keeps the position of its search in SEARCH_POSITION_FILE. The brick removes
 * that when a file arrives, because the search may have passed the file's place. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* At the start, inside hop. */
must_check int arrivals_load(struct posix *posix);
/* glusterd has just created the file. */
void arrivals_watch(struct posix *posix) nowait;
/* Before a change, in case the brick dies, and after it, in case a search has begun meanwhile. */
must_check int arrivals_note(struct posix *posix, enum fop op, const void *args);
