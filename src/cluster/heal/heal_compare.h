/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares the copies of the files that a brick has changed or converted, in the background, and
 * has those repaired that match their own checksums but are outvoted. */
#pragma once

#include "cluster/heal/heal_blocks.h"

/* Does nothing while another comparison of the set runs, or a brick is away. */
void heal_compare_start(const struct heal *root, unsigned brick, block_repair_fn *repair) nowait;
