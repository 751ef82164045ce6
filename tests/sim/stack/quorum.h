/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The promise that a quorum can be read if its copies are good. */
#pragma once

/* When all faults are over. The servers of one set fail in turn, so that the set never heals with
 * all of its bricks. Whenever enough of the running ones have missed no change, a mount must be
 * able to read everything. */
void quorum_verify(void);
