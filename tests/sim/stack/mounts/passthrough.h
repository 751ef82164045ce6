/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Puts the first machine on the host of a volume's only brick, which must not crash. The simulator
 * has no lease channel, so this stands in for it and for storage/posix's loans. The bridge, the
 * lease table, the sessions and features/locks are the real ones. */
#pragma once

/* Set it before machines_begin. */
extern bool passthrough_is_enabled;

void passthrough_note_death(void);
/* Whether this fiber is in fence_announce, whose worker waits for the kernel. */
bool passthrough_is_announcing(void);
