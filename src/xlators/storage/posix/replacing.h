/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names over which cluster/distribute is renaming a file from another set.
 *
 * An UNLINK without distribute's lock is refused while the file has REPLACE_XATTR. That mark comes
 * and goes outside the name's lock, so the bricks of a set could answer one UNLINK differently, and
 * a healthy one would be blamed. But a RENAME of that name precedes each change of the mark, and
 * all bricks run it in the same order as the UNLINK. So they refuse from then on, for a while. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* Both under the name's lock. They go by the client's timestamps, which all bricks get. */
void replacing_note(struct posix *posix, const struct call *call, const gfid_t *parent,
                    const char *name) nowait;
bool replacing_is_recent(struct posix *posix, const struct call *call, const gfid_t *parent,
                         const char *name) nowait;
