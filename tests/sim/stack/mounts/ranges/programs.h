/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Programs that lock, convert and unlock ranges of one file. Byte n protects page n, which they
 * read and write under it. */
#pragma once

#include "promises.h"

/* Creates the file, and starts some on each machine. */
void programs_start(void);
/* Until it is cleared, they keep their locks and make no new call. */
extern bool programs_rest[CLIENTS];
/* Whether none is in a call, other than one that waits for a lock. */
bool programs_are_quiet(void);
/* They close the file. Then a new program checks that all of it is free, and what it contains. */
void programs_end(void);
