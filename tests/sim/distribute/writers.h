/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Writers that change files in the root through two mounts, and compare every result with a model.
 * Each has names of its own. No operation may fail. */
#pragma once

#include "volume.h"

enum {
    WRITERS = 3,
    MOUNTS = 2
};

extern struct mount mounts[MOUNTS];

void writers_populate(void);
void writer_step(unsigned writer);
void writers_verify(void);
void writers_close(void);
/* The number of names that should exist. */
unsigned writers_names(void);
