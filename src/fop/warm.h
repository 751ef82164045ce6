/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The limits of warm bursts (docs/spec/mortar-warm-bursts.md). They bound the work of self-heal
 * after a power cut. */
#pragma once

#include "fop/keys.h"

/* What a brick's graph is asked before a planned stop. */
#define WARM_RECALL_REQUEST "recall-warm"

enum {
    WARM_UNIT_BYTES = 64 << 20, /* a block's weight is its size in these, rounded up */
    WARM_BLOCK_MAX = 16,        /* of one block: its region map bounds the heal of a larger one */
    WARM_CLIENT_MAX = 2048,     /* weight, for each replica set */
    WARM_BRICK_MAX = 4096,      /* of all clients together */
};
