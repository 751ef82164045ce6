/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counters of storage/posix, for a request_hook. `xl` is any translator of the brick. */
#pragma once

#include "graph/xlator.h"

uint64_t brick_joined_writes(struct xlator *xl);
uint64_t brick_region_syncs(struct xlator *xl);
