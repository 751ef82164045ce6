/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Truncations, and READs for the page cache that end early. The kernel fills the rest of their
 * pages with zeros, and shows those to programs while it believes in a larger size. It ignores the
 * size that such a READ implies during a truncation. */
#pragma once

#include "xlators/mount/fuse/pages/state.h"

/* Waits until the kernel has completed this mount's truncations of the file. */
void truncations_await(struct pages *pages);
/* A WRITE shows that it has. */
void truncations_note_write(struct pages *pages) nowait;
