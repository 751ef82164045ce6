/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What replicas and dispersed sets share when they fill a new brick with batches of small files. */
#pragma once

#include "cluster/heal/heal_job.h"

enum {
    SHARED_SYNC_FILES_MIN = 4 /* fewer are synced one by one */
};

/* Whether one read and one write can copy it: a regular file without holes that is not moving. */
bool heal_is_plain_and_small(const struct iatt *stat, uint64_t bytes_max) nowait;
/* Runs the function on each element of an array, several at a time, and waits for all. */
void heal_each_run(void *array, unsigned count, size_t element_bytes, fiber_fn *run);
