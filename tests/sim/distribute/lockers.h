/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks on a writer's open file. The first mount takes and releases them, and a rival on the second
 * must find exactly those, wherever the file has moved. */
#pragma once

#include "writers.h"

enum {
    LOCKED_BYTES = 4
};

struct lock_model {
    uint32_t type[LOCKED_BYTES + 1]; /* of each byte; the last is the flock */
    struct fd *rival;
};

void lockers_open(struct lock_model *model, struct fd *fd, const char *name);
void lockers_step(struct lock_model *model, struct fd *fd);
void lockers_close(struct lock_model *model, struct fd *fd); /* fd may be NULL */
